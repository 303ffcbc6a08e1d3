/**
 * The life of a node as a pure state machine. `transition` returns the next state and the effects, which `supervisor.ts` carries
 * out in order. The README of `runtime/nodes` has the diagram.
 */

import { assert } from "../../../actors/protocol.js";
import type { Millis } from "../../../actors/transaction.js";
import type { CrashPoint } from "../../api/cluster/crash-points.js";
import type { NodeState } from "../../api/cluster/status.js";
import type { ErrorCode } from "../../api/error-codes.js";
import { STUCK } from "../hosts/host.js";
import { fateOf, withDeath } from "./restart-policy.js";

/** Why a node is not up. A `remedy` replaces the usual advice. */
export type Failure = { reason?: string | undefined; code?: ErrorCode | undefined; remedy?: string | undefined };

/** Only an operator starts a node in these states. */
type Parked = { is: "held" | "gave-up"; failure: Failure };
/** The work that keeps a node down, and the state to which the node returns afterwards if it was parked. */
type Fence = { keeper: string; parked: Parked | undefined };
/** How far a host has come. */
type Phase = "starting" | "dialling" | "up";
/** A host that was told to end stays in its phase until the exit. With `abandons`, a stop does not wait for a host that is stuck. */
type Ending = { phase: Phase } & (
  | ({ is: "fencing" } & Fence)
  | { is: "condemned"; verdict: Failure }
  | { is: "restarting"; reason: string }
  | { is: "stopping"; abandons: boolean }
);
type Hosted = { is: "starting" | "dialling"; failure: Failure } | { is: "up" | "crashing" } | Ending;
type Unhosted =
  Parked | ({ failure: Failure } & ({ is: "backoff" | "stuck" | "stopped" } | ({ is: "fenced" } & Fence)));

export type State = { is: "new" } | Hosted | Unhosted;

export type Event =
  /** `scrubbed`: the storage needs no check, because only this node has had it since the last one. */
  | { kind: "start"; scrubbed: boolean }
  | { kind: "retry"; scrubbed: boolean }
  | { kind: "ready"; epoch: number }
  | { kind: "unreachable"; failure: Failure }
  | { kind: "exit"; failure: Failure; at: Millis }
  | { kind: "timeout" }
  | { kind: "plan-crash"; staysDown: boolean; at?: CrashPoint | undefined }
  | { kind: "condemn"; verdict: Failure }
  | { kind: "silent"; reason: string }
  | { kind: "fence"; keeper: string }
  | { kind: "release"; start: boolean; scrubbed: boolean }
  | { kind: "unstuck" }
  | { kind: "remove" }
  | { kind: "stop" };

export type Effect =
  | { do: "launch"; scrubbed: boolean }
  /** The event happens after that time, unless the node has left its state. */
  | { do: "schedule"; afterMs: Millis; event: Event }
  | { do: "save-epoch"; epoch: number }
  /** Reports the new state, with this failure in place of the state's own. */
  | { do: "log"; failure?: Failure }
  | { do: "kill" | "abandon" | "shut-down" | "connect" | "disconnect" | "report-down" | "settle" };

export type Lifecycle = {
  state: State;
  epoch: number | undefined;
  restarts: number;
  /** When the node has ended recently. */
  deaths: readonly Millis[];
  /** The point at which the current host will crash. */
  armed: CrashPoint | undefined;
  /** Whether the router has learned that the current host is up. */
  isConnected: boolean;
  /** Whether an abandoned host may still write to the node's folder. No other host starts meanwhile. */
  isAbandoned: boolean;
};

/** `isOptional`: the cluster starts without this node. `sinceEpoch`: its last epoch, which may be of an earlier run of the cluster. */
export type Placement = { isRemote: boolean; isOptional: boolean; sinceEpoch: number | undefined };

type Context = Lifecycle & Placement;
/** The fields that change. Undefined refuses the event. */
type Change = (Partial<Lifecycle> & { effects?: (Effect | false)[] }) | undefined;

const NO_HOST = { armed: undefined, isConnected: false };
export const NEW: Lifecycle = {
  ...{ state: { is: "new" }, epoch: undefined, restarts: 0, deaths: [], isAbandoned: false },
  ...NO_HOST,
};

const START_MS = { least: 10 * 60_000, most: 86_400_000 };
const END_LIMIT: Effect = { do: "schedule", afterMs: 3000, event: { kind: "timeout" } };
const UNCHANGED: Change = {};
const LOG: Effect = { do: "log" };
const KILL: Effect = { do: "kill" };
const SETTLE: Effect = { do: "settle" };

const SHOWN: Readonly<Record<Exclude<State, Ending>["is"], NodeState>> = {
  new: "starting",
  starting: "starting",
  dialling: "down",
  up: "up",
  crashing: "up",
  backoff: "down",
  stuck: "down",
  held: "held",
  fenced: "held",
  "gave-up": "gave-up",
  stopped: "stopped",
};

/** The state that the status and the log show. */
export function shownAs(state: State): NodeState {
  return SHOWN[isEnding(state) ? state.phase : state.is];
}

export function failureOf(state: State): Failure {
  return "failure" in state ? state.failure : {};
}

/** Throws `assertion` for an event that cannot happen in the node's state. */
export function transition(life: Lifecycle, event: Event, placement: Placement): [Lifecycle, Effect[]] {
  const change = changeOf({ ...life, ...placement }, event);
  assert(change !== undefined, `the event "${event.kind}" is illegal for a node in the state "${life.state.is}"`);
  const { effects = [], ...changed } = change;
  return [{ ...life, ...changed }, effects.filter((effect) => effect !== false)];
}

function changeOf(node: Context, event: Event): Change {
  const { state } = node;
  switch (event.kind) {
    case "start":
      return onStart(node, event.scrubbed);
    case "retry":
      return state.is === "backoff" ? launch(node, event.scrubbed) : undefined;
    case "ready":
      return onReady(node, event.epoch);
    case "unreachable":
      return onUnreachable(node, event.failure);
    case "exit":
      return onExit(node, event.failure, event.at);
    case "timeout":
      return onTimeout(state);
    case "plan-crash":
      return onPlanCrash(node, event);
    case "condemn":
      return onCondemn(state, event.verdict);
    case "silent":
      return onSilent(state, event.reason);
    case "fence":
      return onFence(state, event.keeper);
    case "release":
      return onRelease(node, event);
    case "unstuck":
      return onUnstuck(node);
    case "remove":
      return onRemove(state);
    case "stop":
      return onStop(node);
  }
}

/** An operator's start forgives the earlier deaths. Only its keeper or its disk brings a fenced or stuck node back. */
function onStart(node: Context, scrubbed: boolean): Change {
  const { state } = node;
  if ("keeper" in state || state.is === "stuck") return undefined;
  if (isStopping(state)) return UNCHANGED;
  return phaseOf(state) ? { deaths: [] } : { ...launch(node, scrubbed), deaths: [] };
}

/** A node on another machine may have kept running, so it shows as starting only at the first dial. */
function launch({ state, epoch, deaths, isRemote, isOptional, isAbandoned }: Context, scrubbed: boolean): Change {
  if (isAbandoned) return { state: { is: "stuck", failure: { reason: STUCK, code: "storage-failed" } } };
  const wasDown = state.is === "backoff" || state.is === "stuck";
  const is = isRemote && (epoch !== undefined || wasDown) ? "dialling" : "starting";
  const isNews = !isOptional && !(wasDown && is === "dialling");
  const effects: (Effect | false)[] = [isNews && LOG, !isRemote && startLimit(deaths), { do: "launch", scrubbed }];
  return { state: { is, failure: failureOf(state) }, effects };
}

/** After a crash, a start reads the whole store. A large store on a slow disk needs a limit that grows with each timeout. */
function startLimit(deaths: readonly Millis[]): Effect {
  const failingMs = (deaths.at(-1) ?? 0) - (deaths[0] ?? 0);
  const afterMs = Math.min(Math.max(START_MS.least, 2 * failingMs), START_MS.most);
  return { do: "schedule", afterMs, event: { kind: "timeout" } };
}

/** A host can become ready after it was told to end. The other nodes must then still learn of that epoch, and of its end. */
function onReady(node: Context, epoch: number): Change {
  const { state } = node;
  if (!isLaunching(state)) return undefined;
  const isReturn = node.isRemote && node.epoch !== undefined;
  const hasRunOn = node.isRemote && node.sinceEpoch === epoch;
  const reason = isReturn ? "it was unreachable, but kept running" : "it was already running";
  // A node that was still starting could not receive the request to shut down.
  const next: Effect[] = state.is === "stopping" ? [{ do: "shut-down" }] : [{ do: "connect" }, SETTLE];
  return {
    state: isEnding(state) ? { ...state, phase: "up" } : { is: "up" },
    isConnected: state.is !== "stopping",
    epoch,
    restarts: node.restarts + (isReturn && !hasRunOn ? 1 : 0),
    effects: [{ do: "save-epoch", epoch }, hasRunOn ? { do: "log", failure: { reason } } : LOG, ...next],
  };
}

function onUnreachable({ state, isOptional }: Context, failure: Failure): Change {
  if (!isLaunching(state)) return undefined;
  if (isEnding(state)) return UNCHANGED;
  const isNews = state.is === "starting";
  return {
    state: { is: "dialling", failure: { ...failureOf(state), ...failure } },
    effects: [isNews && { do: "report-down" }, isNews && LOG, isOptional && SETTLE],
  };
}

function onExit(node: Context, failure: Failure, at: Millis): Change {
  const { state } = node;
  if (!phaseOf(state)) return undefined;
  const isAwaited = phaseOf(state) === "starting" && node.epoch === undefined;
  // UP5. After a clean stop, no log may say that its node has outlived the others.
  const isReported = (phaseOf(state) === "up" || isAwaited) && state.is !== "stopping";
  const cause = state.is === "restarting" && failure.code === undefined ? { reason: state.reason } : failure;
  const change =
    isEnding(state) && state.is !== "restarting" ? finishEnding(state, failure) : applyPolicy(node, cause, at);
  const reports: (Effect | false)[] = [node.isConnected && { do: "disconnect" }, isReported && { do: "report-down" }];
  return { ...change, ...NO_HOST, effects: [...reports, ...(change?.effects ?? [])] };
}

/** A host that survives its kill is stuck in a call to its disk. */
function onTimeout(state: State): Change {
  if (state.is === "fencing" || state.is === "restarting" || (state.is === "stopping" && state.abandons))
    return { isAbandoned: true, effects: [{ do: "abandon" }] };
  return state.is === "starting" || state.is === "stopping" ? { effects: [KILL] } : undefined;
}

function finishEnding(state: Exclude<Ending, { is: "restarting" }>, failure: Failure): Change {
  if (state.is === "stopping") return { state: { is: "stopped", failure }, effects: [LOG, SETTLE] };
  if (state.is === "condemned") return { state: { is: "gave-up", failure: state.verdict }, effects: [LOG, SETTLE] };
  const reason = `${failure.reason}, and it is ${state.keeper}`;
  return { state: fenced(state), effects: [{ do: "log", failure: { ...failure, reason } }, SETTLE] };
}

function applyPolicy(node: Context, { code, reason }: Failure, at: Millis): Change {
  const { state, isRemote: isElsewhere } = node;
  const [wasUp, everUp] = [phaseOf(state) === "up", node.epoch !== undefined];
  const deaths = withDeath(node.deaths, wasUp, at);
  const hold = state.is === "crashing" ? "it was told to stay down until it is restarted" : undefined;
  const fate = fateOf({ code, reason, wasUp, everUp, isElsewhere, hold, history: deaths });
  if ("state" in fate)
    return { state: { is: fate.state, failure: { code, reason: fate.reason } }, deaths, effects: [LOG, SETTLE] };
  // A machine that refuses every dial for the same reason is logged once.
  const isRepeated = state.is === "dialling" && state.failure.reason === reason;
  const retry: Effect = {
    do: "schedule",
    afterMs: fate.restartAfterMs,
    event: { kind: "retry", scrubbed: fate.scrubbed },
  };
  return {
    state: { is: "backoff", failure: { ...failureOf(state), code, reason } },
    deaths,
    restarts: node.restarts + (isElsewhere ? 0 : 1),
    effects: [retry, !isRepeated && LOG, (wasUp || node.isOptional) && SETTLE],
  };
}

function onPlanCrash({ state }: Context, { staysDown, at }: Extract<Event, { kind: "plan-crash" }>): Change {
  if (phaseOf(state) !== "up") return undefined;
  return isEnding(state) ? { armed: at } : { state: { is: staysDown ? "crashing" : "up" }, armed: at };
}

function onCondemn(state: State, verdict: Failure): Change {
  const parked: Parked = { is: "gave-up", failure: verdict };
  if (isStopping(state)) return UNCHANGED;
  if ("keeper" in state) return { state: { ...state, parked } };
  const phase = phaseOf(state);
  if (phase) return { state: { is: "condemned", phase, verdict }, effects: [KILL] };
  return { state: parked, effects: [LOG, SETTLE] };
}

/** The node stays up until its exit, because the other nodes may treat it as dead only when it can take no further turn. */
function onSilent(state: State, reason: string): Change {
  if (phaseOf(state) !== "up") return undefined;
  if (isEnding(state)) return UNCHANGED;
  return { state: { is: "restarting", phase: "up", reason }, effects: [END_LIMIT, KILL] };
}

function onFence(state: State, keeper: string): Change {
  if ("keeper" in state) return undefined;
  if (isStopping(state)) return UNCHANGED;
  if (state.is === "held" || state.is === "gave-up") return { state: fenced({ keeper, parked: state }) };
  const phase = phaseOf(state);
  if (!phase) return { state: fenced({ keeper, parked: undefined }), effects: [SETTLE] };
  const parked: Parked | undefined = state.is === "condemned" ? { is: "gave-up", failure: state.verdict } : undefined;
  return { state: { is: "fencing", phase, keeper, parked }, effects: [END_LIMIT, KILL] };
}

function onRelease(node: Context, { start, scrubbed }: Extract<Event, { kind: "release" }>): Change {
  const { state } = node;
  if (isStopping(state)) return UNCHANGED;
  if (state.is !== "fenced") return undefined;
  return state.parked && !start && !node.isAbandoned
    ? { state: state.parked }
    : { ...launch(node, scrubbed), deaths: [] };
}

/** An abandoned host has really ended. */
function onUnstuck(node: Context): Change {
  if (!node.isAbandoned) return undefined;
  return { ...(node.state.is === "stuck" && launch({ ...node, isAbandoned: false }, false)), isAbandoned: false };
}

function onRemove({ is }: State): Change {
  if (is !== "fenced" && is !== "stopped") return undefined;
  return { state: { is: "stopped", failure: { reason: "it was removed" } }, effects: [LOG] };
}

/** Killing the host of a node on another machine only closes the connection. */
function onStop({ state, isRemote }: Context): Change {
  if (isStopping(state)) return UNCHANGED;
  const phase = phaseOf(state);
  if (!phase) return { state: { is: "stopped", failure: failureOf(state) }, effects: [SETTLE] };
  const effects: Effect[] = [END_LIMIT, isRemote ? KILL : { do: "shut-down" }];
  return { state: { is: "stopping", phase, abandons: state.is === "fencing" || state.is === "restarting" }, effects };
}

function fenced({ keeper, parked }: Fence): State {
  return { is: "fenced", keeper, parked, failure: { reason: `it is ${keeper}` } };
}

function isEnding(state: State): state is Ending {
  return "phase" in state;
}

/** Undefined for a node without a host. */
function phaseOf(state: State): Phase | undefined {
  if (isEnding(state)) return state.phase;
  if (state.is === "up" || state.is === "crashing") return "up";
  return state.is === "starting" || state.is === "dialling" ? state.is : undefined;
}

function isLaunching(state: State): boolean {
  return phaseOf(state) === "starting" || phaseOf(state) === "dialling";
}

function isStopping({ is }: State): boolean {
  return is === "stopping" || is === "stopped";
}
