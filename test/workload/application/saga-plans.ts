/** Draws trees of sagas, and the scripts of the operators who interfere with them. */

import type { Random } from "../../../cli/prove/simulation/random.js";
import type { Call } from "../model/history.js";
import { SAGA_QUEUES } from "../model/queues.js";
import {
  type Action,
  actionsOf,
  type Command,
  EVENT,
  type Move,
  type Plan,
  plansIn,
  type Shape,
} from "../model/saga-history.js";

const LEVELS = 3;
const MOST_JOBS = 6;
/** This many consecutive calls of `reuse` share an id, so that different processes meet at it. */
const CALLS_PER_ID = 3;
/** Longer than a replay waits for a step after the code has changed. */
const SLOW_READ_MS = 3200;

type Draft = Pick<Call, "requests" | "command" | "scripts">;
/** The chances that an action has a compensation, that it fails, and that a stage has a shape. Only a tree without compensations can be retried. */
type Style = { undo: number; failure: number; shape: number };
type Place = Pick<Plan, "token" | "queue" | "group">;

export class SagaPlans {
  readonly #random: Random;
  #count = 0;
  #reuses = 0;
  #style: Style = { undo: 0, failure: 0, shape: 0 };
  #jobsLeft = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  tree(): Draft {
    const random = this.#random;
    const script = random.pick(["repair", "repair", "stop", "stop", "stop", "wander"] as const);
    this.#style =
      script === "repair"
        ? { undo: random.pick([0, 0, 0.15]), failure: 0.45, shape: 0.3 }
        : { undo: random.pick([0.4, 0.9]), failure: random.pick([0, 0.2]), shape: 0.15 };
    this.#jobsLeft = MOST_JOBS - 1;
    const command = this.#send(`order-${this.#count + 1}`, (place) => this.#plan(place, []));
    const plans = plansIn(command.plan as Plan);
    const moves = {
      repair: () => this.#repair(plans),
      stop: () => this.#stop(plans, command),
      wander: () => this.#wander(plans),
    }[script]();
    return { requests: [], command, scripts: [moves, ...this.#courtesies(plans).map((move) => [move])] };
  }

  /** A small tree without compensations, in which every stage has a shape. Its operator retries it once, after the outage. */
  outage(): Draft {
    this.#style = { undo: 0, failure: 0.55, shape: 1 };
    this.#jobsLeft = this.#random.pick([0, 0, 2, 3]);
    const command = this.#send(`order-${this.#count + 1}`, (place) => this.#plan(place, []));
    return { requests: [], command, scripts: [this.#repair(plansIn(command.plan as Plan))] };
  }

  /** A job without children, whose id is sent again after the job has run, or was cancelled or removed. */
  reuse(): Draft {
    const random = this.#random;
    const isShared = random.chance(0.3);
    if (isShared) this.#reuses += 1;
    const id = isShared ? `shared-${Math.floor(this.#reuses / CALLS_PER_ID)}` : `order-${this.#count + 1}`;
    const command = this.#send(id, (place) => this.#single(place), isShared);
    const { token, delayMs, ending } = command.plan as Plan;
    const state = delayMs ? "waiting" : random.pick(["running", ending === "fail" ? "failed" : "done"] as const);
    const kinds = [
      ...random.some([random.pick(["notify", "t.notify"] as const)], delayMs ? 1 : 0.2),
      ...random.some([random.pick(["cancel", "t.cancel", "remove", "remove"] as const)], 0.8),
    ];
    const moves = [...kinds.map((kind): Move => ({ kind, token, afterMs: 5 })), this.#sendAgain(command, false)];
    Object.assign(moves[0] as Move, { awaits: { token, state } });
    return { requests: [], command, scripts: [moves] };
  }

  #send(id: string, draw: (place: Place) => Plan, isShared = false): Command {
    const random = this.#random;
    this.#count += 1;
    const queue = isShared ? SAGA_QUEUES[0] : random.pick(SAGA_QUEUES);
    const plan = draw({ token: `saga-${this.#count}`, queue, ...(!isShared && random.chance(0.4) && { group: id }) });
    return { kind: "send", queue, id, plan, ...((isShared || random.chance(0.6)) && { deduplicateMs: 0 }) };
  }

  #sendAgain(first: Command, replace: boolean): Move {
    const { token, queue, group } = first.plan as Plan;
    this.#count += 1;
    const plan = { ...this.#single({ token: `saga-${this.#count}`, queue, ...(group && { group }) }), delayMs: 0 };
    return { kind: "send", token, afterMs: 5, send: { ...first, plan, replace } };
  }

  #single(place: Place): Plan {
    const random = this.#random;
    return {
      ...place,
      ...(random.chance(0.3) && { delayMs: 1000 }),
      stages: random.chance(0.5) ? [[{ kind: "wait", name: EVENT, ms: 200 }]] : [],
      workMs: random.pick([0, 600, 600]),
      ending: random.pick(["return", "commit", "fail"] as const),
    };
  }

  /** `waiting` has the jobs above this one that wait for it. */
  #plan(place: Place, waiting: readonly Place[]): Plan {
    const random = this.#random;
    const level = place.token.split(".").length;
    const plan: Plan = { ...place, stages: [], workMs: 0, ending: random.pick(["return", "commit"] as const) };
    const count = level === 1 ? random.whole(2, 3) : random.whole(0, 2);
    for (let stage = 0; stage < count; stage += 1)
      this.#addStage(plan, random.chance(chanceOfChildren(level, stage)) ? [...waiting, place] : undefined);
    // A job may be suspended while a loser of a race is open, although its handler is still working.
    if (!actionsOf(plan).some((action) => action.kind === "race" || mayBeLeft(action)))
      plan.workMs = random.pick(level === 1 ? [0, 0, 300] : [0, 900, 900]);
    if (random.chance(this.#style.failure)) plan.ending = random.pick(["fail", "fail", "throw", "cancel"] as const);
    // A handler that cancels its job matters only where there is something to undo.
    if (random.chance(0.25 * this.#style.undo)) plan.ending = "cancel";
    if (level > 1 && random.chance(0.2)) plan.delayMs = 700;
    const mayWait = actionsOf(plan).some(
      ({ kind, hasLongBackoff }) => hasLongBackoff || (kind !== "step" && kind !== "call"),
    );
    if (!mayWait && random.chance(0.7)) plan.holds = true;
    return plan;
  }

  /** The stage has children if it is given the jobs that are `waiting` for them. */
  #addStage(plan: Plan, waiting: readonly Place[] | undefined): void {
    if (this.#random.chance(this.#style.shape)) this.#addShapedStage(plan, waiting);
    else plan.stages.push(waiting ? this.#children(plan, waiting) : this.#ownStage(plan));
  }

  #addShapedStage(plan: Plan, waiting: readonly Place[] | undefined): void {
    const random = this.#random;
    const prefix = `s${plan.stages.length}`;
    const shape = this.#shape(prefix);
    if (!shape.after && random.chance(0.3)) shape.limit = random.whole(1, 2);
    if (random.chance(0.3)) shape.meanwhile = stepNamed(`${prefix}-meanwhile`, 250);
    const actions = Array.from({ length: random.whole(2, 3) }, (_, index): Action => {
      const name = `${prefix}b${index}`;
      const place = { token: `${plan.token}.${name}`, queue: random.pick(SAGA_QUEUES) };
      const isChild = waiting !== undefined && this.#jobsLeft-- > 0;
      this.#jobsLeft = Math.max(0, this.#jobsLeft);
      const action: Action = isChild
        ? { kind: "child", name, ms: 0, child: this.#plan(place, shape.after ? [] : waiting) }
        : this.#work(name);
      if (!shape.after) return { ...action, ...(random.chance(0.7) && { next: stepNamed(`${name}-next`) }) };
      // An action that is left behind has no compensation, because it may commit after the steps of later stages.
      const { kind, ms, fails, child } = action;
      return { kind, name, ms, isOptional: true, ...(fails && { fails }), ...(child && { child }) };
    });
    plan.shapes = { ...plan.shapes, [plan.stages.length]: shape };
    plan.stages.push(actions);
  }

  #shape(prefix: string): Shape {
    const random = this.#random;
    const gather = random.pick(["all", "all", "allSettled", "allSettled", "race", "any"] as const);
    // No step can follow `job.fail`, and a step between a failure and that call would make the saga unrepairable.
    if (gather === "allSettled" && random.chance(0.5)) return { gather, error: "count", cleanUp: [] };
    const error = random.pick(["rethrow", "rethrow", "wrap", "aggregate", "swallow"] as const);
    const cleanUp = random.some([stepNamed(`${prefix}-mark`, 250), stepNamed(`${prefix}-tell`)], 0.85);
    const hasOptions = error === "swallow" || gather === "race" || gather === "any";
    const block = random.pick(["catch", "finally"] as const);
    return { gather, error, block, cleanUp, ...(hasOptions && { after: stepNamed(`${prefix}-after`) }) };
  }

  #ownStage(plan: Plan): Action[] {
    const random = this.#random;
    const name = `s${plan.stages.length}`;
    const kind = random.pick(["work", "work", "work", "work", "pivot", "race", "sleep", "wait", "backoff"] as const);
    const hasUndo = random.chance(this.#style.undo);
    if (kind === "pivot") return [{ kind: "step", name, ms: 0, pivot: true }];
    if (kind === "race") return [{ kind, name, ms: 150, hasUndo, readMs: random.pick([0, SLOW_READ_MS]) }];
    if (kind === "sleep") return [{ kind, name, ms: random.pick([100, 700]) }];
    if (kind === "wait" && !actionsOf(plan).some((action) => action.kind === kind))
      return [{ kind, name: EVENT, ms: 1000 }];
    if (kind === "backoff" && this.#style.failure > 0 && !actionsOf(plan).some(mayBeLeft))
      return [{ kind: "call", name, ms: 0, hasUndo, fails: true, hasLongBackoff: true }];
    return Array.from({ length: random.pick([1, 1, 2]) }, (_, index) => this.#work(`${name}w${index}`));
  }

  #work(name: string): Action {
    const random = this.#random;
    const [kind, ms] = [random.pick(["step", "call"] as const), random.pick([0, 0, 250])];
    const action: Action = { kind, name, ms, hasUndo: random.chance(this.#style.undo) };
    if (random.chance(0.2)) Object.assign(action, { fails: true, fallback: this.#fallback(name) });
    else if (random.chance(this.#style.failure)) action.fails = true;
    if (kind === "call" && action.fallback && action.hasUndo) action.undoIfFailed = random.chance(0.7);
    return action;
  }

  #fallback(name: string): Action {
    return { kind: "step", name: `${name}-else`, ms: 0, hasUndo: this.#random.chance(this.#style.undo) };
  }

  #children(parent: Plan, waiting: readonly Place[]): Action[] {
    const random = this.#random;
    const count = Math.min(this.#jobsLeft, random.pick([1, 2, 2, 3]));
    this.#jobsLeft -= count;
    const children = Array.from({ length: count }, (_, index) =>
      this.#child(`s${parent.stages.length}c${index}`, parent, waiting),
    );
    return [...children, ...random.some([this.#work(`s${parent.stages.length}w`)], count === 0 ? 1 : 0.2)];
  }

  #child(name: string, parent: Plan, waiting: readonly Place[]): Action {
    const random = this.#random;
    const token = `${parent.token}.${name}`;
    const action: Action = { kind: "child", name, ms: 300, hasUndo: random.chance(this.#style.undo) };
    const grouped = waiting.filter(({ group }) => group !== undefined);
    if (grouped.length > 0 && random.chance(0.1)) {
      const child: Plan = { ...random.pick(grouped), token, stages: [], workMs: 0, ending: "return" };
      return { ...action, child, isBlocked: true, fallback: this.#fallback(name) };
    }
    if (random.chance(0.15)) action.fallback = this.#fallback(name);
    else if (random.chance(0.08)) action.isDetached = true;
    // A dead letter that may be retried holds up its group. So a child shares its group only if its parent reacts to its failure.
    const group = action.isDetached ? `${token}-alone` : parent.token;
    const place = { token, queue: random.pick(SAGA_QUEUES), ...(random.chance(0.4) && { group }) };
    return { ...action, child: this.#plan(place, action.isDetached ? [] : waiting) };
  }

  /** Sends some of the events that the tree waits for, and ends its long backoffs. */
  #courtesies(plans: readonly Plan[]): Move[] {
    const random = this.#random;
    return plans.flatMap((plan) =>
      actionsOf(plan).flatMap(({ kind, hasLongBackoff }): Move[] => {
        const { token } = plan;
        if (hasLongBackoff) return [{ kind: "runAll", token, awaits: { token, state: "waiting" }, afterMs: 500 }];
        if (kind !== "wait" || random.chance(0.5)) return [];
        const awaits = { token, state: "waiting" } as const;
        return [{ kind: random.pick(["notify", "t.notify"] as const), token, awaits, afterMs: 0 }];
      }),
    );
  }

  /** Waits for the root to fail, and then retries it, sometimes after one of its children. */
  #repair([root, ...children]: readonly Plan[]): Move[] {
    const random = this.#random;
    const { token } = root as Plan;
    const retry = (plan: { token: string }): Move => {
      return { kind: random.pick(["retry", "retry", "retryAll"] as const), token: plan.token, afterMs: 0 };
    };
    const first = children.length > 0 && random.chance(0.3) ? [retry(random.pick(children))] : [];
    return [
      { kind: "end-outage", token, awaits: { token, state: "failed" }, afterMs: random.pick([0, 0, 500]) },
      ...first,
      { ...retry({ token }), afterMs: random.pick([0, 400]), reopens: random.chance(0.3) },
    ];
  }

  /** Ends a job while a job below it is waiting or running. Afterwards, it may retry a job or use the id again. */
  #stop(plans: readonly Plan[], send: Command): Move[] {
    const random = this.#random;
    const root = plans[0] as Plan;
    const target = random.chance(0.65) ? root : random.pick(plans);
    const below = plansIn(target).slice(1);
    const slow = below.filter(({ workMs }) => workMs > 0);
    const { token } = random.pick([slow, below].find(({ length }) => length > 0) ?? [target]);
    const awaits = { token, state: random.pick(["running", "running", "running", "waiting"] as const) };
    const kind = random.pick(["cancel", "cancel", "t.cancel", "remove", "cancelAll", "removeAll", "send"] as const);
    const ending: Move =
      kind === "send" ? this.#sendAgain(send, true) : { kind, token: target.token, afterMs: random.pick([0, 0, 200]) };
    const retries = random.some(plans, 0.2).map((plan): Move => ({ kind: "retry", token: plan.token, afterMs: 300 }));
    const again = target === root && kind !== "send" && random.chance(0.4) ? [this.#sendAgain(send, false)] : [];
    return [{ ...ending, awaits }, ...again, ...retries];
  }

  #wander(plans: readonly Plan[]): Move[] {
    const random = this.#random;
    return Array.from({ length: random.whole(0, 4) }, () => ({
      kind: random.pick(["end-outage", "retry", "retry", "retryAll", "cancel", "t.cancel", "remove"] as const),
      token: random.pick(plans).token,
      afterMs: random.whole(0, 1200),
    }));
  }
}

function stepNamed(name: string, ms = 0): Action {
  return { kind: "step", name, ms };
}

/** Whether the handler may go on while this action is open. */
function mayBeLeft({ isDetached, isOptional }: Action): boolean {
  return isDetached === true || isOptional === true;
}

/** A root always has children in its second stage, so that it has often something to undo before them. */
function chanceOfChildren(level: number, stage: number): number {
  if (level === 1) return stage === 1 ? 1 : 0.2;
  return level < LEVELS ? 0.5 : 0;
}
