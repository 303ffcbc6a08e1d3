/** The shape of every protocol: events come in, one `Output` goes out, and only `apply` changes a state. */

import type { Constraints } from "./data/constraints.js";
import type { Expiries } from "./data/expiry.js";
import type { Digest } from "./data/file.js";
import type { Validator, Verdict } from "./data/validator.js";
import type { Conflict } from "./locks.js";
import type { Decide, Force, Message } from "./message.js";
import type { Append, TransactionRecord } from "./record.js";
import type {
  Address,
  ChangeQuery,
  ChangesFound,
  Effect,
  Entry,
  Footprint,
  Incarnation,
  Key,
  KeyRange,
  Millis,
  NodeId,
  Position,
  Stored,
  TransactionStatus,
  TxnId,
  Why,
} from "./transaction.js";
import type { Settings } from "./waits/timeouts.js";

export type Event =
  | { kind: "message"; source: Address; body: Message }
  /** From the failure detector: an incarnation of a node is up, or has ended. */
  | { kind: "peer"; node: NodeId; up: boolean; epoch: number }
  /** A deadline may have passed. Spurious alarms do nothing. */
  | { kind: "alarm" };

/** Inputs of a node in one turn, beside the event. */
export type World = {
  /** For all that is waited for: it only runs forward. */
  now: Millis;
  /** How far the time of the day has gone from `now`: a person has set the clock, or the machine slept. */
  stepMs?: Millis | undefined;
  /** How much longer others may take to answer, since disks are slow. */
  lagMs?: Millis | undefined;
  /** Whether the disk is so full that the log has to become shorter. */
  lean?: boolean | undefined;
  /** VOUCH1. The node is waiting for its witnesses, so it must begin nothing by itself. */
  isHeld?: boolean | undefined;
  /** Committed data. */
  read(key: Key): Stored | undefined;
  /** Committed changes, in the order of their positions. */
  changes(query: ChangeQuery): ChangesFound;
  /** The first entries of a range in order, or in reverse the last ones, last one first. */
  scan(range: KeyRange, limit: number, reverse?: boolean): Entry[];
  /** Bytes that may be promised before the disk is too full to keep promises. */
  room(): number;
  /** The same for writes that free space, which may use a reserve. */
  spare(): number;
  /** Why a JSON text does not fit a JSON Schema; undefined if it does. `stored` reads the value that the text replaces. */
  misfit(schema: string, value: string, stored?: () => unknown): string | undefined;
  /** FILE1. Whether this node has the content with this digest on disk, for good or until its next promise takes it. */
  holds(content: Digest): boolean;
};

/** Inputs of a step: the world, with the writes of earlier steps of the same turn, and facts about the node. */
export interface Env extends World {
  /** Keys of a range that were written after a position; undefined when not all of them are known. */
  writtenSince(position: Position, range: KeyRange): Key[] | undefined;
  /** The time of the day, for all that is kept or shown to people. */
  readonly date: Millis;
  readonly self: NodeId;
  readonly epoch: number;
  /** All nodes, in the order in which they are elected. */
  readonly nodes: readonly NodeId[];
  /** The replicas that vote on a new transaction. */
  readonly replicas: readonly NodeId[];
  /** ONE6. Whether the cluster has had only one replica, which committed ids without their coordinator. */
  readonly wasAlone?: boolean | undefined;
  /** Only for the replay of a recording of Ayes 0.11.0, in which an addition removes the expiry of its key. */
  readonly dropsExpiries?: boolean | undefined;
  /** POS9. The position to which the last change of members has raised the replicas. */
  readonly floor?: Position | undefined;
  /** Whether the membership is `up-set`. Every node then holds data, and `replicas` is its up-set. */
  readonly isUpSet?: boolean;
  /** The view of a new transaction. Only with membership `up-set`. */
  readonly view: TxnId | undefined;
  /** The number of that view, if this node serves in it. */
  readonly servedView?: number | undefined;
  readonly settings: Settings;
  /** The register that keeps the decisions of two-phase commit, if there is one. */
  readonly register: Address | undefined;
  /** The client that is asked for what no node knows: a vote, or how a store has decided. */
  readonly judge: Address | undefined;
  readonly constraints: Constraints;
  readonly expiries: Pick<Expiries, "upTo" | "found" | "foundAll" | "voted" | "dateOfRead">;
  /** False only if no stored key has an expiry. */
  hasExpiries(): boolean;
  /** POS4. All commits up to here had taken effect when the turn began, and no more will come. */
  readonly frontier: Position;
  /** The frontier at this step. `read` and `scan` show every commit up to it, but `changes` lacks those of this turn. */
  readonly readFrontier: Position;
  /** Whether the failure detector has reported this node as up. */
  isUp(node: NodeId): boolean;
  /** The newest incarnation that it has reported of a node. */
  epochOf(node: NodeId): number;
  /** Whether it has reported that this incarnation has ended. */
  hasFailed(incarnation: Incarnation): boolean;
  /** The rule for the vote on the present transaction, or the verdict on it. */
  readonly ruling: Validator | Verdict;
  /** POS1. Proposes a position above all that this node has seen: the last of so many. */
  propose(count?: number): Position;
  /** POS5. Begins a copy: until `resume`, this node tells of no changes. */
  interrupt(): void;
  resume(position: Position): void;
  /** The first conflict of a footprint with another transaction. */
  conflict(footprint: Footprint): Conflict | undefined;
  /** EXP1. Whether that is a conflict with an expiry. The footprint is worked out only if there is an expiry. */
  meetsExpiry(footprint: () => Footprint): boolean;
}

/** The output of a step. Records and writes become durable, then the messages leave. */
export type Output = {
  records: readonly Append[];
  writes: readonly Effect[];
  messages: readonly Outgoing[];
  /** PA8. It takes effect at once, and becomes durable with the next commit or a little later. */
  isLazy?: true;
};

/** The output of a turn. */
export type TurnOutput = Omit<Output, "isLazy"> & {
  /** Whether it has to be durable before any message leaves. Otherwise only those wait that rest on it. */
  isForced: boolean;
};

const NOTHING: readonly never[] = [];
export const SILENCE: Output = { records: NOTHING, writes: NOTHING, messages: NOTHING };

/** An output of messages alone. */
export function say(...messages: Outgoing[]): Output {
  return { records: NOTHING, writes: NOTHING, messages };
}

/** A step that records nothing. */
export function still<State>(state: State, ...messages: Outgoing[]): [State, Output] {
  return [state, messages.length === 0 ? SILENCE : say(...messages)];
}

type End = Pick<Decide, "txn" | "attempt" | "outcome"> & { position?: Position | undefined; why?: Why | undefined };

/** Says how a transaction ended. Only a commit has a position. */
export function decisionFrom({ txn, attempt, outcome, position, why }: End): Decide {
  const where = outcome === "committed" && position !== undefined && { position };
  return { kind: "decide", txn, attempt, outcome, ...where, ...(why && { why }) };
}

/** The clients have at most this many requests in progress. Earlier ones have timed out, and would pile up at an open transaction. */
const CLIENTS_MOST = 10_000;

/** Adds a request to those that wait for the outcome of a transaction. */
export function withClient<Client>(clients: readonly Client[], client: Client): Client[] {
  return [...clients.slice(1 - CLIENTS_MOST), client];
}

/** "I do not know how it ended." */
export function undecided({ txn }: { txn: TxnId }, target: Address): Outgoing {
  return { target, body: { kind: "undecided", txn } };
}

/** ID1. Whether a no says nothing about the outcome of its id, which may have committed earlier. */
export function mayHaveRunBefore(why: Why | undefined): boolean {
  return why?.code === "expired" || why?.code === "id-reused";
}

/** HEU5. Why a transaction has aborted whose outcome an operator has chosen. */
export function orderedAbort({ by, reason }: Force): Why {
  return { code: "abandoned", detail: `${by} made a heuristic decision: ${reason}` };
}

/** FORGET4. The answer of a node that may have forgotten the outcome. */
export function cannotRecall({ txn }: { txn: TxnId }, target: Address): Outgoing {
  return { target, body: { kind: "undecided", txn, forgotten: true } };
}

/** An output of messages that wait until this record is on disk. */
export function forcing(record: Append["record"], ...messages: Outgoing[]): Output {
  return { records: [{ record, forced: true }], writes: NOTHING, messages };
}

/** Joins two outputs. */
export function both(first: Output, second: Output): Output {
  return {
    records: [...first.records, ...second.records],
    writes: [...first.writes, ...second.writes],
    messages: [...first.messages, ...second.messages],
  };
}

export type Outgoing = {
  target: Address;
  body: Message;
  /**
   * The message rests on a record for which no commit is made at once, such as an abort that its client is told. It
   * waits for the next commit instead of forcing one. `long`: nobody waits for the message.
   */
  rests?: boolean | "long";
  /**
   * The message shows data, a position or an outcome that must not be taken back by a crash. All that has taken effect
   * is made durable before it leaves.
   */
  shows?: true;
};

/**
 * Meaning of a missing record: the transaction was never seen here (`unseen`), its time-ordered id is older than a
 * forgotten one (`expired`), or its id has no order and some such id was forgotten (`unsure`).
 */
export type Memory = "unseen" | "expired" | "unsure";

/** The status of a transaction of which a node has no record. */
export function statusWithout(memory: Memory): TransactionStatus {
  return memory === "unseen"
    ? { state: "unseen" }
    : { state: "expired", ...(memory === "expired" && { isKnown: true }) };
}

/** Whether to keep a state: not at all, for its duties, or as an outcome to ask for. */
export type Stage = "blank" | "open" | "finished";

export interface Role<State, Rec extends TransactionRecord> {
  blank(txn: TxnId, memory: Memory): State;
  stage(state: State): Stage;
  /** Changes the phase, as nothing else does. Live steps and replay share it. */
  apply(state: State, record: Rec): State;
  step(state: State, event: Event, env: Env): [State, Output];
  /** When this state needs its next alarm. Deadlines are state, so there are no timers to cancel. */
  deadline(state: State): Millis | undefined;
}

/** A broken assumption of a protocol. The node stops, and its supervisor takes over. */
export class Broken extends Error {
  override readonly name = "Broken";
  readonly code: string;
  constructor(code: string, message: string) {
    super(message);
    this.code = code;
  }
}

/** Checks an assumption, in production too: going on after a broken one could lose data. */
export function assert(condition: boolean, why: string): asserts condition {
  if (!condition) throw new Broken("assertion", why);
}
