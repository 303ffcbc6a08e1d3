/** All log records: what a node must not forget, in the past tense. */

import {
  type Conclusion,
  type Key,
  type KeyRange,
  type Millis,
  type NodeId,
  type Position,
  type TxnId,
  versionsIn,
  type Way,
  type Write,
} from "./transaction.js";

/** A participant has promised to commit if told so. Forced before its yes vote (PA6, 3PC1). */
export type Prepared = {
  kind: "prepared";
  txn: TxnId;
  /** Who is asked how it ended: a node, or the store that decides (STORE3). */
  coordinator: NodeId;
  /** The attempt that it voted on. The vote holds for no other one. 0 if a client counts the votes (VOTE1). */
  attempt: number;
  /** Absent in old records, and in three-phase commit. */
  way?: Way;
  participants: NodeId[];
  writes: Write[];
  /** Keys that are locked for reading only. */
  reads: readonly Key[];
  /** Ranges that are locked for reading. */
  ranges?: readonly KeyRange[];
  /** The proposed position (POS1). */
  position: Position;
  /** For people. */
  at: Millis;
  /** Until when it leaves the decision to its coordinator. Only with a register (REG3). */
  until?: Millis;
  /** Hash of the operations and checks. Up to 0.6.0 only if a client counts the votes (VOTE6). */
  fingerprint?: number;
  /** Only in three-phase commit. */
  membership?: Membership;
};

/** Fields that only three-phase commit needs in its records. */
export type Membership = {
  /**
   * The up-set: the processes that are not known to have failed since the transaction began, or since this round of its
   * recovery.
   */
  group: NodeId[];
  /** Hash of the operations and checks: tells a repeated request from another one under the same id. */
  fingerprint: number;
};

/**
 * A process of three-phase commit knows that all have voted yes. Forced, so that it says the same after a crash (3PC3,
 * 3PC4).
 */
export type Precommitted = {
  kind: "precommitted";
  txn: TxnId;
  coordinator: NodeId;
  attempt: number;
  participants: NodeId[];
  /** The largest that was proposed (POS2). */
  position: Position;
  at: Millis;
  membership: Membership;
};

/** The up-set of a process has become smaller, or a new round has begun after a total failure. Forced (3PC8, 3PC11). */
export type Regrouped = { kind: "regrouped"; txn: TxnId; attempt: number; group: NodeId[]; round: number };

/** A participant knows the outcome. The data of a commit is in the same batch (PA8, 3PC6). */
export type Concluded = Conclusion & {
  kind: "concluded";
  /** May be absent if its coordinator has decided, and in old records. */
  way?: Way;
  /** Only in three-phase commit. */
  membership?: Pick<Membership, "fingerprint">;
  /** Hash of the operations and checks. Up to 0.6.0 only if this node has decided alone (ONE2), or a client has counted (VOTE6). */
  fingerprint?: number;
};

/** HEU2. A person has decided for a participant in doubt. Forced, with the data of a commit in the same batch. */
export type Forced = Omit<Conclusion, "why"> & {
  kind: "forced";
  /** In the words of that person. */
  reason: string;
  by: string;
  at: Millis;
};

/** HEU4. A forced outcome was wrong. Forced; it stays until a person has acknowledged it. */
export type Mismatched = { kind: "mismatched"; txn: TxnId; attempt: number; real: Concluded };

/** All have voted yes, and the coordinator asks the register to commit. Forced, so that it asks again (REG1). */
export type Claimed = Omit<Decided, "kind" | "outcome" | "why" | "position"> & {
  kind: "claimed";
  position: Position;
};

/**
 * The coordinator has decided. A commit is forced before any node is told of it (PA2), an abort is not (PA3), unless a
 * client has counted the votes (VOTE2).
 */
export type Decided = Conclusion & {
  kind: "decided";
  /** The participants that have to acknowledge a commit. */
  participants: NodeId[];
  /** Hash of the operations and checks: tells a repeated request from another one under the same id. */
  fingerprint: number;
  /** For people. */
  at: Millis;
};

/** All participants have acknowledged a commit (PA4). */
export type Ended = Omit<Conclusion, "why"> & { kind: "ended"; fingerprint: number };

/** Old outcomes were dropped. `horizon` tells which ids may be among them. */
export type Forgotten = { kind: "forgotten"; role: RoleName; txns: TxnId[]; horizon: Horizon };

/** A member of the cluster has seen another one fail: these are left. Forced (UP1). */
export type Survived = { kind: "survived"; number: number; up: NodeId[] };

/**
 * The newest forgotten ids: `ordered` of those that carry their time, `ahead` of those that were made by fast clocks.
 * `other`: an id of another form was forgotten. `except`: a replica had these ids in doubt when `ordered` passed them, and
 * their outcomes are not forgotten (FORGET2).
 */
export type Horizon = { ordered: TxnId; ahead?: TxnId; other: boolean; except?: TxnId[] };

export type RoleName = "coordinator" | "participant";
/** Records of a participant in either protocol; in three-phase commit the coordinator is one too. */
export type ParticipantRecord = Prepared | Precommitted | Regrouped | Concluded;
/** Records of forced outcomes. */
export type HandRecord = Forced | Mismatched;
export type CoordinatorRecord = Claimed | Decided | Ended;
export type TransactionRecord = ParticipantRecord | HandRecord | CoordinatorRecord;
export type LogRecord = TransactionRecord | Forgotten | Survived;

/** The way of a transaction, also of a record that does not name it. */
export function wayOf(record: Prepared | Concluded): Way {
  if (record.way !== undefined) return record.way;
  if (record.attempt === 0) return "counted";
  if (record.kind === "prepared") return record.until === undefined ? "led" : "register";
  return record.fingerprint === undefined ? "led" : "alone";
}

/** Whether the coordinator collects the votes. */
export function isLed(way: Way): boolean {
  return way === "led" || way === "register";
}

/** JOINT3. The transactions of which a promise is made. None if it is of a single one. */
export function partsIn({ txn, writes }: { txn: TxnId; writes: readonly Write[] }): TxnId[] {
  return versionsIn(writes).filter((version) => version !== txn);
}

/** Whether this record releases the locks of its transaction. */
export function letsGo(record: LogRecord): record is Concluded | Forced {
  return record.kind === "concluded" || record.kind === "forced";
}

/** A record to append. A turn with a forced one is durable before anything is sent. */
export type Append = { record: LogRecord; forced: boolean };

export function roleOf(record: LogRecord): RoleName {
  switch (record.kind) {
    case "prepared":
    case "precommitted":
    case "regrouped":
    case "forced":
    case "mismatched":
    case "concluded":
    case "survived":
      return "participant";
    case "claimed":
    case "decided":
    case "ended":
      return "coordinator";
    case "forgotten":
      return record.role;
  }
}

export type EndRecord = Concluded | Decided | Ended;

export function isEnd(record: LogRecord): record is EndRecord {
  return record.kind === "concluded" || record.kind === "decided" || record.kind === "ended";
}

/** UP6, FORGET5. This record only releases locks, and says nothing about the outcome. A real refusal of an old id names its node. */
export function isDiscard(record: LogRecord): boolean {
  if (record.kind !== "concluded") return false;
  return record.why?.code === "expired" && record.why.node === undefined;
}

// Log compaction: which records a later one of the same role makes superfluous. A storage drops exactly these.

/** Whether this record says all that is still to be known of its transaction in its role. */
export function isLast(record: TransactionRecord): boolean {
  return record.kind === "concluded" || record.kind === "ended";
}

/** Whether a later record of the same transaction and role will soon supersede this one. */
export function isPassing(record: LogRecord): boolean {
  switch (record.kind) {
    case "prepared":
    case "precommitted":
    case "regrouped":
    case "forced":
    case "mismatched":
    case "claimed":
      return true;
    default:
      return record.kind === "decided" && record.outcome === "committed";
  }
}
