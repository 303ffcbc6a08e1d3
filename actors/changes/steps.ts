/**
 * The steps of which a change of members or a repair consists. A procedure yields one step after the other, and gets each
 * result back, or has the step's error thrown into it. The runtime and the simulator differ only in how they carry out a step.
 */

import type { InDoubt } from "../in-doubt/doubt.js";
import type { MembershipStatus } from "../membership/view.js";
import type { Enroll, Order } from "../message.js";
import type { Concluded, Horizon, LogRecord } from "../record.js";
import type { Entry, Millis, NodeId, Position, TxnId } from "../transaction.js";
import type { Readable } from "./old-storage.js";

/** `wasAlone`: the cluster has had one replica, which decided without its coordinator (ONE6). */
export type Members = { coordinators: NodeId[]; replicas: NodeId[]; wasAlone?: boolean };

export function orderOf({ coordinators, replicas, wasAlone }: Members): Enroll {
  const nodes = [...new Set([...coordinators, ...replicas])];
  return { kind: "enroll", nodes, replicas, ...(wasAlone && { wasAlone }) };
}

/** A cluster at the beginning of a change. `isRemote`: each replica is on a machine of its own. */
export type Layout = Members & { membership: "all" | "up-set"; isRemote: boolean };

/** Why a node is kept down. The status shows these words. */
export type Keeper = "being removed" | "being replaced" | "being repaired";

/** What has become of old storage that is moved aside. */
export type Became = "damaged" | "replaced" | "removed";

/** A node as a survey has found it. */
export type Sighting = {
  node: NodeId;
  isDown: boolean;
  /** Why a node that is not down has given no answer. */
  silence?: string;
  /** Its open transactions, after it has flushed the ones that have ended. */
  open: InDoubt[];
  /** Why it may still need the node that is to be absent. */
  need?: "vote" | "in-sync";
};

/** A node after a failure. It is `lost` if it does not start again by itself, and `away` if it may, or does not answer. */
export type Standing = {
  node: NodeId;
  state: "up" | "lost" | "away";
  epoch: number | undefined;
  /** Its open transactions. Only a three-phase commit that the node has to recover (3PC10) has an `attempt`. */
  open: { txn: TxnId; waitingFor: NodeId[]; attempt?: number | undefined; twoPhaseAttempt?: number | undefined }[];
  membership?: MembershipStatus | undefined;
};

/** A transaction that waits for a coordinator. `isSettling`: the replicas can still find its outcome by themselves. */
export type Orphan = { txn: TxnId; isSettling: boolean; hasDatabases: boolean };

/** How transactions ended. `horizon`: up to where transactions were forgotten. */
export type Remembered = { ends: readonly Concluded[]; horizon: Horizon | null };

/** The replica that a machine copies, and the epoch that the copy gets. */
export type RemoteCopy = { source: NodeId; epoch: number };

export interface Steps {
  now(): Millis;
  /** The time of the day. */
  date(): Millis;
  sleep(ms: Millis): void;

  /** Throws if the disks, the files or the machines do not allow the change. `others` are the other replicas that serve. */
  check(others: readonly NodeId[]): void;
  isRunning(node: NodeId): boolean;
  /** For each node, why it does not serve. Undefined for a node that has all data. `excusesHung`: it may wait for hung witnesses. */
  lacksOf(nodes: readonly NodeId[], excusesHung?: boolean): (string | undefined)[];
  /** Asks every node except `absent`. */
  survey(absent: NodeId | undefined): Sighting[];
  /** Whether no running node and no client waits for a vote, and all know that this node is down. */
  restsWithout(node: NodeId): boolean;
  standings(): Standing[];
  /** Sends an order to a node, if it is up. */
  obey(node: NodeId, order: Order): void;

  /** Makes new transactions wait until `open`. */
  shut(): void;
  open(): void;
  /** Whether every transaction that has begun is answered. */
  isIdle(): boolean;

  /** Ends a node and keeps it down. A second call for the same node changes nothing. */
  stop(node: NodeId, keeper: Keeper): void;
  /** Calls `stop` as soon as the node does not respond, until the procedure ends or releases the node. */
  stopIfFailing(node: NodeId, keeper: Keeper): void;
  /** Keeps those of the nodes down that hang, until the procedure ends. */
  stopHung(nodes: readonly NodeId[]): void;
  /** Lets a node that `stop` has ended start again, if it was running. */
  release(node: NodeId): void;
  /** Starts a node that `stop` has ended, on its new storage. A machine first copies the storage of the source. */
  restart(node: NodeId, copy?: RemoteCopy): void;
  /** Starts a new member. A machine first copies the storage of the source. */
  launch(node: NodeId, copy?: RemoteCopy): void;
  /** Ends the supervision of a node that is kept down. */
  discard(node: NodeId): void;

  /** The last epochs of this name, as the supervisor, the node's own machine and the members that answer remember them. */
  epochsOf(node: NodeId): number[];
  /** Reads the log and the history of a node, as far as they can be read. */
  readStorage(node: NodeId): Readable;
  /** Keeps the storage of a node that is down from ever running again. */
  condemn(node: NodeId, reason: string): void;
  /** Copies the first undamaged source into a draft of the node's storage, and returns that source. */
  copy(node: NodeId, sources: readonly NodeId[], epoch: number): NodeId;
  /** Adds the source's later writes to the draft. Returns false if the source has discarded some of them. */
  renew(epoch: number): boolean;
  /** Puts the draft in the place of the node's storage. A crash leaves the old storage or the new one. */
  place(node: NodeId, became: Became): void;
  /** Compares the replicas, and returns those that hold the latest commits. */
  soundOf(sources: readonly NodeId[]): NodeId[];
  /** Sends the contents of running uploads to a new replica. */
  spreadUploads(): void;

  /** Tells all nodes the members. A node that is down gets them at its start. */
  enroll(members: Members): void;
  /** Makes these the members for clients. */
  assign(members: Members): void;
  /** Writes the members to disk, in one step. Every later start of the cluster has these members. */
  saveMembers(members: Members): void;
  /** Writes to disk that no earlier storage of this machine may vote. The machine is a member afterwards only if `isMember`. */
  retire(node: NodeId, isMember: boolean): void;
  /** Sets or removes the address at which a new machine is dialled. */
  dial(node: NodeId, isDialled: boolean): void;

  /** The highest position that these replicas have, or that an earlier change has raised any replica to. */
  highestPosition(replicas: readonly NodeId[]): Position;
  /** Writes the floor of the order to disk. Each coordinator takes the order, or is ended. Every node gets the floor at its start. */
  saveFloor(order: Enroll): void;
  /** Sends the order to these replicas, and returns those that have made their new clock durable. */
  raise(replicas: readonly NodeId[], order: Enroll): NodeId[];

  /** The transactions in doubt that wait for this coordinator. */
  orphansOf(coordinator: NodeId): Orphan[];
  /** Commits a transaction by a heuristic decision. */
  force(txn: TxnId, reason: string): void;
  /** Only the first replica returns its `hashes`: the rows of the ids that it had forgotten at the moment of its `records`. */
  readLogs(replicas: readonly NodeId[]): { records: LogRecord[]; clock: Position; hashes: Entry[] }[];
  /** Writes a draft of a coordinator's storage. Its first epoch is above `epoch`. */
  draftLog(coordinator: NodeId, log: Remembered & { epoch: number; clock: Position; hashes: readonly Entry[] }): void;
}

export type Step = { [Name in keyof Steps]: { name: Name; args: Parameters<Steps[Name]> } }[keyof Steps];

export type Procedure<Result = void> = Generator<Step, Result, unknown>;

export function* step<Name extends keyof Steps>(
  name: Name,
  ...args: Parameters<Steps[Name]>
): Procedure<ReturnType<Steps[Name]>> {
  return (yield { name, args } as Step) as ReturnType<Steps[Name]>;
}

/** Why a procedure does not go on. `next` is advice for the operator. */
export class Refusal extends Error {
  override readonly name = "Refusal";
  readonly code: "invalid" | "unavailable" | "in-doubt" | "stale-store";
  readonly about: { node?: NodeId; next?: string };

  constructor(code: Refusal["code"], detail: string, about: Refusal["about"] = {}) {
    super(detail);
    this.code = code;
    this.about = about;
  }
}

const NAMED_MOST = 5;

/** The first names, and the number of the others. */
export function listed(names: readonly string[], separator: string): string {
  const more = names.length > NAMED_MOST ? `, and ${names.length - NAMED_MOST} more` : "";
  return `${names.slice(0, NAMED_MOST).join(separator)}${more}`;
}
