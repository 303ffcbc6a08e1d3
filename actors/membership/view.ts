/** Views: which replicas are members, and which have failed last when none is. */

import { OWN } from "../data/key-order.js";
import type { Begin } from "../message.js";
import type { Survived } from "../record.js";
import { lastGroup } from "../three-phase/up-set.js";
import type { Key, NodeId, Position, Stored, TxnId, Value } from "../transaction.js";

export type View = {
  /** Each view has a higher number than those before. */
  number: number;
  members: NodeId[];
  /** The coordinator, as long as it is up; then the lowest member that is. */
  leader: NodeId;
  /**
   * If a newcomer was admitted: the position up to which it got all changes. Nothing was committed between that and
   * this view.
   */
  since?: Position;
};

/** An order not to wait for these lost nodes: before a replica serves again (UP5), or in the recovery of `txn` (3PC12). */
export type Outlive = { kind: "outlive"; nodes: NodeId[]; txn?: TxnId };

/** A view with the transaction that installed it. */
export type Installed = View & { version: TxnId };

/** The members that had not failed before this replica did, as its log says. */
export function upSetOf({ number, members }: View, survived: Survived | undefined): NodeId[] {
  return survived?.number === number ? survived.up : members;
}

/** The key of the view. No user has such a key. */
export const VIEW_KEY: Key = `${OWN}members`;

/** Whether a transaction changes the members. */
export function isChange(operations: readonly { key: Key }[]): boolean {
  return operations[0]?.key === VIEW_KEY;
}

/** How long a change waits for votes. */
const CHANGE_MS = 5000;

/** The transaction that installs a view. Only its members vote. */
export function changeTo(view: View, txn: TxnId): Begin {
  return {
    kind: "begin",
    request: 0,
    txn,
    protocol: "3pc",
    operations: [{ op: "put", key: VIEW_KEY, value: encodeView(view) }],
    checks: [],
    deadlineMs: CHANGE_MS,
    electorate: view.members,
  };
}

const CHANGE = "members.";

/** The id of a change of members, different for each incarnation of a node. */
export function changeId(number: number, { self, epoch }: { self: NodeId; epoch: number }, count: number): TxnId {
  return `${CHANGE}${number}.${self}.${epoch}.${count}`;
}

/** Whether this is the id of a change of members. No client's id is. */
export function isChangeId(txn: TxnId): boolean {
  return txn.startsWith(CHANGE);
}

/** UP7. Whether this is the id of a change to a later view than the stored one. View numbers only rise, so it has not committed here. */
export function isBeyondView(txn: TxnId, stored: Stored | undefined): boolean {
  return (
    isChangeId(txn) && Number.parseInt(txn.slice(CHANGE.length), 10) > (stored ? decodeView(stored.value).number : 0)
  );
}

export function encodeView(view: View): Value {
  return JSON.stringify(view);
}

export function decodeView(value: Value): View {
  return JSON.parse(String(value)) as View;
}

/** Sorts the wanted nodes into the order in which they are elected, which is that of `nodes`. */
export function inOrder(nodes: readonly NodeId[], wanted: readonly NodeId[]): NodeId[] {
  return nodes.filter((node) => wanted.includes(node));
}

export function leaderOf(view: View, up: readonly NodeId[], nodes: readonly NodeId[]): NodeId {
  return up.includes(view.leader) ? view.leader : (inOrder(nodes, up)[0] ?? view.leader);
}

/** The log of a replica: the number of its last view (0 if it was in none), and the members of it that had not failed. */
export type MemberReport = {
  node: NodeId;
  number: number;
  up: readonly NodeId[];
  /** A replica with transactions in doubt does not count. */
  inDoubt: boolean;
};

/** The replicas that make the first view, all together. */
export type Founders = readonly NodeId[];

/** `last`: the replicas that may have failed last; `known`: those whose logs are known. */
export type Survey = { last: readonly NodeId[]; known: NodeId[] };

/** The state of membership at a replica, for people. */
export type MembershipStatus = {
  serves: boolean;
  number: number;
  members: NodeId[];
  up: NodeId[];
  leader: NodeId | undefined;
  /** Replicas that it needs before it can serve. */
  waitingFor: NodeId[];
  /** Other replicas that do not serve either. */
  waitingWith: NodeId[];
};

/** UP3. Finds the last group to fail. A replica that never ran can only join, or begin with all other founders. */
export function lastToFail(all: readonly MemberReport[], founders: Founders): Survey {
  const reports = all.filter(({ inDoubt }) => !inDoubt);
  const known = reports.map(({ node }) => node);
  const told = reports.filter(({ number }) => number > 0);
  if (told.length === 0) return { last: founders, known };
  return { last: lastGroup(told.map(({ node, number, up }) => ({ node, group: up, round: number }))), known };
}
