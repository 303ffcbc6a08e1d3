/** An id belongs to one job at a time. The jobs are the roots of the trees, with or without steps. */

import { type Model, NEVER } from "./model.js";
import { LEASE_MS } from "./queues.js";
import type { Rules } from "./rule.js";
import { EVENT } from "./saga-history.js";
import { firstOf, ROUNDING_MS, rootsOf, type Saga, type TimedCommand } from "./sagas.js";

export const ID_RULES: Rules = {
  *"reused-id"(model) {
    for (const { job, others } of familiesOf(model)) {
      const { token, send, hasTrace } = job;
      if (hasTrace && send.outcome === "aborted") yield [`job ${token} exists, but its send was aborted`, job];
      // A job that is cancelled, removed or replaced before it has run may leave no trace.
      const isDropped = !hasTrace && send.outcome === "committed" && job.endings.length === 0;
      if (isDropped && (send.replace || !others.some((other) => mayHold(model, other, send))))
        yield [`job ${token} was dropped, although its id was free`, job];
      const holder = hasTrace && !send.replace && others.find((other) => holds(other, send));
      if (holder) yield [`job ${token} was added, although job ${holder.token} had its id`, job];
      const running = others.find((other) => other.send.to < send.from && other.runWorkingAt(firstOf(job.runs)));
      if (running) yield [`job ${token} has started while the handler of ${running.token} was running`, job];
    }
  },

  *event(model) {
    for (const { job: root, others } of familiesOf(model)) {
      for (const job of root.tree) {
        const { value } = job.events("settled", EVENT).find((event) => event.value !== undefined) ?? {};
        if (value !== undefined && !mayReceive(model, job, value, job === root ? others : []))
          yield [`job ${job.token} has received the event of ${value}, which was not sent to it`, job];
      }
    }
  },
};

/** Each root, with the other sends of its id that may have committed. */
function* familiesOf(model: Model): Iterable<{ job: Saga; others: Saga[] }> {
  for (const family of Map.groupBy(rootsOf(model), ({ send }) => `${send.queue}/${send.id}`).values()) {
    for (const job of family)
      yield { job, others: family.filter((other) => other !== job && other.send.outcome !== "aborted") };
  }
}

/** Whether the job may have had its id at some time during the send. */
function mayHold(model: Model, job: Saga, { from, to }: TimedCommand): boolean {
  if (job.send.from > to || (!job.hasTrace && job.endings.length === 0)) return false;
  const endings = job.certainEndings.filter((ending) => ending.to < from);
  if (job.send.deduplicateMs !== 0) return job.hasSucceeded !== false || endings.every(({ replace }) => replace);
  if (endings.length > 0 || job.seen.some(({ state, at }) => (state === "done" || state === "cancelled") && at < from))
    return false;
  // The end of a job commits some time after its `finishedAt`.
  const endedAt = job.stored?.state === "done" ? (job.stored.finishedAt ?? NEVER) : NEVER;
  return endedAt + LEASE_MS > from || model.isDisturbed({ from: endedAt, to });
}

/** Whether the job certainly had its id during the whole send. */
function holds(job: Saga, { from, to }: TimedCommand): boolean {
  if (job.send.to >= from || !job.hasTrace) return false;
  const endings = job.endings.filter((ending) => ending.from <= to);
  if (job.send.deduplicateMs === 0) return endings.length === 0 && mayEndAt(job) > to;
  const isCancelled = job.runs.some(({ end }) => end?.ending === "cancel" && end.at <= to);
  // The replacement of a job takes over its id, and frees the id if it is cancelled. A removal frees the id of a done job too.
  if (endings.some(({ replace, kind }) => replace || kind.startsWith("remove"))) return false;
  return job.hasSucceeded === true || (endings.length === 0 && !isCancelled);
}

/** The earliest time at which the handler can have made the job done or cancelled. */
function mayEndAt({ runs }: Saga): number {
  return firstOf(runs.flatMap(({ end }) => (end && ["return", "commit", "cancel"].includes(end.ending) ? [end] : [])));
}

/** An event for an id without a job is kept for the next job. An event for an unfinished job belongs to that job. */
function mayReceive(model: Model, job: Saga, name: string, others: readonly Saga[]): boolean {
  const { command, outcome, answer, from = 0, to = NEVER } = model.calls.get(name) ?? {};
  if (outcome === "aborted" || answer === false || !job.runs.some(({ id }) => id === command?.id)) return false;
  const isAddressee = (other: Saga): boolean =>
    other.hasTrace &&
    other.send.to < from &&
    other.endings.every((ending) => ending.from > to) &&
    other.runs.every(({ end }) => end === undefined || end.at > to);
  return to + ROUNDING_MS >= job.send.from || !others.some(isAddressee);
}
