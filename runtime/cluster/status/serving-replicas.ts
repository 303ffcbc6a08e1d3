/**
 * Finds the replicas that have all data: only theirs may be copied, or count as right. With membership `all` that
 * is every one that is up. In an up-set, one that catches up lacks what was committed while it was away.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { MembershipStatus } from "../../../actors/membership/view.js";
import type { NodeId } from "../../../actors/transaction.js";
import type { Shape } from "../../api/cluster/shape.js";
import { AyesError } from "../../api/errors.js";
import { ANSWER_MS, type NodeReport } from "../../nodes/control.js";
import { targetOf } from "../../nodes/node-spec.js";
import { type Child, callIfUp } from "../../nodes/supervisor/child.js";
import type { Supervisor } from "../../nodes/supervisor/supervisor.js";
import type { Examiner } from "../examiner/examiner.js";

/** Finds the `nodes` that have all data, in their order. */
export async function servingOf(nodes: readonly NodeId[], supervisor: Supervisor): Promise<NodeId[]> {
  return (await survey(nodes, supervisor)).serving;
}

/** Whether writes would continue if this node were down. */
export async function isDispensable(node: NodeId, shape: Shape, supervisor: Supervisor): Promise<boolean> {
  if (shape.membership === "all") return shape.protocol === "3pc" && !shape.replicas.includes(node);
  const others = shape.replicas.filter((other) => other !== node);
  return (await servingOf(others, supervisor)).length > 0;
}

/** Finds the `replicas` that have all data. Rejects with `unavailable`, and what each lacks, when there is none. */
export async function requireServing(replicas: readonly NodeId[], supervisor: Supervisor): Promise<NodeId[]> {
  const { serving, lacks } = await survey(replicas, supervisor);
  if (serving.length > 0) return serving;
  throw new AyesError("unavailable", `no running replica has all the data: ${lacks}`);
}

/**
 * Opens the data of a replica to be copied. Rejects with `unavailable` unless the replica served all the while: one
 * that was back in between could be half of a copy itself.
 */
export async function openServing(
  node: NodeId,
  examiner: Examiner,
  supervisor: Supervisor,
): Promise<Awaited<ReturnType<Examiner["open"]>>> {
  const before = await servingLife(supervisor.child(node));
  const opened = await examiner.open(targetOf(supervisor.child(node).spec));
  const after = await servingLife(supervisor.child(node));
  if (before !== undefined && before === after) return opened;
  throw new AyesError("unavailable", `${node} does not have all the data at the moment`, { node });
}

/** Why a replica does not serve, in words; nothing when it does. `excusesHung`: it may be waiting for witnesses that hang. */
export async function lackOf(node: NodeId, supervisor: Supervisor, excusesHung = false): Promise<string | undefined> {
  const child = supervisor.child(node);
  const report = await reportOf(child);
  if (!report) return `${node} is ${child.state === "up" ? "not responding" : child.state}`;
  const { membership, awaited } = report;
  const witnesses = excusesHung ? (awaited ?? []).map((witness) => reportOf(supervisor.child(witness))) : [];
  const isExcused = excusesHung && !(await Promise.all(witnesses)).some(Boolean);
  if (awaited && !isExcused) return `${node} is starting: ${vouchText(awaited)}`;
  return membership?.serves === false ? `${node} is catching up: ${waitText(membership)}` : undefined;
}

/** Explains what a replica that catches up waits for. */
export function waitText({ waitingFor }: Pick<MembershipStatus, "waitingFor">): string {
  const names = waitingFor.join(", ");
  return names
    ? `it is waiting for ${names}, which may have failed last and so may have newer data`
    : "it is copying data from another replica";
}

/** VOUCH1. Explains what a node waits for after its start. */
export function vouchText(awaited: readonly NodeId[]): string {
  return `it is waiting for ${awaited.join(", ")} to confirm that its data is current`;
}

/** Whether a replica with this report has all data. */
export function isServing(report: Pick<NodeReport, "membership" | "awaited"> | undefined): boolean {
  return report !== undefined && !report.awaited && report.membership?.serves !== false;
}

/** The incarnation in which a replica serves; undefined if it does not. */
async function servingLife(child: Child): Promise<number | undefined> {
  const { epoch } = child;
  return isServing(await reportOf(child)) ? epoch : undefined;
}

/** Asks each node once, because a node that has stalled could answer a second request, and would be missing from `lacks`. */
async function survey(nodes: readonly NodeId[], supervisor: Supervisor): Promise<{ serving: NodeId[]; lacks: string }> {
  const lacks = await Promise.all(nodes.map((node) => lackOf(node, supervisor)));
  return { serving: nodes.filter((_, index) => !lacks[index]), lacks: lacks.filter(Boolean).join("; ") };
}

function reportOf(child: Child): Promise<NodeReport | undefined> {
  // A slow disk extends the deadline, but a hung one must not.
  return callIfUp(child, (control) => control.inspect(true), child.host?.control.isHungInFlush ? ANSWER_MS : undefined);
}

const LOOK_EVERY_MS = 20;

/**
 * Waits until the replicas of an up-set have agreed which of them serve. Resolves when every node that is up serves or
 * waits for a person, or when the time is over: a group that lacks the last replica to fail waits for it, and `status`
 * says so. A group does not wait for the `outlived` replicas (UP5).
 */
export async function waitUntilServing(
  supervisor: Supervisor,
  withinMs: number,
  outlived: readonly NodeId[] = [],
): Promise<void> {
  for (const end = performance.now() + withinMs; performance.now() < end; await sleep(LOOK_EVERY_MS)) {
    const children = supervisor.children();
    const away = children.filter(({ state }) => state === "held" || state === "gave-up").map(({ spec }) => spec.self);
    const missed = away.filter((node) => !outlived.includes(node));
    const mayCome = await Promise.all(children.map((child) => mayComeToServe(child, missed)));
    if (!mayCome.includes(true)) return;
  }
}

/** Waits while a replica is catching up and another one serves, or until the time is over. */
export async function waitUntilAdmitted(node: NodeId, supervisor: Supervisor, withinMs: number): Promise<void> {
  for (const end = performance.now() + withinMs; performance.now() < end; await sleep(LOOK_EVERY_MS)) {
    const running = supervisor.children().flatMap(({ spec, state }) => (state === "up" ? [spec.self] : []));
    const serving = await servingOf(running, supervisor);
    if (!running.includes(node) || serving.includes(node) || serving.length === 0) return;
  }
}

/** Whether a node catches up, and needs no person for that. */
async function mayComeToServe(child: Child, away: readonly string[]): Promise<boolean> {
  const report = await reportOf(child);
  const { serves = true, waitingFor = [] } = report?.membership ?? {};
  return !serves && !waitingFor.some((node) => away.includes(node));
}
