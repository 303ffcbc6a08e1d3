/** Puts transactions into a page that plays them anywhere, without a server. */

import type { Trace } from "../../runtime/api/cluster/tracing.js";

/** What a saved page shows: `says` tells why it was saved. */
export type Saved = { title: string; says?: string; traces: readonly Trace[] };

/** The id of the element with the data. */
export const SAVED = "saved";
const PLACE = `<script type="application/json" id="${SAVED}"></script>`;

/** `page` is the built page without data. */
export function savedPage(page: string, saved: Saved): string {
  // A file that is passed on must not name the keys of other transactions.
  const traces = saved.traces.map((trace) => ({
    ...trace,
    steps: trace.steps.map(({ holdings: _, ...step }) => step),
  }));
  // No text in it may end the element.
  const data = JSON.stringify({ ...saved, traces }).replace(/</g, "\\u003c");
  return page.replace(PLACE, () => PLACE.replace("><", () => `>${data}<`));
}
