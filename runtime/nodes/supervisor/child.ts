/** A node as its supervisor knows it: its state, and who waits for a change of it. */

import { setTimeout as sleep } from "node:timers/promises";
import type { NodeId } from "../../../actors/transaction.js";
import type { CrashPoint } from "../../api/cluster/crash-points.js";
import type { NodeState } from "../../api/cluster/status.js";
import type { Life } from "../../api/cluster/tracing.js";
import type { ErrorCode } from "../../api/error-codes.js";
import { Waiters } from "../../async/wake-up.js";
import { compact } from "../../support/defined-properties.js";
import type { Call } from "../control.js";
import type { Exit, Host } from "../hosts/host.js";
import type { TraceFilter } from "../instrumentation/trace-filter.js";
import type { NodeSpec } from "../node-spec.js";

/** A node as its supervisor knows it. */
export type Child = {
  spec: NodeSpec;
  host: Host | undefined;
  state: NodeState;
  epoch: number | undefined;
  restarts: number;
  reason: string | undefined;
  code: ErrorCode | undefined;
  /** What to do if a certificate is why its machine cannot be reached, or if the participants refuse this coordinator. */
  remedy?: string | undefined;
  /** The work for which it is held down: only the end of that brings it back. */
  keeper?: string | undefined;
  /** The crash to come, and the incarnation that was told. */
  armed?: { at: CrashPoint; host: Host };
};

export type Running = Child & { host: Host };

/** A child with what only the supervisor needs. */
export type ChildRecord = Child & {
  /** When it has ended recently. */
  history: number[];
  /** Why it is held down. */
  hold: string | undefined;
  /** Why it was killed, if that is a reason not to restart it. */
  verdict?: Exit | undefined;
  /** The trace filter with which it was started. */
  traceFilter: TraceFilter | undefined;
  timer: NodeJS.Timeout | undefined;
  /** Callers that wait until it serves, or is known not to. */
  settled: Waiters;
  /** Callers that wait for its end. */
  gone: Waiters;
};

/** Whether others begin without it: a node on another machine, once it has a store. */
export function isOptional({ spec }: Child): boolean {
  return spec.machine !== undefined && !spec.create;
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
export async function isDying(child: ChildRecord): Promise<boolean> {
  if (child.hold === undefined || !child.host) return false;
  const gone = child.gone.wait().then(() => true);
  const answer = child.host.control.call((control) => control.doubts()).catch(() => sleep(SEEN_WITHIN_MS));
  return Promise.race([gone, answer.then(() => false)]);
}

/** Calls off the crash that a node is to come to. */
export async function disarm(child: ChildRecord): Promise<void> {
  const { armed, host } = child;
  if (!armed || armed.host !== host) return;
  await host.control.call((control) => control.arm(undefined));
  Object.assign(child, { armed: undefined, hold: undefined });
}

export function newChild(spec: NodeSpec): [NodeId, ChildRecord] {
  const unknown = { host: undefined, epoch: undefined, reason: undefined, code: undefined };
  const idle = { hold: undefined, keeper: undefined, traceFilter: undefined, timer: undefined };
  const waiters = { settled: new Waiters(), gone: new Waiters() };
  return [spec.self, { spec, state: "starting", restarts: 0, history: [], ...waiters, ...unknown, ...idle }];
}

/** Says how a node on another machine comes back if it has run on, and counts its restart if not. */
export function returnOf(child: ChildRecord, epoch: number): string | undefined {
  const { spec, epoch: before } = child;
  if (spec.machine === undefined) return undefined;
  if (spec.sinceEpoch === epoch)
    return before === undefined ? "it was already running" : "it was unreachable, but kept running";
  if (before !== undefined) child.restarts += 1;
  return undefined;
}

/** The state of a child as an event. */
export function lifeOf({ spec, epoch, state, reason, code }: Child): Life {
  return { node: spec.self, at: Date.now(), state, ...compact({ epoch, reason, code }) };
}
