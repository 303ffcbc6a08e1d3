/** All messages that nodes and clients send. */

import type { RangeQuery } from "./data/key-order.js";
import type { Outlive, View } from "./membership/view.js";
import type { OutcomeMessage } from "./outcomes/messages.js";
import type { Concluded, Horizon, RoleName } from "./record.js";
import type {
  Address,
  Change,
  Check,
  Conclusion,
  Entry,
  Incarnation,
  Key,
  KeyRange,
  Millis,
  NodeId,
  Operation,
  Outcome,
  Position,
  ProtocolName,
  Stored,
  TransactionStatus,
  TxnId,
  Vote,
  Way,
  Why,
} from "./transaction.js";
import type { VouchMessage } from "./vouching/messages.js";

/** All messages of one turn from `source` to `target`. */
export type Envelope = {
  source: Address;
  target: Address;
  /** The incarnation of the source. Envelopes of one that is over are dropped. */
  epoch: number;
  /** Counts the source's envelopes in this epoch. */
  seq: number;
  bodies: Message[];
  /** How long recent flushes of the source took, if that is long. No protocol rests on it. */
  flushMs?: Millis;
};

// A client asks a coordinator.

/** The part of a `begin` that its coordinator passes on in each `prepare`. */
type Proposal = {
  txn: TxnId;
  protocol: ProtocolName;
  operations: Operation[];
  checks: Check[];
  /** How long the coordinator may wait for votes. */
  deadlineMs: Millis;
  /** EXP3. The keys that have expired at this date are absent for the transaction. */
  date?: Millis;
  /** VOTE11. The client has reported the outcomes of these transactions, but their decisions travel on other links. */
  after?: TxnId[];
};

/** Run this transaction. Answered by `outcome`. */
export type Begin = Proposal & {
  kind: "begin";
  /** The client's number for this question, which the answer repeats. */
  request: number;
  /** The nodes that vote. Only from a node to itself, when it changes the members. */
  electorate?: NodeId[];
  /** ONE1. If there is only one replica, it may decide. */
  onePhase?: true;
  /** VOTE6. The id was made for this request: no client has counted votes under it. */
  fresh?: true;
  /** PA10. Only collect the votes: the same request without this mark decides. Only in two-phase commit. */
  firstPhase?: true;
};

/**
 * How did this transaction end? With `settle`, an unseen one is aborted for good: by its coordinator in two-phase
 * commit, by any participant in three-phase commit. Answered by `outcome`.
 */
export type Ask = {
  kind: "ask";
  request: number;
  txn: TxnId;
  protocol: ProtocolName;
  settle: boolean;
  /** VOTE2. Why its client, which has counted the votes, will not commit it. */
  gaveUp?: Why;
  /** VOTE12. The coordinator's epoch when that client began the vote. */
  epoch?: number;
};

/** The answer to `begin` and `ask`. */
export type OutcomeReport = {
  kind: "outcome";
  request: number;
  txn: TxnId;
  standing: TransactionStatus;
  refused?: Why;
  /** Marks an abort or a prepare record in the log of a two-phase participant. That record can leave with its storage (MEM1). */
  tentative?: true;
};

// A client asks a replica.

/**
 * Read these keys and ranges at one moment. A `linearizable` read waits for undecided writes, a `committed` one does
 * not.
 */
export type Read = {
  kind: "read";
  request: number;
  keys: Key[];
  ranges?: RangeQuery[];
  /** Earlier reads that have to be true at the same moment. */
  held?: Check[];
  consistency: Consistency;
  deadlineMs: Millis;
  /** EXP3. The keys that have expired at this date are absent. Without a date, the read finds every stored key. */
  date?: Millis;
};

export type Consistency = "linearizable" | "committed";

/**
 * The answer to `read`, in the order of its keys and ranges. Without `values`: `blocked` names the transaction that
 * holds a key undecided, `changed` an earlier read that is not true any more, and `refused` says why this replica does
 * not serve.
 */
export type Values = {
  kind: "values";
  request: number;
  values?: (Stored | undefined)[];
  pages?: Page[];
  waited: boolean;
  /** All commits up to here were seen; later ones come behind it. */
  position: Position;
  blocked?: { key: Key; txn: TxnId };
  changed?: Pick<Why, "key" | "range" | "detail">;
  /** The answer would be too large. */
  isTooLarge?: true;
  /** EXP4. The replica has already found this expiry passed, although the date of the read is earlier. */
  expiredUpTo?: Millis;
  refused?: Why;
};

/**
 * Send the changes after a position, as soon as there are some, or when the deadline is over. Without a position: say
 * at once where this replica stands.
 */
export type Follow = {
  kind: "follow";
  request: number;
  since?: Position;
  /** The most transactions in the answer, apart from those at the last position. */
  limit: number;
  /** Only keys with this prefix. */
  prefix?: string;
  /** Answer as soon as the position has moved, even if no change has the prefix. */
  eager?: true;
  deadlineMs: Millis;
};

/** The answer to `follow`: all changes up to `upTo`; or `begin`, if the replica only knows changes after that. */
export type ChangesReport = {
  kind: "changes";
  request: number;
  changes?: Change[];
  upTo?: Position;
  begin?: Position;
};

/** Entries of a range, as far as was asked for and a message may hold. */
export type Page = {
  entries: Entry[];
  /** The part of the range that the entries cover. */
  covered: KeyRange;
  /** `rangeVersion` of that part. */
  version: string;
  /** Whether there is more in the range. */
  more: boolean;
};

// Both protocols. `attempt` tells which incarnation of which coordinator asked; 0 stands for a client (VOTE1).

export type Prepare = Proposal & {
  kind: "prepare";
  attempt: number;
  participants: NodeId[];
  /** The view under which it runs. Only with membership `up-set`. */
  view?: TxnId;
  /** All that take part, the coordinator too. Only in three-phase commit: those that fail from now on have failed since. */
  processes?: Incarnation[];
  /** Only in two-phase commit. Absent if its coordinator decides. */
  way?: Way;
  /** ONE1. The only participant decides, and keeps this hash of the operations and checks. */
  alone?: number;
  /** VOTE1, STORE1. Who settles it if the client does not: the coordinator of the id, or the store that decides. */
  settler?: NodeId;
  /** VOTE6, MEM8. The hash of the operations and checks, which each participant keeps. */
  fingerprint?: number;
  /** JOINT1. The transactions of which this is made, in order: the numbers of their operations and checks. */
  parts?: Part[];
};

export type Part = { txn: TxnId; operations: number; checks: number; fingerprint: number };

/** JOINT2. A part that a replica refuses, or, without a reason, would promise only without the other parts. */
export type Unfit = { txn: TxnId; why?: Why };

/** `known`: another coordinator has run the id, and it ended so, or is still undecided. */
export type VoteReport = {
  kind: "vote";
  protocol: ProtocolName;
  txn: TxnId;
  attempt: number;
  vote: Vote;
  /** The position that a yes proposes (POS1). */
  position?: Position;
  why?: Why;
  known?: "committed" | "undecided";
  /** VOTE6. If the promise is an earlier one: the hash of what was asked for. */
  fingerprint?: number;
  /** JOINT2. Only with a no. Without them it is about the whole. */
  unfit?: Unfit[];
};

/**
 * The outcome, from the coordinator, from a peer that knows it, or from the register or the only replica. A `presumed` abort says that the
 * coordinator has no record (PA5): true for a participant in doubt, but no news for one that has committed, acknowledged,
 * and asked long ago.
 */
export type Decide = Conclusion & {
  kind: "decide";
  presumed?: true;
  /** From the register, or the only replica, to a coordinator. */
  role?: "coordinator";
  /** ONE2. The hash of the request that had this outcome. */
  fingerprint?: number;
  /** STORE4. Told to all replicas, also to those that have joined since. */
  way?: "store";
};

/**
 * Let this be the decision, unless one stands. To the register, or the only replica (REG2, ONE3), or to each of several
 * (VOTE3). Answered by `decide`, or by the vote of one that has promised.
 */
export type Claim = Omit<Decide, "kind" | "presumed" | "fingerprint" | "way"> & { kind: "claim"; coordinator: NodeId };

/**
 * The answer of a node that does not know the outcome. In two-phase commit it is no information (CT3); in three-phase
 * commit it says that its sender does not recover, and takes part in this round; if it has pre-committed, with the
 * position. `obsolete`: the sender has no record, and has gone on without the asker in this view (UP6).
 * `forgotten`: a node may have forgotten the outcome, so only the data of the replicas can show it (FORGET4).
 */
export type Undecided = {
  kind: "undecided";
  txn: TxnId;
  round?: number;
  position?: Position;
  obsolete?: View;
  forgotten?: true;
};

// Two-phase commit.

/** The outcome is on disk, you may forget it. From a participant to who counts that, and from a coordinator to the register. */
export type Ack = { kind: "ack"; txn: TxnId };

/** A participant in doubt asks its coordinator (`role: "coordinator"`), or the programs with a store, and its peers. */
export type Inquire = {
  kind: "inquire";
  txn: TxnId;
  attempt: number;
  role: RoleName;
  /** The position that it proposed, if its client counts the votes. */
  position?: Position;
  /** STORE3. The store that decides. */
  decider?: string;
  /** CT5. The coordinator has time: its request may still be on the way to the peer, which must not give it up. */
  early?: true;
};

// Three-phase commit. All that take part are processes, the coordinator too. A `round` begins with the transaction,
// and with each recovery from a total failure.

/** All have voted yes. `position` is the largest that was proposed (POS2). */
export type Precommit = { kind: "precommit"; txn: TxnId; attempt: number; round: number; position: Position };

export type PrecommitAck = { kind: "precommit-ack"; txn: TxnId; attempt: number; round: number };

/** An elected coordinator asks the processes that it takes to be up; one that recovers asks those of its new round. */
export type StateRequest = { kind: "state-request"; txn: TxnId; attempt: number; group: Incarnation[]; round: number };

/** The answer to `state-request`. `group` is the up-set in the log of its sender. */
export type StateReport = {
  kind: "state-report";
  txn: TxnId;
  attempt: number;
  round: number;
  group: NodeId[];
  precommitted: boolean;
  /** If it has pre-committed. */
  position?: Position;
};

/**
 * A process asks its coordinator for the outcome, or asks all after it has failed itself. `bound`: it has agreed to
 * this round since then, so it has not failed in it. `bystander`: the target has not taken part (UP6).
 */
export type Consult = {
  kind: "consult";
  txn: TxnId;
  attempt: number;
  round: number;
  recovering: boolean;
  bystander?: true;
  bound?: true;
};

/** The answer of a process that has failed too since the transaction began: what its log says. `bound` as in `consult`. */
export type Recovering = {
  kind: "recovering";
  txn: TxnId;
  attempt: number;
  group: NodeId[];
  round: number;
  bound?: true;
};

// Membership `up-set`: a replica that has failed, or never ran, catches up before it takes part.

/**
 * A replica that is not up to date asks all others to admit it: the number and up-set of its last view. While it has
 * transactions in doubt it cannot be admitted.
 */
export type Join = {
  kind: "join";
  number: number;
  up: NodeId[];
  inDoubt?: true;
  /** The position up to which it knows all changes. */
  since: Position;
};

/**
 * The leader names the versions that it has: of a range of keys, or with `exact` of these keys; `null` for a deleted
 * one. Answered by `want`.
 */
export type Offer = { kind: "offer"; step: number; versions: [Key, TxnId | null][]; exact: boolean } & KeyRange;

/** The keys that the newcomer lacks. With none, everything up to this step is on disk. */
export type Want = { kind: "want"; step: number; keys: Key[] };

export type Rows = { kind: "rows"; step: number; entries: (Pick<Entry, "key"> & Partial<Entry>)[] };

/** All changes between two positions, for those that follow the newcomer later. Answered by `want`. */
export type Past = { kind: "past"; step: number; since: Position; upTo: Position; changes: Change[] };

/** How transactions ended, and which outcomes the leader may have forgotten. Answered by `want`. */
export type Ends = { kind: "ends"; step: number; records: Concluded[]; horizon?: Horizon };

// A participant asks a person or a function before it votes.

/** How shall this node vote? Answered by `verdict`. Nothing is locked meanwhile. */
export type Consider = {
  kind: "consider";
  txn: TxnId;
  attempt: number;
  /** The coordinator that waits for the vote. When it goes down, the question is void. */
  coordinator: NodeId;
  operations: Operation[];
  checks: Check[];
  deadlineMs: Millis;
};

export type VerdictReport = { kind: "verdict"; txn: TxnId; attempt: number; yes: boolean; detail: string };

/** A rule for one vote has had its vote. */
export type Lapsed = { kind: "lapsed" };

export type TwoPhaseMessage = Ack | Claim | Inquire;
export type ThreePhaseMessage = Precommit | PrecommitAck | StateRequest | StateReport | Consult | Recovering;
export type ProtocolMessage = Prepare | VoteReport | Decide | Undecided | TwoPhaseMessage | ThreePhaseMessage;
export type MembershipMessage = Join | Offer | Want | Rows | Past | Ends;
export type ClientMessage = Begin | Ask | Read | Follow | VerdictReport | Order;
export type Answer = OutcomeReport | Values | ChangesReport;
export type Message =
  ProtocolMessage | MembershipMessage | VouchMessage | OutcomeMessage | ClientMessage | Answer | Consider | Lapsed;

// For a participant in doubt.

/** HEU1. Behave as if the transaction had ended so, at this position or a later one. Only for this attempt. */
export type Force = {
  kind: "force";
  txn: TxnId;
  attempt: number;
  outcome: Outcome;
  position: Position;
  reason: string;
  by: string;
};

/** HEU4. A person has acknowledged that the forced outcome was wrong. */
export type Forget = { kind: "forget"; txn: TxnId };

/** The members from now on (MEM3), whether there has been only one replica (ONE6), and a least position (POS8). */
export type Enroll = { kind: "enroll"; nodes: NodeId[]; replicas: NodeId[]; wasAlone?: true; floor?: Position };

/** An order of the program that runs the cluster. It has no answer: the sender looks at the node afterwards. */
export type Order = Force | Forget | Enroll | Outlive | Decide;
