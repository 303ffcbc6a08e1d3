/** Waits for a moment in which no transaction is under way at any node; new ones wait at the router until it is over. */

import { setTimeout as sleep } from "node:timers/promises";
import type { InDoubt } from "../../../../actors/doubt.js";
import type { Millis, NodeId, TxnId } from "../../../../actors/transaction.js";
import { AyesError } from "../../../api/errors.js";
import { handled } from "../../../async/handled-promises.js";
import { ANSWER_MS } from "../../../nodes/control.js";
import { type Child, callIfUp } from "../../../nodes/supervisor/child.js";
import type { Release, Supervisor } from "../../../nodes/supervisor/supervisor.js";
import type { Barrier } from "../routing/barrier.js";
import { requireOthers } from "../status/serving-replicas.js";

/** How long new transactions wait for others to end. Then they go on, and it is tried again. */
const REST_WITHIN_MS = 2000;
const TRIES = 5;
const PAUSE_MS = 500;
const NAMED_MOST = 5;

/**
 * Does the work in such a moment. `waitedMs`: how long transactions had to wait. Rejects with `in-doubt` if none comes.
 *
 * Clients may be waiting for a `leaving` node that is down, so the work does not wait for their answers then.
 */
export async function inStandstill<T>(
  supervisor: Supervisor,
  barrier: Barrier,
  work: () => Promise<T>,
  leaving?: NodeId,
): Promise<T & { waitedMs: Millis }> {
  const isIdle = (): boolean => barrier.isIdle || (leaving !== undefined && !supervisor.host(leaving));
  let unrest: Unrest[] = [];
  for (let tries = 0; tries < TRIES; tries += 1) {
    if (tries > 0) await sleep(PAUSE_MS);
    const shutAt = performance.now();
    const open = barrier.shut();
    try {
      unrest = await rest(supervisor, REST_WITHIN_MS, { isIdle });
      if (unrest.length === 0) return { ...(await work()), waitedMs: Math.round(performance.now() - shutAt) };
    } finally {
      open();
    }
    if (unrest.some(({ isStuck }) => isStuck)) break;
  }
  throw unsettled(unrest);
}

/**
 * Runs `work`, and calls `stop` as soon as the node does not respond, before the work or during it. The operator has already
 * decided that this node goes, so nothing has to wait for it.
 */
export async function stoppingIfFailed<T>(
  child: Child,
  stop: () => Promise<unknown>,
  work: () => Promise<T>,
): Promise<T> {
  let isWorking = true;
  const watch = async (): Promise<void> => {
    while (isWorking && (await responds(child))) await sleep(PAUSE_MS, undefined, { ref: false });
    if (isWorking) await stop();
  };
  // The work calls `stop` too, and reports its failure.
  if (await responds(child)) void handled(watch());
  else await stop();
  try {
    return await work();
  } finally {
    isWorking = false;
  }
}

/** Keeps those of the `nodes` down during the work that hang, and then restarts them. Two hung replicas could otherwise never be removed. */
export async function restartingHung<T>(
  nodes: readonly NodeId[],
  supervisor: Supervisor,
  work: () => Promise<T>,
): Promise<T> {
  const stopIfHung = async (node: NodeId): Promise<Release | undefined> =>
    supervisor.host(node) && !(await responds(supervisor.child(node)))
      ? supervisor.fence(node, "being restarted")
      : undefined;
  const stopping = nodes.map(stopIfHung);
  try {
    await Promise.all(stopping);
    return await work();
  } finally {
    // A start on a hung disk takes long, and the status reports its failure.
    for (const stopped of stopping) void handled(stopped.then((release) => release?.(false)));
  }
}

async function responds(child: Child): Promise<boolean> {
  if (child.host?.control.isHungInFlush) return false;
  return (await callIfUp(child, (control) => control.restsWithout(child.spec.self), ANSWER_MS)) !== undefined;
}

/** Resolves when all nodes know that this one is down, so that no transaction needs it, and another replica has all data. */
export async function requireAbsent(supervisor: Supervisor, node: NodeId): Promise<void> {
  const unrest = await rest(supervisor, REST_WITHIN_MS, { absent: node });
  if (unrest.length > 0) throw unsettled(unrest);
  const replicas = supervisor.children().flatMap(({ spec }) => (spec.replicas.includes(spec.self) ? [spec.self] : []));
  await requireOthers(node, replicas, supervisor);
}

function unsettled(unrest: readonly Unrest[]): AyesError {
  const named = [...new Set(unrest.map(({ says }) => says))];
  const more = named.length > NAMED_MOST ? `, and ${named.length - NAMED_MOST} more` : "";
  const detail = `the cluster did not become idle: ${named.slice(0, NAMED_MOST).join("; ")}${more}. Nothing was changed`;
  return new AyesError("in-doubt", detail);
}

/** Why a node is not at rest. */
type Unrest = {
  says: string;
  /** Whether it waits for a node that is down. */
  isStuck?: boolean;
};

const LOOK_EVERY_MS = 5;

type Circumstances = {
  /** Whether no client waits for an answer: its request may not have reached a node yet. */
  isIdle?(): boolean;
  absent?: NodeId;
};

/**
 * Resolves with an empty list when all nodes are at rest. With `absent`, all know too that this node is down, so no transaction
 * needs it; in an up-set it has left the others.
 */
async function rest(supervisor: Supervisor, withinMs: Millis, around: Circumstances): Promise<Unrest[]> {
  const { absent, isIdle = () => true } = around;
  for (const end = performance.now() + withinMs; ; await sleep(LOOK_EVERY_MS)) {
    const awaited = isIdle() ? [] : [{ says: "clients are still waiting for a transaction to finish" }];
    const children = supervisor.children().filter((child) => child.spec.self !== absent && !isDown(child));
    const down = supervisor
      .children()
      .filter(isDown)
      .map(({ spec }) => spec.self);
    const lost = await lostPromises(children, down);
    const unrest = (await Promise.all(children.map((child) => unrestOf(child, { down, lost, absent })))).flat();
    if (unrest.length + awaited.length === 0) return [];
    if (performance.now() >= end) return unrest.length > 0 ? unrest : awaited;
  }
}

/** A machine that is unreachable has a host, which keeps dialling it. */
function isDown({ host, state }: Child): boolean {
  return !host || (host.kind === "machine" && state !== "up");
}

/**
 * VOTE3. The transactions that only wait to hear whether a node that is down had promised them. A new store for that node
 * says so, and if it leaves, it need not (MEM1).
 */
async function lostPromises(children: readonly Child[], down: readonly NodeId[]): Promise<ReadonlySet<TxnId>> {
  const asked = children.map(({ host }) => host?.control.call((control) => control.settle()).catch(() => []));
  const open = (await Promise.all(asked)).flatMap((seen) => seen ?? []);
  const isLost = ({ phase, waitingFor }: InDoubt) =>
    phase === "gathering" && waitingFor.every((node) => down.includes(node));
  return new Set(open.filter(isLost).map(({ txn }) => txn));
}

type Losses = { down: readonly NodeId[]; lost: ReadonlySet<TxnId>; absent: NodeId | undefined };

/** A node that is down counts as at rest: it has forgotten what it had not decided, and gets the members when it starts. */
async function unrestOf({ spec, state, host }: Child, { down, lost, absent }: Losses): Promise<Unrest[]> {
  const node = spec.self;
  if (!host) return [];
  if (state !== "up") return [{ says: `${node} is ${state}` }];
  try {
    const known = await host.control.call((control) => control.settle());
    const open = known.filter((one) => !lost.has(one.txn) && !isOver(one, down));
    if (open.length > 0) {
      return open.map((one) => ({
        says: textOf(node, one),
        isStuck: one.waitingFor.some((other) => down.includes(other)),
      }));
    }
    // A replica on another machine requests no votes, and may still reach a node that the coordinator has let go.
    if (absent === undefined || host.kind === "machine") return [];
    if (!(await host.control.call((control) => control.restsWithout(absent)))) {
      return [{ says: `${node} may still request a vote from ${absent}` }];
    }
    const { membership } = await host.control.call((control) => control.inspect());
    return membership?.serves && membership.up.includes(absent)
      ? [{ says: `${node} still counts ${absent} as an in-sync replica` }]
      : [];
  } catch {
    // A node that hangs may go on later, so ending it is left to the user.
    const cure = host.kind === "process" ? ` (if it hangs, stop it with \`kill -9 ${host.pid}\`)` : "";
    return [{ says: `${node} is not responding${cure}` }];
  }
}

/** A commit that only lacks acknowledgements of nodes that are down. */
function isOver({ role, phase, waitingFor }: InDoubt, down: readonly NodeId[]): boolean {
  return role === "coordinator" && phase === "committed" && waitingFor.every((node) => down.includes(node));
}

function textOf(node: NodeId, { txn, phase, waitingFor }: InDoubt): string {
  return `transaction ${txn} is ${phase} at ${node}${waitingFor.length > 0 ? `, which is waiting for ${waitingFor.join(", ")}` : ""}`;
}
