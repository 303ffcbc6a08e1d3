/** Ends promises by hand to a cluster or group that is lost for good, since nobody can say any more how it has decided. */

import { AyesError } from "../../api/errors.js";
import type { Doubt, Doubts } from "../../api/in-doubt.js";
import type { Log } from "../../api/log.js";
import type { CustomParticipant, Ending, Judge, PreparedBranch } from "../../api/participants.js";
import { transactionOf } from "../../encoding/batch-ids.js";
import { checkOrder } from "../../validation/heuristic-decisions.js";
import { checkId } from "../../validation/transactions.js";
import type { Member } from "../member.js";
import { withStoreDoubts } from "./in-doubt-list.js";
import { isInOtherDatabase } from "./other-databases.js";
import { laneOf } from "./reports.js";

export type LostOptions = {
  members: readonly Member[];
  /** The decision logs by scope. Recovery resolves their transactions, except in databases that this process was not given. */
  judges: ReadonlyMap<string, Judge>;
  log: Log | undefined;
};

type Lost = { store: string; label: string; participant: CustomParticipant<unknown>; branch: PreparedBranch };

/** Ends all promises of this transaction to other deciders. Undefined when there are none. */
export async function endLost(
  { members, judges, log }: LostOptions,
  ...[txn, order, options]: Parameters<Doubts["resolve"]>
): Promise<Doubt | undefined> {
  const id = transactionOf(checkId(txn));
  const { outcome, reason, by } = checkOrder(order, options);
  const found = (await Promise.all(members.map((member) => promisedIn(member, id)))).flat();
  const all = found.map(({ branch }) => branch);
  const lost = found.filter(({ branch }) => !judges.has(branch.scope) || isInOtherDatabase(branch, all));
  if (lost.length === 0) return undefined;
  const held = lost.find(({ branch }) => branch.isHeld === true);
  if (held) {
    const detail = `cannot force transaction ${id} to ${order}, because the process that prepared it is still connected to ${held.label}`;
    throw new AyesError("contradicted", detail, { next: "stop that process first, or let it finish the transaction" });
  }
  for (const { branch } of lost) await requireDecided(judges.get(branch.scope), id, outcome);
  for (const { participant, branch } of lost) {
    await participant.end({ scope: branch.scope, txn: branch.txn, store: branch.store }, outcome);
  }
  const lanes = lost.map(({ store }) => laneOf(store));
  const says = `${by} forced ${id} to ${order} at ${lanes.join(", ")}: ${reason}`;
  log?.({ level: "warn", event: "outcome-forced", says, txn: id, outcome, nodes: lanes, by });
  const seen = lost.map(({ store, branch }) => ({ store, promised: [], strange: [branch] }));
  const [doubt] = withStoreDoubts([], seen, []) as [Doubt];
  const forced = lanes.map((node) => ({ node, outcome, reason, by, at: Date.now() }));
  return { ...doubt, state: "forced", waitingFor: [], forced };
}

async function requireDecided(judge: Judge | undefined, txn: string, outcome: Ending): Promise<void> {
  const decided = (await judge?.verdict(txn)) ?? outcome;
  if (decided === outcome) return;
  const detail = `transaction ${txn} has ${decided} according to the decision log of this installation, so nothing was forced`;
  const next = `if this installation is a copy, leave the transaction to the original. Otherwise resolve it with "${decided === "committed" ? "commit" : "abort"}"`;
  throw new AyesError("contradicted", detail, { next });
}

async function promisedIn({ name: store, label, participant }: Member, txn: string): Promise<Lost[]> {
  if (!participant) return [];
  const promised = await participant.prepared();
  return promised.filter((branch) => branch.txn === txn).map((branch) => ({ store, label, participant, branch }));
}
