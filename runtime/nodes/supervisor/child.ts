/** A node as its supervisor knows it: its state, and who waits for a change of it. */

import type { NodeState } from "../../api/cluster/status.js";
import type { Life } from "../../api/cluster/tracing.js";
import { Waiters } from "../../async/wake-up.js";
import { compact } from "../../support/defined-properties.js";
import { ANSWER_MS, type Call } from "../control.js";
import type { Host } from "../hosts/host.js";
import type { TraceFilter } from "../instrumentation/trace-filter.js";
import type { NodeSpec } from "../node-spec.js";
import {
  type Effect,
  type Event,
  type Failure,
  failureOf,
  type Lifecycle,
  NEW,
  shownAs,
  transition,
} from "./lifecycle.js";

/** What the status shows of a node's lifecycle. `keeper` is the work that keeps the node down. */
type View = Failure &
  Pick<Lifecycle, "epoch" | "restarts" | "armed"> & { state: NodeState; keeper: string | undefined };

/** A node as its supervisor knows it. */
export type Child = Readonly<View> & {
  spec: NodeSpec;
  host: Host | undefined;
};

/** `after` returns a function that cancels the timer. */
export type Clock = { now(): number; after(ms: number, work: () => void): () => void };

export const REAL_CLOCK: Clock = {
  now: () => performance.now(),
  after(ms, work) {
    const timer = setTimeout(work, ms);
    return () => clearTimeout(timer);
  },
};

export type Running = Child & { host: Host };

/** A child with what only the supervisor needs. */
export type ChildRecord = Child & {
  readonly life: Lifecycle;
  /** The trace filter with which it was started. */
  traceFilter?: TraceFilter | undefined;
  /** Cancels the backoff or the time limit. A timer ends with the state that has set it. */
  cancelTimer?: () => void;
  /** Resolves when the host that was abandoned last has really ended. */
  unstuck?: Promise<void>;
  /** Callers that wait until it serves, or is known not to. */
  settled: Waiters;
  /** Callers that wait for its end. */
  gone: Waiters;
};

/** The only function that changes the state of a child. Returns what the supervisor has to do. */
export function advance(child: ChildRecord, event: Event): Effect[] {
  const { machine, create, sinceEpoch } = child.spec;
  const isRemote = machine !== undefined;
  const [life, effects] = transition(child.life, event, { isRemote, isOptional: isRemote && !create, sinceEpoch });
  if (life.state.is !== child.life.state.is) child.cancelTimer?.();
  Object.assign(child, viewOf(life));
  return effects;
}

function viewOf(life: Lifecycle): Required<View> & Pick<ChildRecord, "life"> {
  const { state, epoch, restarts, armed } = life;
  const { reason, code, remedy } = failureOf(state);
  const keeper = "keeper" in state ? state.keeper : undefined;
  return { life, state: shownAs(state), epoch, restarts, armed, reason, code, remedy, keeper };
}

export function isRunning(child: Child): child is Running {
  return child.state === "up" && child.host !== undefined;
}

/** Calls a node. Resolves with undefined if the node is not up, or the call fails. */
export async function callIfUp<T>({ state, host }: Child, work: Call<T>, deadlineMs?: number): Promise<T | undefined> {
  return state === "up" ? host?.control.call(work, deadlineMs).catch(() => undefined) : undefined;
}

/** Errors are ignored: a node that ends meanwhile gets the filter when it starts again. */
export function listenTo({ control }: Host, filter: TraceFilter | undefined): void {
  void control.call((node) => node.listen(filter)).catch(() => undefined);
}

/** The end of a node is seen this long after it has ceased to answer. */
const SEEN_WITHIN_MS = 1000;

/** Whether a node that was told to crash and stay down has died, and only its end was not seen yet. */
export async function isDying(child: ChildRecord, clock: Clock): Promise<boolean> {
  if (child.life.state.is !== "crashing" || !child.host) return false;
  const gone = child.gone.wait().then(() => true);
  const answer = child.host.control
    .call((control) => control.doubts())
    .catch(() => new Promise<void>((resolve) => clock.after(SEEN_WITHIN_MS, resolve)));
  return Promise.race([gone, answer.then(() => false)]);
}

/** Whether a node that is up fails to respond, as the status judges that. A slow flush delays the result until it ends or hangs. */
export async function isSilent({ control }: Host): Promise<boolean> {
  for (;;) {
    const hasResponded = await control
      .call((node) => node.inspect(true), ANSWER_MS)
      .then(
        () => true,
        () => false,
      );
    if (hasResponded) return false;
    if (control.excuse === undefined || control.isHungInFlush || control.hasExited) return true;
  }
}

export function newChild(spec: NodeSpec): ChildRecord {
  return { spec, host: undefined, settled: new Waiters(), gone: new Waiters(), ...viewOf(NEW) };
}

/** The state of a child as an event. */
export function lifeOf({ spec, epoch, state }: Child, { reason, code }: Failure): Life {
  return { node: spec.self, at: Date.now(), state, ...compact({ epoch, reason, code }) };
}
