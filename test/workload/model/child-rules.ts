/** The rules that tie children to their parent: they stop with it, they end before it is undone, and they cost it nothing. */

import { type Model, NEVER, type Span } from "./model.js";
import type { Rules } from "./rule.js";
import { actionsOf } from "./saga-history.js";
import { firstOf, rootsOf, type Saga, sagasOf } from "./sagas.js";

/** The job had ended without success by `to`. After a final stop, only the retry of a job above it can reopen it. */
type Stop = Span & { why: string; isFinal: boolean };

export const CHILD_RULES: Rules = {
  /** Children stop with their parent. The rule also covers the parent itself. */
  *"children-stop"(model) {
    const roots = rootsOf(model);
    for (const saga of roots.flatMap(({ tree }) => tree).filter(({ hasSucceeded }) => hasSucceeded === false)) {
      const stops = [...stopsOf(saga), ...replacementsOf(model, saga, roots)];
      for (const job of [saga, ...saga.dependents]) {
        const [late] = stops.flatMap((stop) =>
          deedsAfter(job, stop.to)
            .filter(({ at }) => !mayBeReopened(saga, stop, at))
            .map(({ what }) => `job ${job.token} has ${what} after saga ${saga.token} ${stop.why}`),
        );
        if (late) yield [late, job];
      }
    }
  },

  /** Children end before their parent is undone. */
  *"children-first"(model) {
    for (const saga of sagasOf(model).filter(({ undoneAt }) => undoneAt < NEVER)) {
      const stop = undoingOf(saga);
      for (const child of saga.dependents) {
        const { workedAt } = child.runWorkingAt(stop.to) ?? {};
        if (workedAt && !mayBeReopened(saga, stop, workedAt))
          yield [`saga ${saga.token} was undone while the handler of ${child.token} was running`, child];
        const undo = child.effects.find(
          ({ name, at }) => name.startsWith("undo ") && at > stop.to && !mayBeReopened(saga, stop, at),
        );
        if (undo && child.hasSucceeded === false)
          yield [`saga ${saga.token} was undone before "${undo.name}" of ${child.token} was done`, child];
      }
    }
  },

  /** Internal jobs use no rate, and a child that could never start is refused. */
  *bookkeeping(model) {
    for (const { isDone } of model.all("rationed"))
      if (!isDone) yield ["a parent did not finish, although its own runs had not used up the rate limit"];
    for (const saga of sagasOf(model)) {
      for (const action of actionsOf(saga.plan).filter(({ isBlocked }) => isBlocked)) {
        if (saga.childOf(action)?.stored?.state === "waiting")
          yield [`the child ${action.child?.token} was sent, although it can never start`, saga];
      }
    }
  },
};

function undoingOf({ undoneAt }: Saga): Stop {
  return { why: "had begun to be undone", from: 0, to: undoneAt, isFinal: true };
}

function stopsOf(saga: Saga): Stop[] {
  const commands = saga.certainEndings.map(({ kind, name, from, to }) => {
    return { why: `was ended by ${kind} in ${name}`, from, to, isFinal: true };
  });
  // A child that its parent's failure has cancelled is still part of a tree that can be retried.
  const seen = saga.seen
    .filter(({ state }) => state === "failed" || state === "cancelled")
    .map(({ state, from, at }) => {
      return { why: `was seen as ${state}`, from, to: at, isFinal: state === "cancelled" && !saga.parent };
    });
  return [...commands, ...seen, undoingOf(saga)];
}

/** A replacement ends a running job only when that attempt ends. In a paused queue, a job that was seen waiting is not running. */
function replacementsOf(model: Model, saga: Saga, roots: readonly Saga[]): Stop[] {
  const replaces = saga.commands.filter(({ replace, from }) => replace && from > saga.send.to);
  return replaces.flatMap(({ name, from, to }) => {
    const isIdle = saga.seen.some(
      (seen) =>
        seen.state === "waiting" &&
        seen.at <= from &&
        saga.runs.every(({ at }) => at < seen.from) &&
        model
          .all("paused")
          .some((pause) => pause.queue === saga.plan.queue && pause.from < seen.from && to < pause.at) &&
        !model.isDisturbed({ from: seen.from, to }),
    );
    const endedBy = isIdle ? to : firstOf(roots.find(({ send }) => send.name === name)?.runs ?? []);
    return { why: `was replaced in ${name}`, from, to: endedBy, isFinal: true };
  });
}

/** What the job has certainly done after the time. The deed had happened by `at`. */
function deedsAfter(job: Saga, time: number): { what: string; at: number }[] {
  const commits = job.effects.filter(({ name, at }) => at > time && !name.startsWith("undo "));
  const started = job.runClaimedAfter(time);
  const returns = job.runs.flatMap(({ end }) => (end?.ending === "return" ? [end] : []));
  const hasReturned = job.hasSucceeded && returns.length > 0 && firstOf(returns) > time;
  return [
    ...commits.map(({ name, at }) => {
      const acknowledgements = job.events("settled", name).filter((event) => !event.error && event.at >= at);
      return { what: `committed "${name}"`, at: firstOf(acknowledgements) };
    }),
    ...(started ? [{ what: "started", at: started.at }] : []),
    ...(hasReturned ? [{ what: "succeeded", at: NEVER }] : []),
  ];
}

/** Whether a retry that began before the time explains that jobs of the saga's tree run again. A retry may reopen them with a delay. */
function mayBeReopened(saga: Saga, { from, isFinal }: Stop, time: number): boolean {
  const { tree } = saga;
  return saga.root.tree.some((other) =>
    other.retries.some(
      (retry) => retry.from <= time && (isFinal ? !tree.includes(other) : other !== saga || retry.to >= from),
    ),
  );
}
