/** Tells how a restart has ended a transaction that was in doubt. */

import { listed } from "../../../runtime/support/text.js";
import { stillPrepared } from "../account.js";
import type { Diagram } from "../diagram.js";
import { messageLabel } from "../terms.js";

/** Undefined unless replicas were prepared when a node restarted, and all of them have learned the outcome since. */
export function recoveryOf({ breaks, marks, arrows, trace, end }: Diagram): string | undefined {
  const ends = marks.filter(({ record }) => record.kind === "concluded");
  const starts = breaks.filter(({ state, row }) => state === "starting" && ends.some((one) => one.row > row));
  const since = starts.at(-1)?.row ?? -1;
  const wasPrepared = (lane: string): boolean =>
    marks.some((one) => one.lane === lane && one.record.kind === "prepared" && one.row < since);
  const released = ends.filter(({ lane, row }) => row > since && wasPrepared(lane)).map(({ lane }) => lane);
  if (released.length === 0 || end.isSplit || stillPrepared(trace.steps).length > 0) return undefined;
  const restarted = starts.map(({ lane }) => lane);
  const decisions = arrows.filter(({ body, row, target }) => {
    return body.kind === "decide" && row > since && released.includes(target);
  });
  const own = decisions.find(({ source }) => restarted.includes(source));
  const decision = own ?? decisions[0];
  const sent = decision ? ` ${decision.source} sent ${messageLabel(decision.body)}.` : "";
  const read = `${named(restarted)} restarted and read ${new Set(restarted).size > 1 ? "their logs" : "its log"}.`;
  const opened = `${named(released)} ${end.outcome}, and ${new Set(released).size > 1 ? "their" : "its"} locks opened.`;
  return `Recovered: ${read}${sent} ${opened}`;
}

function named(lanes: readonly string[]): string {
  return listed([...new Set(lanes)].sort());
}
