/** Invariants of two-phase commit, which hold in every state. */

import type { LogRecord } from "../../../actors/record.js";
import type { Outcome, TxnId } from "../../../actors/transaction.js";
import { REGISTER } from "../../../actors/two-phase/variants/register.js";
import { once } from "../cached.js";
import { type Actor, VETO } from "./actor.js";
import { canonicalText } from "./canonical.js";
import { TOLD } from "./cast.js";
import { type Cluster, type ClusterState, KEY } from "./cluster.js";
import { heal, isSettled } from "./settling.js";
import type { Invariant } from "./transition-system.js";

export const RECOVERY = "recovery: once all nodes are up again, every transaction is resolved and the replicas agree";

/** The invariants of a cluster, the cheap ones first. */
export function invariantsOf(cluster: Cluster): readonly Invariant<ClusterState>[] {
  const { cast, txns } = cluster;
  const each = (name: string, holds: (actors: readonly Actor[], txn: TxnId, told: ToldOf) => boolean) => ({
    name,
    holds: ({ actors, told }: ClusterState) =>
      txns.every((txn) => {
        const company = actors.map((number) => cast.actor(number));
        return holds(company, txn, (outcome) => cast.wasTold(told, txn, TOLD[outcome]));
      }),
  });
  const alone = (name: string, holds: (actor: Actor) => boolean) => {
    const known = once((number) => holds(cast.actor(number)));
    return { name, holds: ({ actors }: ClusterState) => actors.every(known) };
  };
  return [
    { name: "no assertion fails", holds: ({ flaw }) => flaw === undefined },
    each("agreement: no two nodes ever decide differently", agree),
    each("validity: a commit requires every participant to be durably prepared", everybodyPromised),
    each(
      "durability: a client receives an outcome only after it is on the deciding node's disk or in the register",
      cast.play.decides ? isInStore : isOnDisk,
    ),
    alone("locks: exactly the keys of prepared transactions are locked", locksFollowPromises),
    alone("data: exactly the committed writes are stored", dataFollowsLog),
    { name: RECOVERY, holds: ({ actors }) => recovers(cluster, actors) },
  ];
}

/** Termination: whatever was lost or down, in the end no node has a duty left, and all have the same. */
function recovers(cluster: Cluster, actors: readonly number[]): boolean {
  const healed = heal(cluster, actors);
  const [, ...replicas] = withoutRegister(healed.map((number) => cluster.cast.actor(number)));
  const contents = replicas
    .map(({ disk: { data } }) => data)
    .map((data) => canonicalText(data.filter(({ key }) => key !== VETO)));
  return isSettled(cluster.cast, healed) && new Set(contents).size === 1;
}

type ToldOf = (outcome: Outcome) => boolean;

function agree(actors: readonly Actor[], txn: TxnId, told: ToldOf): boolean {
  const outcomes = new Set(
    actors.flatMap(({ disk, running }) => [...disk.log, ...(running?.lazy ?? [])].flatMap(outcome(txn))),
  );
  for (const final of ["committed", "aborted"] as const) if (told(final)) outcomes.add(final);
  return outcomes.size <= 1;
}

function withoutRegister(actors: readonly Actor[]): readonly Actor[] {
  return actors.filter(({ node }) => node !== REGISTER);
}

function everybodyPromised(actors: readonly Actor[], txn: TxnId): boolean {
  const [coordinator, ...participants] = withoutRegister(actors);
  const deciders = actors.filter((actor) => actor === coordinator || actor.node === REGISTER);
  const decisions = deciders
    .flatMap(({ disk, running }) => [...disk.log, ...(running?.lazy ?? [])])
    .filter((record) => outcome(txn)(record).includes("committed"));
  return decisions.every((decided) => participants.every(({ disk: { log } }) => log.some(promises(decided))));
}

function isOnDisk([coordinator, ...others]: readonly Actor[], txn: TxnId, told: ToldOf): boolean {
  const register = others.find(({ node }) => node === REGISTER);
  const [only, ...more] = withoutRegister(others);
  const deciders = [coordinator, register, more.length === 0 ? only : undefined];
  const durable = deciders.flatMap((actor) => actor?.disk.log.flatMap(outcome(txn)) ?? []);
  return (["committed", "aborted"] as const).every((final) => !told(final) || durable.includes(final));
}

/** STORE2. What the store has no commit of never commits, so an abort needs no record. */
function isInStore(actors: readonly Actor[], txn: TxnId, told: ToldOf): boolean {
  const store = actors.find(({ node }) => node === REGISTER);
  return !told("committed") || (store?.disk.log.flatMap(outcome(txn)).includes("committed") ?? false);
}

/** Whether locks follow from promises. Explored transactions lock no ranges. */
export function locksFollowPromises({ running }: Actor): boolean {
  if (!running) return true;
  const { participating, locks } = running.core;
  const promised = participating.open.map(([txn, { writes, reads }]) => ({
    txn,
    writes: writes.map(({ key }) => key),
    reads,
    ranges: [],
  }));
  return canonicalText(locks) === canonicalText(promised);
}

export function dataFollowsLog({ disk: { log, data } }: Actor): boolean {
  const committed = log.filter((record) => record.kind === "concluded" && record.outcome === "committed");
  const last = committed.at(-1);
  const version = data.find(({ key }) => key === KEY)?.version;
  return version === (last?.kind === "concluded" ? last.txn : undefined);
}

function outcome(txn: TxnId): (record: LogRecord) => Outcome[] {
  return (record) => ("outcome" in record && record.txn === txn ? [record.outcome] : []);
}

function promises(decided: LogRecord): (record: LogRecord) => boolean {
  if (!("attempt" in decided)) return () => false;
  return (record) => record.kind === "prepared" && record.txn === decided.txn && record.attempt === decided.attempt;
}
