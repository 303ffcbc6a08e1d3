/** The types of transactions: ids, operations, conditions, and outcomes. */

/** The id of a transaction, chosen by its client. A transaction with a given id runs at most once. */
export type TxnId = string;
/** The name of a node, such as `n1`. */
export type NodeId = string;
/** The address of a node or a client. */
export type Address = string;
/** One run of a node, from a start to a crash. */
export type Incarnation = { node: NodeId; epoch: number };
/** A span of time or an instant, in milliseconds. */
export type Millis = number;
export type Key = string;
/** The place of a commit among all others: the same at all replicas, larger for later transactions. At least 1. */
export type Position = number;
/** A JSON text, or bytes. The core compares and adds values; it never interprets them otherwise. */
export type Value = string | Uint8Array;

/** A committed value and its version: the id of the transaction that wrote it last. From `expiresAt` on, the key is absent. */
export type Stored = { value: Value; version: TxnId; expiresAt?: Millis };
export type Entry = { key: Key; stored: Stored };
/** The keys from `start` on, up to `end` without it, in the order of their bytes in UTF-8. */
export type KeyRange = { start?: Key | undefined; end?: Key | undefined };

export type Operation = ClientOperation | Expire;

export type ClientOperation =
  /** `ttlMs`: how long until the key expires; `expiresAt` follows from it, by the clock of the program that asked. */
  | { op: "put"; key: Key; value: Value; ttlMs?: Millis; expiresAt?: Millis }
  | { op: "del"; key: Key }
  /** The lifetime applies only if the addition creates the key. An existing key keeps its own. */
  | { op: "add"; key: Key; delta: number; ttlMs?: Millis; expiresAt?: Millis }
  /** Copies the value of `source`. */
  | { op: "copy"; key: Key; source: Key };

/**
 * Deletes a key that was put to expire at this instant, if it was not written since. Only the cluster itself asks for
 * it.
 */
export type Expire = { op: "expire"; key: Key; at: Millis };

/** A precondition. Its key, or its range, is locked for reading until the transaction is decided. */
export type Check =
  | { key: Key; is: "exists" | "absent" }
  | { key: Key; is: "equals"; value: Value }
  | { key: Key; is: "version"; version: TxnId }
  /** No key in the range has come, gone or changed. `version` is its `rangeVersion`. */
  | { range: KeyRange; is: "rangeUnchanged"; version: string };

/** The result of an operation. `undefined` deletes the key. */
export type Write = { key: Key; value: Value | undefined; version: TxnId; expiresAt?: Millis };
/** A committed write. Without a position it is a copy from another replica, and no change. */
export type Effect = Write & { position?: Position };

/** What a write leaves under its key. */
export function storedBy({ value, version, expiresAt }: Write): Stored | undefined {
  if (value === undefined) return undefined;
  return expiresAt === undefined ? { value, version } : { value, version, expiresAt };
}

/** The versions of what a promise writes: several if transactions commit as one (JOINT3). */
export function versionsIn(writes: readonly Write[]): TxnId[] {
  const versions: TxnId[] = [];
  for (const { version } of writes) if (version !== versions.at(-1)) versions.push(version);
  return versions;
}

/** JOINT3. The first position that a promise takes. Each version has one of its own. */
export function firstPosition(last: Position, writes: readonly Write[]): Position {
  return last - Math.max(0, versionsIn(writes).length - 1);
}

/** Commits writes at a position. Of several versions, the last one stands there, and the others before it. */
export function effectsAt(last: Position, writes: readonly Write[]): Effect[] {
  let position = firstPosition(last, writes);
  return writes.map(({ key, value, version, expiresAt }, index) => {
    if (index > 0 && version !== writes[index - 1]?.version) position += 1;
    return expiresAt === undefined ? { key, value, version, position } : { key, value, version, expiresAt, position };
  });
}

/** How far a node has come: its largest position, and the position from which it knows all changes. */
export type Reach = {
  clock: Position;
  begin: Position;
  /** Only for a replica of an up-set: changes that it knows completely, though it may have been away since. */
  known?: Span;
  /** EXP4. The latest expiry that this replica has found passed, while such a key is still stored. */
  expiredUpTo?: Millis;
};
/** The positions after one, up to another one. */
export type Span = { after: Position; upTo: Position };

/** The changes of one transaction. At equal positions, the lower id comes first. */
export type Change = { position: Position; txn: TxnId; writes: Pick<Write, "key" | "value">[] };
/** Asks for changes after `since`, up to `upTo`: about `limit` transactions and `bytes`, and all of the last position. */
export type ChangeQuery = {
  since: Position;
  upTo: Position;
  limit: number;
  bytes: number;
  /** POS7. Asks for the changes that are stored, even if the replica has missed others among them. */
  allowsGaps?: boolean;
};
/** All changes after `since` up to a position; or `begin`, if only changes after that are known. */
export type ChangesFound = { changes: Change[]; upTo: Position } | { begin: Position };

/** The commit protocol: two-phase commit with presumed abort (`2pc`), or three-phase commit (`3pc`). */
export type ProtocolName = "2pc" | "3pc";
/** Who decides a two-phase commit: its coordinator, its client, the only replica, or a register (`two-phase/variants/ways.ts`). */
export type Way = "led" | "counted" | "alone" | "register" | "store";
export type Vote = "yes" | "no" | "read";
/** The final outcome of a transaction. */
export type Outcome = "committed" | "aborted";

/** Why a transaction was aborted: a code of the error table, with details. */
export type Why = {
  code: AbortCode;
  /** The node that voted no or was unavailable. */
  node?: NodeId;
  key?: Key;
  /** The file that caused the error. */
  file?: string;
  /** The range in which a key has come, gone or changed since it was read. */
  range?: KeyRange;
  /** The conflicting transaction that holds the lock. */
  winner?: TxnId;
  /** If an id was too old: new ids must be greater than this one. */
  after?: TxnId;
  /** The constraint that would be violated, such as `min 0 on accounts/`. */
  constraint?: string;
  /** What happened, as text for a person. After `t.abort(reason)`, it is the reason. */
  detail?: string;
};

export type AbortCode =
  | "conflict"
  | "overloaded"
  | "check-failed"
  | "constraint"
  | "not-a-number"
  | "out-of-range"
  | "not-found"
  | "no-content"
  | "path-taken"
  | "vetoed"
  | "unavailable"
  | "not-leader"
  | "disk-full"
  | "id-reused"
  | "repeated"
  | "expired"
  | "abandoned";

/** State of a transaction as far as one node knows it. */
export type TransactionStatus =
  /** `position`: if it wrote anything. */
  | { state: "committed"; position?: Position }
  | { state: "aborted"; why: Why }
  | { state: "undecided" }
  /** Forgotten: it may have committed or aborted. Without `isKnown`, the node cannot tell whether it has ever seen the id. */
  | { state: "expired"; isKnown?: true }
  /** Never seen here, for certain. */
  | { state: "unseen" };

/** The coordinator of an id: always the same one, so that no two of them run one id. */
export function homeOf(txn: TxnId, coordinators: readonly NodeId[]): NodeId {
  if (coordinators.length <= 1) return coordinators[0] ?? "";
  let hash = 0;
  for (let index = 0; index < txn.length; index += 1) hash = (Math.imul(hash, 31) + txn.charCodeAt(index)) >>> 0;
  return coordinators[hash % coordinators.length] ?? "";
}

/** The locks of a transaction: keys for writing, keys and ranges for reading only. */
export type Footprint = { writes: readonly Key[]; reads: readonly Key[]; ranges: readonly KeyRange[] };

const NONE: readonly never[] = [];

/** Works out the locks. `rowsOf`: the cluster's own keys that an operation writes; `readBy`: the keys that it reads. */
export function footprint(
  operations: readonly Operation[],
  checks: readonly Check[],
  rowsOf: (operation: Operation) => readonly Key[],
  readBy: (operation: Operation) => readonly Key[],
): Footprint {
  const writes: Key[] = [];
  const readKeys: Key[] = [];
  for (const operation of operations) {
    writes.push(operation.key);
    for (const key of rowsOf(operation)) writes.push(key);
    for (const key of readBy(operation)) readKeys.push(key);
  }
  if (checks.length + readKeys.length === 0) return { writes, reads: NONE, ranges: NONE };
  const read = new Set(readKeys);
  for (const check of checks) if ("key" in check) read.add(check.key);
  for (const key of writes) read.delete(key);
  const ranges = checks.flatMap((check) => ("range" in check ? [check.range] : []));
  return { writes, reads: [...read], ranges };
}

/** How an attempt of a transaction has ended. */
export type Conclusion = {
  txn: TxnId;
  attempt: number;
  outcome: Outcome;
  /** Only for a commit. */
  position?: Position;
  why?: Why;
};
