/** The effects of sagas: each belongs to a saga that has succeeded or passed its pivot, or is compensated once and in the right order. */

import type { Model } from "./model.js";
import type { Finding, Rules } from "./rule.js";
import { type Action, actionsOf } from "./saga-history.js";
import { firstOf, type Saga, sagasOf } from "./sagas.js";

/** How often the compensation of an action must and may run. */
type Range = [least: number, most: number];

export const SAGA_RULES: Rules = {
  *saga(model) {
    for (const saga of sagasOf(model)) {
      const { token, stored, hasSucceeded } = saga;
      if (stored && !saga.mayHaveLostRow && (stored.state === "done") !== hasSucceeded)
        yield [`saga ${token} is ${stored.state}, which contradicts its last commit`, saga];
      for (const [name, { length }] of Map.groupBy(saga.effects, ({ name }) => name)) {
        if (length > 1 && !name.startsWith("undo ") && !saga.mayRestart)
          yield [`${name} of saga ${token} has committed ${length} times`, saga];
      }
      const missing = hasSucceeded && saga.plan.stages.flat().find((action) => !isComplete(saga, action));
      if (missing) yield [`saga ${token} has succeeded without its ${missing.kind} ${missing.name}`, saga];
    }
  },

  /** One effect gets one compensation. */
  *compensation(model) {
    // If the driver has given up for another reason, a compensation may just not have had its turn.
    for (const debt of debtsOf(model))
      if (model.all("overdue").every(({ tokens }) => tokens.includes(debt[1]?.token ?? ""))) yield debt;
    for (const { saga, action, count, range } of balancesOf(model)) {
      if (count > range[1])
        yield [`${describe(saga, action)} was compensated ${count} times, but at most ${range[1]} is right`, saga];
    }
  },

  *"compensation-order"(model) {
    for (const saga of sagasOf(model).filter(({ mayRestart }) => !mayRestart)) {
      const actions = actionsOf(saga.plan).filter(
        (one) => !one.undoIfFailed && !(one.kind === "call" && one.fallback && stands(saga, one)),
      );
      for (const older of actions) {
        const startedAt = firstOf(saga.undoStarts.filter(({ action }) => action === older.name));
        const newer = actions.find(
          (action) =>
            saga.stageOf(action) > saga.stageOf(older) &&
            saga.effectsOf(`undo ${action.name}`).some(({ at }) => at > startedAt),
        );
        if (newer) yield [`${describe(saga, older)} was undone before the newer ${newer.name}`, saga];
      }
    }
  },

  *"idempotency-key"(model) {
    const asked = sagasOf(model).flatMap((saga) =>
      saga.events("asked").map(({ action, key }) => ({ saga, key, call: `${saga.token} ${action}` })),
    );
    for (const [key, [first, ...others]] of Map.groupBy(asked, ({ key }) => key)) {
      const other = others.find(({ call }) => call !== first?.call);
      if (first && other) yield [`the calls ${first.call} and ${other.call} share the key ${key}`, first.saga];
    }
    for (const [call, [first, ...others]] of Map.groupBy(asked, ({ call }) => call)) {
      if (first && !first.saga.mayRestart && others.some(({ key }) => key !== first.key))
        yield [`the call ${call} has more than one key`, first.saga];
    }
  },
};

/** The compensations that are still owed. The driver waits for them, because no listed job needs to announce them. */
export function* debtsOf(model: Model): Iterable<Finding> {
  for (const { saga, action, count, range } of balancesOf(model))
    if (count < range[0]) yield [`${describe(saga, action)} was not compensated`, saga];
}

function describe({ token }: Saga, { kind, name }: Action): string {
  return `the ${kind} ${name} of saga ${token}`;
}

function hasFallenBack(saga: Saga, { fallback }: Action): boolean {
  return fallback !== undefined && saga.effectsOf(fallback.name).length > 0;
}

function isComplete(saga: Saga, action: Action): boolean {
  const { kind, name, isDetached, isOptional, next } = action;
  if (hasFallenBack(saga, action) || isDetached || isOptional) return true;
  if (next && !isComplete(saga, next)) return false;
  if (kind === "child") return saga.childOf(action)?.hasSucceeded !== false;
  if (kind === "call") return saga.events("asked", name).length > 0;
  return kind === "sleep" || kind === "wait" || saga.effectsOf(name).length > 0;
}

/** The rule about liveness reports a tree that has not ended. */
function* balancesOf(model: Model): Iterable<{ saga: Saga; action: Action; count: number; range: Range }> {
  for (const saga of sagasOf(model)) {
    const rows = saga.root.tree.flatMap(({ rows }) => rows);
    if (rows.some(({ state }) => state === "waiting" || state === "running")) continue;
    for (const action of actionsOf(saga.plan).filter((action) => action.hasUndo && isAccountable(saga, action))) {
      const undos = saga.effectsOf(`undo ${action.name}`);
      if (action.kind !== "call") {
        yield { saga, action, count: undos.length, range: rangeOf(model, saga, action) };
        continue;
      }
      // A compensation with another key refunds nothing.
      const keys = [...new Set(saga.events("asked", action.name).map(({ key }) => key))];
      const count = undos.filter(({ key = "" }) => keys.includes(key) || !saga.mayRestart).length;
      const refunded = keys.filter((key) => undos.some((undo) => undo.key === key)).length;
      const [least, most] = rangeOfCall(saga, action, keys.length);
      yield { saga, action, count: refunded < least ? refunded : count, range: [least, most] };
    }
  }
}

/** After a restart, the history does not show which saga an effect belongs to. Only what each of these sagas must do can be counted. */
function isAccountable(saga: Saga, action: Action): boolean {
  if (!saga.mayRestart) return true;
  const isUnconditional = saga.plan.stages.flat().includes(action) && !action.fallback && !action.child;
  return isUnconditional && saga.hasSucceeded !== undefined && !saga.parent?.mayRestart;
}

/** Whether the effect of an action must stay. If it is unknown whether the saga has succeeded, its compensations show that. */
function stands(saga: Saga, action: Action): boolean {
  const isPassed = (other: Action): boolean =>
    !!other.pivot && saga.stageOf(other) > saga.stageOf(action) && saga.effectsOf(other.name).length > 0;
  return (saga.hasSucceeded ?? !Number.isFinite(saga.undoneAt)) || actionsOf(saga.plan).some(isPassed);
}

/** The `undo` of a call is stored before the call starts, so it may also run for a call that never reached the service. */
function rangeOfCall(saga: Saga, action: Action, keys: number): Range {
  const isKept = stands(saga, action) && !hasFallenBack(saga, action);
  // A dead letter that can still be retried keeps the compensation of a failed call before its pivot.
  const isOpen = saga.root.tree.some(({ stored }) => stored?.state === "failed") && !Number.isFinite(saga.undoneAt);
  if (!isKept && isOpen && !action.undoIfFailed && stands(saga, action)) return [0, Math.max(keys, 1)];
  if (saga.mayRestart) return isKept ? [keys - 1, keys - 1] : [keys, keys];
  return isKept ? [0, 0] : [Math.min(keys, 1), 1];
}

function rangeOf(model: Model, saga: Saga, action: Action): Range {
  const child = saga.childOf(action);
  if (child?.mayRestart) return [0, 1];
  if (child) return stands(saga, action) ? [0, 0] : rangeOfChild(model, saga, child);
  const commits = saga.effectsOf(action.name).length;
  const isKept = stands(saga, action) && commits > 0 && !hasFallenBack(saga, action);
  const owed = Math.min(commits - Number(isKept), saga.mayRestart ? commits : Number(!isKept));
  return [owed, owed];
}

/** The parent's `undo` runs if the child has started, and has not been undone by compensations of its own. */
function rangeOfChild(model: Model, parent: Saga, child: Saga): Range {
  if (child.runs.length === 0) {
    // A claim counts as a start, also if the handler was never called. A retry or an import forgets that claim.
    const isForgotten =
      parent.root.tree.some(({ retries }) => retries.length > 0) || firstOf(model.all("stopped")) < parent.undoneAt;
    const isUnclaimed = child.stored?.attempt === 0 && child.stored.startedAt === undefined && !isForgotten;
    return [0, isUnclaimed || !parent.events("reached", child.token.split(".").at(-1)).length ? 0 : 1];
  }
  if (child.hasSucceeded || child.hasPivoted || !child.hasCompensated) return [1, 1];
  // The rules leave open whether a child counts as undone if only its own children or an `undoIfFailed` were compensated.
  return Number.isFinite(child.undoneAt) ? [0, 0] : [0, 1];
}
