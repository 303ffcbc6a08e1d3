/** The rules for failures in a tree: one retry repairs it, and an operator can see and end the retries of a step. */

import type { Model } from "./model.js";
import type { Finding, Rules } from "./rule.js";
import { actionsOf, INJECTED, OUTAGE } from "./saga-history.js";
import { firstOf, rootsOf, type Saga, sagasOf, type TimedCommand } from "./sagas.js";

const CAUSE_LENGTH = 120;

export const REPAIR_RULES: Rules = {
  /** One retry repairs the tree. */
  *repair(model) {
    for (const saga of sagasOf(model)) {
      yield* wrongRetries(saga);
      yield* reopenedFailures(saga);
      yield* reopenedOptions(saga);
      if (hasFailedByOwnCancel(saga))
        yield [`saga ${saga.token} has failed for a child that nobody has cancelled`, saga];
    }
  },

  /** With `strict`, a retry gives only effects that a run without a retry could give. No such run has a step succeed after its failure. */
  *"final-failure"(model) {
    for (const saga of sagasOf(model).filter((saga) => isStrict(saga) && !saga.mayRestart)) {
      if (!saga.root.commands.some(({ reopens }) => reopens)) yield* repeatedFailures(saga);
    }
  },

  /** A signal can mean that the attempt is over while its handler still waits for a request. */
  *resources(model) {
    const released = new Set(model.all("released").map(({ run }) => run));
    for (const saga of sagasOf(model).filter((saga) => saga.plan.holds && !saga.parent && !hasOperatorEnded(saga))) {
      const leak = saga.runs.find(({ run, pid, signal }) => !released.has(run) && !signal && !isStopped(model, pid));
      if (leak) yield [`${leak.run} of saga ${saga.token} has never reached its finally block`, saga];
    }
  },

  /** Every generated handler either handles a failure and goes on, or ends with it. So no failure of the outage may outlast a retry. */
  *"one-retry"(model) {
    for (const root of rootsOf(model).filter((root) => root.stored?.state === "failed" && hasCause(root, Infinity))) {
      const endedAt = firstOf(model.all("outage-ended").filter(({ token }) => token === root.token));
      const retry = root.retries.find(({ from, outcome }) => from > endedAt && outcome === "committed");
      // A child that was retried by hand during the outage can store its failure after the retry of the root.
      const hasLateFailure = root.tree.some((job) => job !== root && job.retries.some(({ from }) => from <= endedAt));
      if (retry && !hasLateFailure && !hasOperatorEnded(root) && !isBeyondRepair(root) && !mayNeedReopen(root))
        yield [`${retry.name} has not completed saga ${root.token} after its outage: ${causeOf(root)}`, root];
    }
  },

  /** A step's retries are like a job's. The rule about liveness reports a backoff that `runAll` does not end. */
  *"step-retries"(model) {
    for (const event of model.all("backoff"))
      if (!event.isListed) yield [`saga ${event.token} was in a backoff, but not retrying with its error`, event];
    for (const saga of sagasOf(model)) {
      yield* silentFailures(model, saga);
      const child = saga.children.find((one) => hasFailedFor(saga, one));
      if (child && hasCause(child) && !hasCause(saga))
        yield [`the cause of saga ${saga.token} does not lead with the error of ${child.token}`, saga];
    }
  },
};

function isStrict({ runs }: Saga): boolean {
  return runs.some((run) => run.isStrict);
}

function* repeatedFailures(saga: Saga): Iterable<Finding> {
  const successes = saga.events("settled").filter(({ error }) => error === undefined);
  for (const { run, action, failed } of saga.events("went-on")) {
    const hasActed = [...successes, ...saga.events("asked")].some((one) => one.run === run && one.action === action);
    const repeated = hasActed && successes.find((one) => failed.includes(one.action));
    if (repeated)
      yield [
        `${repeated.action} of saga ${saga.token} has succeeded, although ${action} had followed its failure`,
        saga,
      ];
  }
}

/** A step has followed a failure, either with `strict`, or in a stage that ends with `job.fail` and so does not say which step has failed. */
function mayNeedReopen({ tree }: Saga): boolean {
  return tree.some((job) => {
    const { stages, shapes } = job.plan;
    const counted = stages.filter((_, index) => shapes?.[index]?.error === "count").flat();
    const followed = job.events("went-on").flatMap(({ unhandled }) => unhandled);
    return followed.some((name) => isStrict(job) || counted.some((action) => action.name === name));
  });
}

function* wrongRetries(saga: Saga): Iterable<Finding> {
  for (const retry of saga.commands.filter(({ kind, outcome }) => kind === "retry" && outcome === "committed")) {
    if (retry.answer === true && hasFailedAsBefore(saga, retry))
      yield [`after ${retry.name} had retried saga ${saga.token}, a failure from before has failed it again`, saga];
    if (retry.answer === false && isRepairable(saga, retry))
      yield [`${retry.name} has refused to retry saga ${saga.token}, which had failed with nothing to undo`, saga];
  }
}

function* reopenedFailures(saga: Saga): Iterable<Finding> {
  for (const { name, fallback } of saga.mayRestart ? [] : actionsOf(saga.plan)) {
    const isDone = saga.events("settled", name).some(({ error }) => error === undefined);
    if (fallback && isDone && saga.effectsOf(fallback.name).length > 0)
      yield [`${name} of saga ${saga.token} has succeeded, although the handler had gone on from its failure`, saga];
  }
}

/** A failure that was swallowed, or has lost a race, stays a failure once the step after its stage has committed. */
function* reopenedOptions(saga: Saga): Iterable<Finding> {
  for (const [index, { after }] of saga.mayRestart ? [] : Object.entries(saga.plan.shapes ?? {})) {
    const runs = saga.events("settled", after?.name ?? "").flatMap(({ run, error }) => (error ? [] : run));
    const starts = saga.events("reached", after?.name ?? "").filter(({ run }) => runs.includes(run));
    for (const { name } of saga.plan.stages[Number(index)] ?? []) {
      const isKept = starts.some(({ failed }) => failed?.includes(name));
      if (isKept && saga.events("settled", name).some(({ error }) => error === undefined))
        yield [`${name} of saga ${saga.token} has succeeded, although ${after?.name} had followed its failure`, saga];
    }
  }
}

/** If the handler has received the final failure of a call, then an earlier failure was stored. */
function* silentFailures(model: Model, saga: Saga): Iterable<Finding> {
  for (const { name } of actionsOf(saga.plan).filter(({ kind }) => kind === "call")) {
    const final = saga.events("settled", name).find(({ error = "" }) => INJECTED.test(error));
    const earlier = saga.events("injected", name).filter(({ error }) => !final?.error?.includes(error));
    if (!final || firstOf(earlier) > final.at || earlier.some(({ pid }) => isStopped(model, pid))) continue;
    const isLogged = earlier.some(({ error }) => model.all("logged").some(({ text }) => text.includes(error)));
    if (!isLogged && !model.isDisturbed({ from: firstOf(earlier), to: final.at }))
      yield [`no log entry has the first failure of the call ${name} of saga ${saga.token}`, saga];
  }
}

/** Whether a fault has stopped the process. The driver stops all other processes after the last fault. */
function isStopped(model: Model, pid: number): boolean {
  const healedAt = model.all("healed").at(-1)?.at ?? 0;
  const isUnhealed = model.all("fault").length > model.all("healed").length;
  return model.all("stopped").some(({ target, at }) => target === pid && (at <= healedAt || isUnhealed));
}

/** The error that has dead-lettered the saga, if it was thrown in a run that was claimed after the time. */
function lastErrorOf(saga: Saga, time: number): { error?: string; code?: string } {
  const end = saga.stored?.state === "failed" ? saga.runClaimedAfter(time)?.end : undefined;
  return end?.ending === "error" ? end : {};
}

function hasOperatorEnded({ root }: Saga): boolean {
  return root.tree.some(({ endings }) => endings.length > 0);
}

/** A child that was compensated after its pivot can neither continue nor start again, so it keeps its failure. */
function isBeyondRepair(saga: Saga): boolean {
  return saga.tree.some((job) => job !== saga && job.hasPivoted && job.hasCompensated);
}

/** The failure of a child counts only if it was seen before the retry. Otherwise it may have been stored after the retry. */
function hasFailedAsBefore(saga: Saga, { from, to }: TimedCommand): boolean {
  const [origin] = INJECTED.exec(lastErrorOf(saga, to).error ?? "") ?? [];
  if (origin === undefined || hasOperatorEnded(saga) || isBeyondRepair(saga) || mayNeedReopen(saga)) return false;
  return saga.tree.some(
    (job) =>
      job.events("injected").some(({ error, at }) => error === origin && at < from) &&
      (job === saga ||
        job.seen.some(({ state, error, at }) => state === "failed" && error?.includes(origin) && at < from)),
  );
}

function isRepairable(saga: Saga, retry: TimedCommand): boolean {
  const failed = saga.seen.findLast(({ state, at }) => state === "failed" && at < retry.from);
  if (!failed || saga.parent || hasOperatorEnded(saga) || mayNeedReopen(saga)) return false;
  const isRetried = saga.retries.some(({ from, to }) => from <= retry.to && to >= failed.from);
  return !isRetried && saga.tree.every(({ plan }) => actionsOf(plan).every(({ hasUndo }) => !hasUndo));
}

/** If no operator and no handler has cancelled a child, then only the saga's own earlier failure can have. */
function hasFailedByOwnCancel(saga: Saga): boolean {
  const isSelfCancelled = saga.children.some(({ runs }) => runs.some(({ end }) => end?.ending === "cancel"));
  return (
    lastErrorOf(saga, 0).code === "job-cancelled" &&
    !isSelfCancelled &&
    !hasOperatorEnded(saga) &&
    !isBeyondRepair(saga)
  );
}

function hasFailedFor(saga: Saga, child: Saga): boolean {
  const { error, code } = lastErrorOf(saga, 0);
  const [origin] = INJECTED.exec(child.stored?.error ?? "") ?? [];
  // An attempt can also be the last because its lease has expired.
  const isStored = origin !== undefined && error?.includes(origin) && saga.stored?.error?.includes(origin);
  return code === "job-failed" && isStored === true;
}

function causeOf({ stored }: Saga): string {
  return stored?.error?.split("\n")[0] ?? "";
}

function hasCause(saga: Saga, length = CAUSE_LENGTH): boolean {
  return causeOf(saga).slice(0, length).includes(OUTAGE);
}
