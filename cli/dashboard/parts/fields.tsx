/** Controls that several views share. */

import type { TextareaHTMLAttributes } from "preact";
import { refine, route } from "./route.js";

export type LinesProps = Omit<TextareaHTMLAttributes, "value"> & { value: string; change(value: string): void };

/** Behaves like an `input`, but keeps the line breaks of pasted text. Enter submits the form, and Shift+Enter adds a line. */
export function LinesField({ change, ...props }: LinesProps) {
  return (
    <textarea
      {...props}
      rows={Math.min(props.value.split("\n").length, 10)}
      wrap="off"
      onInput={({ currentTarget }) => change(currentTarget.value)}
      onKeyPress={(event) => {
        if (event.key !== "Enter" || event.shiftKey) return;
        event.preventDefault();
        event.currentTarget.form?.querySelector<HTMLButtonElement>("[type=submit]")?.click();
      }}
    />
  );
}

export function PrefixField({ hint }: { hint: string }) {
  return (
    <input
      type="search"
      placeholder={hint}
      aria-label="Prefix"
      value={route.value.query.get("prefix") ?? ""}
      onInput={({ currentTarget }) => refine({ prefix: currentTarget.value })}
    />
  );
}
