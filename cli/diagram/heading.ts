/** Lines above and below a diagram: outcome, costs and times. */

import { stillPrepared } from "./account.js";
import type { Diagram } from "./diagram.js";
import { durationText } from "./spans.js";
import { COURSE_NAMES, outcomeText, variantText } from "./terms.js";

/** With `isPiped`, the title has the outcome as the API names it, because a script may read it. */
export function headOf({ txn, end, costs, source, isCut, trace }: Diagram, isPiped = false): string[] {
  const { protocol, messages, forcedWrites, rounds, formula, disturbed } = costs;
  const outcome = isPiped ? end.outcome : outcomeText(end.outcome, stillPrepared(trace.steps).length > 0);
  const state = end.heuristic && !isPiped ? `heuristic ${end.heuristic}` : end.blocked ? "blocked" : outcome;
  const title = `transaction ${txn}  ${state}  ${protocol}`;
  const variant = costs.way === "led" ? [] : [`${variantText(costs)}.`];
  if (source === "logs") {
    const note =
      "This transaction was not traced. The diagram is rebuilt from the nodes' logs, which contain no messages.";
    return [title, ...variant, end.sentence, note];
  }
  const said = (count: number, is: number | undefined, says: string | undefined) =>
    is === undefined ? `${count}` : `${count} (${disturbed ? "without failures " : ""}${says} = ${is})`;
  const counted = [
    `messages ${isCut ? "over " : ""}${said(messages, formula?.messages, formula?.says.messages)}`,
    `flushed writes ${said(forcedWrites, formula?.forcedWrites, formula?.says.forcedWrites)}`,
    rounds.toAnswer > 0
      ? `rounds ${rounds.toAnswer} until the reply, ${rounds.inAll} in total`
      : `rounds ${rounds.inAll} in total`,
  ];
  const names = protocol === "3pc" ? [COURSE_NAMES] : [];
  return [title, ...variant, end.sentence, ...end.learned.slice(0, LEARNED_MOST), ...names, counted.join("; ")];
}

const LEARNED_MOST = 6;

/** Times of the phases, and what the signs of a drawing in text mean. */
export function signsText({ costs: { spans }, source, waits, arrows, marks }: Diagram): string[] {
  if (source === "logs" || spans.length === 0) return [];
  const told = spans.map(({ name, ms }) => `${name} ${durationText(ms)}`);
  const blocked = waits.length > 0 ? "  █ blocked" : "";
  const open = arrows.some(({ part, isLost }) => part === "sent" && !isLost) ? "  … not received yet" : "";
  const hasSurvivors = marks.some(({ note }) => note === "survivors");
  return [
    told.join(", "),
    "■ flushed to disk before sending  □ logged, not flushed",
    ...(hasSurvivors ? ["survivors: the log record that lists the nodes which have not failed"] : []),
    `┃ keys locked${blocked}  ╎ down  ✗ not delivered${open}`,
  ];
}
