/** Keeps a slow node from delaying a status that is polled. Its previous report stands in until it answers or times out. */

import { TIMED_OUT, within } from "../../async/deadline.js";
import { ANSWER_MS, type NodeReport } from "../../nodes/control.js";
import type { Host } from "../../nodes/hosts/host.js";
import { type Child, callIfUp } from "../../nodes/supervisor/child.js";

/** With the dashboard's 400 ms between two polls, a hang shows within a second. */
const QUICK_MS = 400;

export type Inspected = { report: NodeReport | undefined; unansweredMs?: number };

type Inspection = {
  /** When the oldest unanswered request was sent. */
  askedAt: number;
  answer: Promise<NodeReport | undefined>;
  previous: Inspected | undefined;
  end?: Inspected & { at: number };
};

/** All callers share the request in progress. A restarted node has a new host, so it inherits no report. */
const inspections = new WeakMap<Host, Inspection>();

export async function inspectQuickly(child: Child): Promise<Inspected | undefined> {
  const { host } = child;
  if (!host || child.state !== "up") return undefined;
  const last = inspections.get(host);
  const inspection = last && !last.end ? last : inspectAfter(last, child);
  inspections.set(host, inspection);
  const { askedAt, answer, previous } = inspection;
  const report = await (previous ? within(askedAt + QUICK_MS - performance.now(), answer) : answer);
  if (report !== TIMED_OUT) return { report };
  return { report: previous?.report, unansweredMs: Math.round(performance.now() - askedAt) };
}

/** An old report says nothing about the present, so the first caller after a break waits in full. */
function inspectAfter(last: Inspection | undefined, child: Child): Inspection {
  const now = performance.now();
  const previous = last?.end && now - last.end.at < ANSWER_MS ? last.end : undefined;
  const answer = callIfUp(child, (control) => control.inspect(false), ANSWER_MS);
  const inspection: Inspection = {
    askedAt: last && previous && !previous.report ? last.askedAt : now,
    answer,
    previous,
  };
  void answer.then((report) => {
    inspection.end = { report, at: performance.now() };
  });
  return inspection;
}
