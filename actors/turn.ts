/** One turn of a node: what its steps can see, and the output that they gather. */

import type { Constraints } from "./data/constraints.js";
import type { Expiries } from "./data/expiry.js";
import type { Digest } from "./data/file.js";
import { compareKeys, isWithin } from "./data/key-order.js";
import { ALWAYS, type Validator, type Verdict } from "./data/validator.js";
import { costAtMost } from "./disk-space.js";
import type { LockTable } from "./locks.js";
import type { Enroll } from "./message.js";
import type { Env, Outgoing, Output, TurnOutput, World } from "./protocol.js";
import type { Counts } from "./reads/counts.js";
import type { Positions } from "./reads/positions.js";
import type { Append } from "./record.js";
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
  TxnId,
} from "./transaction.js";
import { storedBy } from "./transaction.js";
import type { Settings } from "./waits/timeouts.js";

/** A node, as its turns see it: `Env` explains the fields. */
export type Actor = Pick<Env, "self" | "nodes" | "replicas" | "epoch" | "settings"> &
  Partial<Pick<Env, "register" | "judge" | "wasAlone" | "floor" | "dropsExpiries">> & {
    /** BACK1 to BACK3. It is off for the model checker, where no time passes. */
    backsOff?: boolean | undefined;
  };

/** How many changes to look at together. */
const CHANGES = { limit: 1000, bytes: 4 * 1024 * 1024 };

/** The last reports of the failure detector. */
export type Peers = ReadonlyMap<NodeId, PeerState>;
export type PeerState = { up: boolean; epoch: number };

/** Later steps see the writes of earlier ones. */
export class Turn implements Env {
  readonly output: TurnOutput & { records: Append[]; writes: Effect[]; messages: Outgoing[] } = {
    records: [],
    writes: [],
    messages: [],
    isForced: false,
  };
  readonly self: NodeId;
  readonly epoch: number;
  nodes: readonly NodeId[];
  replicas: readonly NodeId[];
  wasAlone: boolean | undefined;
  readonly dropsExpiries: boolean | undefined;
  floor: Position | undefined;
  isUpSet = false;
  view: TxnId | undefined;
  servedView: number | undefined;
  readonly settings: Settings;
  readonly register: Address | undefined;
  readonly judge: Address | undefined;
  readonly now: Millis;
  readonly date: Millis;
  readonly lean: boolean;
  readonly constraints: Constraints;
  readonly expiries: Expiries;
  readonly frontier: Position;
  ruling: Validator | Verdict = ALWAYS;
  counts: Pick<Counts, "beforeWrite"> | undefined;
  readonly #world: World;
  readonly #peers: Peers;
  readonly #locks: LockTable;
  readonly #positions: Positions;
  #room: number | undefined;
  #spare: number | undefined;
  /** Counts all promises of the turn: they become one row of the log, whose pages have to lie side by side. */
  #promised = 0;
  readonly #written = new Map<Key, Stored | undefined>();

  constructor(
    options: Actor,
    world: World,
    peers: Peers,
    transactions: { locks: LockTable; positions: Positions },
    constraints: Constraints,
    expiries: Expiries,
  ) {
    this.self = options.self;
    this.epoch = options.epoch;
    this.nodes = options.nodes;
    this.replicas = options.replicas;
    this.wasAlone = options.wasAlone;
    this.dropsExpiries = options.dropsExpiries;
    this.floor = options.floor;
    this.settings = patientWith(options.settings, world.lagMs);
    this.register = options.register;
    this.judge = options.judge;
    this.now = world.now;
    this.date = world.now + (world.stepMs ?? 0);
    this.lean = world.lean === true;
    this.#world = world;
    this.#peers = peers;
    this.#locks = transactions.locks;
    this.#positions = transactions.positions;
    this.frontier = transactions.positions.frontier;
    this.constraints = constraints;
    this.expiries = expiries;
  }

  /** Changes the nodes of the cluster for the rest of the turn. */
  enroll({ nodes, replicas, wasAlone, floor }: Enroll): void {
    this.nodes = nodes;
    this.replicas = replicas;
    this.wasAlone ||= wasAlone;
    this.floor = floor ?? this.floor;
    const { clock } = this.#positions;
    // VOUCH1. A higher clock would hide lost commits at the next start.
    if (this.#world.isHeld) return;
    this.#positions.raise(floor ?? 0);
    // The clock has to become durable, although there may be nothing else to write.
    this.output.isForced ||= this.#positions.clock > clock;
  }

  get readFrontier(): Position {
    return this.#positions.frontier;
  }

  read(key: Key): Stored | undefined {
    return this.#written.has(key) ? this.#written.get(key) : this.#world.read(key);
  }

  scan(range: KeyRange, limit: number, reverse = false): Entry[] {
    const written = [...this.#written.keys()].filter((key) => isWithin(key, range));
    const committed = this.#world.scan(range, limit + written.length, reverse);
    if (written.length === 0) return committed;
    const entries = committed.filter(({ key }) => !this.#written.has(key));
    for (const key of written) {
      const stored = this.#written.get(key);
      if (stored) entries.push({ key, stored });
    }
    const sign = reverse ? -1 : 1;
    return entries.sort((left, right) => sign * compareKeys(left.key, right.key)).slice(0, limit);
  }

  hasExpiries(): boolean {
    return this.expiries.isUsed(this);
  }

  /** Changes that were committed before this turn. */
  changes(query: ChangeQuery): ChangesFound {
    return this.#world.changes(query);
  }

  writtenSince(position: Position, range: KeyRange): Key[] | undefined {
    const keys = new Set(this.#written.keys());
    for (let since = position; ;) {
      const found = this.#world.changes({ since, upTo: Number.MAX_SAFE_INTEGER, ...CHANGES });
      if ("begin" in found) return undefined;
      for (const { writes } of found.changes) for (const { key } of writes) keys.add(key);
      const last = found.changes.at(-1);
      if (!last) return [...keys].filter((key) => isWithin(key, range));
      since = last.position;
    }
  }

  misfit(schema: string, value: string, stored?: () => unknown): string | undefined {
    return this.#world.misfit(schema, value, stored);
  }

  holds(content: Digest): boolean {
    return this.#world.holds(content);
  }

  /** Looks at the disk only when a promise needs it. */
  room(): number {
    this.#room ??= this.#world.room();
    return this.#room - this.#promised;
  }

  /** Looks at the disk only when there is not enough room. */
  spare(): number {
    this.#spare ??= this.#world.spare();
    return this.#spare - this.#promised;
  }

  isUp(node: NodeId): boolean {
    return this.#peers.get(node)?.up === true;
  }

  epochOf(node: NodeId): number {
    return this.#peers.get(node)?.epoch ?? 0;
  }

  hasFailed({ node, epoch }: Incarnation): boolean {
    const peer = this.#peers.get(node);
    return peer !== undefined && (peer.epoch > epoch || (peer.epoch === epoch && !peer.up));
  }

  /** POS9. A crash may have kept the raise from this replica, although the coordinator has the floor. An up-set counts no votes. */
  propose(count?: number): Position {
    if (this.floor !== undefined && this.view === undefined) this.#positions.raise(this.floor);
    return this.#positions.propose(count);
  }

  interrupt(): void {
    this.#positions.interrupt();
    this.expiries.reset();
  }

  resume(position: Position): void {
    this.#positions.resume(position);
  }

  conflict(footprint: Footprint) {
    return this.#locks.conflict(footprint);
  }

  meetsExpiry(footprint: () => Footprint): boolean {
    return this.#locks.meetsExpiry(footprint);
  }

  send(messages: Output["messages"]): void {
    for (const message of messages) this.output.messages.push(message);
  }

  add({ records, writes, messages, isLazy }: Output): void {
    if (!isLazy && (writes.length > 0 || records.some(({ forced }) => forced))) this.output.isForced = true;
    for (const append of records) {
      this.output.records.push(append);
      if (append.record.kind === "prepared") this.#promised += costAtMost(append.record.writes);
    }
    for (const write of writes) this.#write(write);
    this.send(messages);
  }

  #write(write: Effect): void {
    this.output.writes.push(write);
    const stored = storedBy(write);
    this.counts?.beforeWrite(write.key, stored, this);
    this.#written.set(write.key, stored);
    this.expiries.wrote(write);
    this.constraints.wrote(write, this);
  }
}

/** Extends time-outs by the lag of slow disks, so that a slow node can answer before it is asked again. */
function patientWith(settings: Settings, lagMs: Millis = 0): Settings {
  if (lagMs === 0) return settings;
  const { resendAfterMs, inquireAfterMs } = settings;
  return { ...settings, resendAfterMs: resendAfterMs + lagMs, inquireAfterMs: inquireAfterMs + lagMs };
}
