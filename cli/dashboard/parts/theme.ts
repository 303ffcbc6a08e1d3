/** Light or dark: as the system is set, until a choice is made here, which is remembered. */

import { effect, signal } from "@preact/signals";
import { recall, remember } from "./remembered.js";

type Theme = "light" | "dark";

const STORED = "theme";

export const theme = signal<Theme | undefined>(chosen());

/** A chart is drawn on a canvas, which does not follow the style sheet when the system changes its theme. */
const systemDark = matchMedia("(prefers-color-scheme: dark)");
const isSystemDark = signal(systemDark.matches);
systemDark.addEventListener("change", ({ matches }) => {
  isSystemDark.value = matches;
});

/** Keeps the page in its theme. */
export function applyTheme(): void {
  effect(() => {
    if (theme.value) document.documentElement.dataset.theme = theme.value;
    else delete document.documentElement.dataset.theme;
  });
}

/** The other one. */
export function switchTheme(): void {
  theme.value = shownTheme() === "dark" ? "light" : "dark";
  remember(STORED, theme.value);
}

/** The one that is seen. */
export function shownTheme(): Theme {
  return theme.value ?? (isSystemDark.value ? "dark" : "light");
}

function chosen(): Theme | undefined {
  const stored = recall(STORED);
  return stored === "light" || stored === "dark" ? stored : undefined;
}
