/** The route: the open view and its subject, behind the `#` of the address, so that it works below any path. */

import { signal } from "@preact/signals";
import { tryOr } from "../../../runtime/support/thrown-values.js";

/** `#/transactions/ID?node=n1` is the view `transactions`, the subject `ID`, and what the view asks for. */
export type Route = { view: string; subject: string | undefined; query: URLSearchParams; hash: string };

export const route = signal(read());
addEventListener("hashchange", () => {
  route.value = read();
});

/** The address of a view, for a link. */
export function hrefOf(view: string, subject?: string, query: Record<string, string> = {}): string {
  const asked = new URLSearchParams(query).toString();
  const named = subject === undefined ? "" : `/${encodeURIComponent(subject)}`;
  return `#/${view}${named}${asked && `?${asked}`}`;
}

/** Changes what the view asks for, without a step in the history. */
export function refine(query: Record<string, string>): void {
  const { view, subject, hash } = route.value;
  // Keep a link that was just followed: `hashchange` comes later than the address changes.
  if (hash !== location.hash) return;
  const given = Object.entries(query).filter(([, value]) => value !== "");
  history.replaceState(undefined, "", hrefOf(view, subject, Object.fromEntries(given)));
  route.value = read();
}

function read(): Route {
  const { hash } = location;
  const [path = "", asked = ""] = hash.replace(/^#\/?/, "").split("?", 2);
  const [view = "", subject] = path.split("/", 2);
  const query = new URLSearchParams(asked);
  return { view, subject: subject === undefined ? undefined : decoded(subject), query, hash };
}

function decoded(text: string): string {
  return tryOr(text, () => decodeURIComponent(text));
}
