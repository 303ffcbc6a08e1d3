/** Runs one node of an explored cluster as plain data: a turn steps the shipped core, commits once, and only then sends. */

import { compareKeys, isWithin } from "../../../actors/data/key-order.js";
import type { Message } from "../../../actors/message.js";
import { Node, type NodeSnapshot } from "../../../actors/node.js";
import type { Event, Outgoing, Output, TurnOutput, World } from "../../../actors/protocol.js";
import type { LogRecord, RoleName } from "../../../actors/record.js";
import type { Address, Entry, Key, KeyRange, NodeId, Stored, TxnId, Write } from "../../../actors/transaction.js";
import type { Roles } from "../../../actors/transactions.js";
import type { Settings } from "../../../actors/waits/timeouts.js";
import { misfit } from "../../../runtime/validation/json-schema.js";

export type Cell = Stored & { key: Key };

/** The state that survives a crash. The log is never compacted, so it holds every decision that ever was durable. */
export type Disk = {
  epoch: number;
  log: readonly LogRecord[];
  data: readonly Cell[];
  /** Whether later transactions have begun to push outcomes out. */
  isAged?: true;
};

export type Actor = { node: NodeId; disk: Disk; running: Running | undefined };

/** The state that a crash takes away. */
type Running = {
  core: NodeSnapshot;
  /** Records that are not durable, since no turn had to be. */
  lazy: readonly LogRecord[];
  /** Writes that have taken effect with them. */
  taken: readonly Write[];
  /** Messages that rest on one of those. */
  resting: readonly Outgoing[];
};

/**
 * A message on its way. Where the failure detector is exact it says which incarnation sent it. Otherwise it does not: the
 * core must be safe without the mailbox's filter.
 */
export type Letter = {
  kind: "letter";
  source: Address;
  target: Address;
  body: Message;
  epoch?: number;
  /** What other transactions have done to the receiver when this letter arrives. */
  meets?: "conflict" | "short history";
};

/** A report of the failure detector about a node. */
export type DetectorReport = { node: NodeId; up: boolean; epoch?: number };

/** An event at a running node. A `flush` stands for the commit of any other work of the node. */
export type Happening =
  | Letter
  | (DetectorReport & { kind: "word"; target: NodeId })
  /** Reports of the failure detector about all others when it starts, with the alarm that is due by then. */
  | { kind: "news"; target: NodeId; words: readonly DetectorReport[] }
  | { kind: "alarm"; target: NodeId }
  /** So many later transactions have ended that the retention of this role has passed. */
  | { kind: "forget"; target: NodeId; role: RoleName }
  | { kind: "flush"; target: NodeId };

/** A turn, and the actor after it. `output` is what the core wanted, `sent` is what left, and `violation` is a rule that it breaks. */
export type Turn = { actor: Actor; inputs: Event[]; output: Output; sent: readonly Outgoing[]; violation?: string };

export type Play = {
  nodes: readonly NodeId[];
  replicas: readonly NodeId[];
  roles?: Partial<Roles> | undefined;
  /** The address of the register, if there is one. */
  register?: Address | undefined;
  /** STORE1. Whether that is a store, and the programs that have it. */
  decides?: boolean | undefined;
  /** Whether the failure detector is exact, as three-phase commit needs it. */
  exact?: boolean;
  /** Whether states differ by positions and reasons. See `canonicalText`. */
  isPrecise?: boolean;
};

/** A participant that has this key votes no. */
export const VETO = "veto";
export const CELL: Cell = { key: VETO, value: "1", version: "t0" };
/** The newest of the later transactions. Its id and its position are above those of the explored ones. */
export const LATER = { txn: "Z".padStart(26, "0"), position: 100 };

/** A node that owes its disk nothing. */
const DURABLE = { lazy: [], taken: [], resting: [] };
/** Time stands still: a deadline once set is always due, and an alarm may ring at any moment. */
const SETTINGS: Settings = { resendAfterMs: 0, inquireAfterMs: 0, retainedOutcomes: Number.POSITIVE_INFINITY };
const NOW = 0;
const YEAR_MS = 365 * 86_400_000;
const ALARM: Event = { kind: "alarm" };

/** Starts a node over its disk, in a new incarnation. */
export function start(node: NodeId, disk: Disk, play: Play): Actor {
  const reopened = { ...disk, epoch: disk.epoch + 1 };
  const core = newNode(node, reopened, play);
  for (const record of disk.log) core.replay(record);
  return { node, disk: reopened, running: { core: core.snapshot(), ...DURABLE } };
}

/** Crashes a node. What was not forced is lost, unless another commit had taken it along (`kept`). */
export function crash({ node, disk, running }: Actor, kept: boolean): Actor {
  return { node, disk: kept && running ? append(disk, running.lazy, running.taken) : disk, running: undefined };
}

/** Lets it happen. Throws what the core throws when one of its assumptions is broken. */
export function takeTurn(actor: Actor, running: Running, happening: Happening, play: Play): Turn {
  if (happening.kind === "flush") return flush(actor, running);
  if (happening.kind === "forget") return forget(actor, running, happening, play);
  const { node, disk } = actor;
  const restored = (): Node => {
    const copy = newNode(node, disk, play);
    copy.restore(running.core);
    return copy;
  };
  const core = restored();
  const inputs = eventsOf(happening, core.deadline() !== undefined);
  const world = worldOf(disk, running, happening.kind === "letter" ? happening.meets : undefined);
  const output = core.turn(inputs, world);
  const turn = { inputs, output, ...persist(actor, { ...running, core: core.snapshot() }, output) };
  const mayWait = happening.kind === "alarm" || output.records.some(({ record }) => record.kind === "prepared");
  const txn = mayWait && core.inDoubt().length > 0 ? decidedByTime(restored(), inputs, world) : undefined;
  return txn === undefined
    ? turn
    : { ...turn, violation: `${node} would decide ${txn} only because a year has passed` };
}

/**
 * CT4, 3PC7. Takes the turn on a copy of the node, and returns a transaction that an alarm in a year decides although an alarm at
 * once does not. The copy is dropped, so this adds no state. Its clock does not begin at 0, which a node takes for "no deadline".
 */
function decidedByTime(copy: Node, inputs: readonly Event[], world: World): TxnId | undefined {
  copy.turn([...inputs, ALARM], { ...world, now: NOW + 1 });
  const open = copy.inDoubt().map(({ txn }) => txn);
  const { records } = copy.turn([ALARM], { ...world, now: YEAR_MS });
  return open.find((txn) => records.some(({ record }) => "outcome" in record && record.txn === txn));
}

/** Runs the shipped retention without room for any outcome, after a later transaction has aborted. */
function forget(actor: Actor, running: Running, happening: Extract<Happening, { kind: "forget" }>, play: Play): Turn {
  const { role } = happening;
  const disk: Disk = { ...actor.disk, isAged: true };
  const core = newNode(actor.node, disk, play, { ...SETTINGS, retainedOutcomes: 0 });
  core.restore(running.core);
  core.replay(laterAbort(role));
  const all = core.turn([], worldOf(disk, running));
  const output = { ...all, messages: all.messages.filter(({ body }) => "role" in body && body.role === role) };
  // The rest of the retention's state only limits how often it asks.
  const { retention: _, ...snapshot } = core.snapshot();
  return { inputs: [], output, ...persist({ ...actor, disk }, { ...running, core: snapshot }, output) };
}

export function laterAbort(role: RoleName): LogRecord {
  const end = { txn: LATER.txn, attempt: 1, outcome: "aborted" } as const;
  if (role === "participant") return { kind: "concluded", ...end };
  return { kind: "decided", ...end, participants: [], fingerprint: 0, at: NOW };
}

function worldOf(disk: Disk, { taken, lazy }: Running, meets?: Letter["meets"]): World {
  const seen = append({ ...disk, data: meets === "conflict" ? [...disk.data, CELL] : disk.data }, lazy, taken);
  const read = (key: Key) => seen.data.find((cell) => cell.key === key);
  const scan = (range: KeyRange, limit: number, reverse = false) => cellsIn(seen, range, limit, reverse);
  const changes: World["changes"] = ({ since }) => {
    if (meets === "short history" && since < LATER.position) return { begin: LATER.position };
    const commits = seen.log.flatMap((record) => (record.kind === "concluded" ? [record] : []));
    const all = commits.map(({ txn, position = 0 }) => ({ txn, position, writes: [] }));
    return { changes: all.filter(({ position }) => position > since), upTo: LATER.position };
  };
  const room = () => Number.POSITIVE_INFINITY;
  return { now: NOW, read, scan, changes, room, spare: room, misfit, holds: () => false };
}

function cellsIn({ data }: Disk, range: KeyRange, limit: number, reverse: boolean): Entry[] {
  const sign = reverse ? -1 : 1;
  const found = data.filter(({ key }) => isWithin(key, range));
  const sorted = found.sort((left, right) => sign * compareKeys(left.key, right.key));
  return sorted.slice(0, limit).map(({ key, value, version }) => ({ key, stored: { value, version } }));
}

/** The order of the shipped loop: records and data become durable, and only then messages leave. */
function persist({ node, disk }: Actor, before: Running, output: TurnOutput): Pick<Turn, "actor" | "sent"> {
  const { records, writes, messages, isForced } = output;
  const lazy = [...before.lazy, ...records.map(({ record }) => record)];
  const taken = [...before.taken, ...writes];
  if (isForced || (taken.length > 0 && messages.some(({ shows }) => shows))) {
    const running = { ...before, ...DURABLE };
    return { actor: { node, disk: append(disk, lazy, taken), running }, sent: [...before.resting, ...messages] };
  }
  const rests = (message: Outgoing) => message.rests !== undefined && message.rests !== false && lazy.length > 0;
  const running = { ...before, lazy, taken, resting: [...before.resting, ...messages.filter(rests)] };
  return { actor: { node, disk, running }, sent: messages.filter((message) => !rests(message)) };
}

function flush(actor: Actor, running: Running): Turn {
  if (running.resting.length + running.taken.length === 0) return quiet(actor);
  const flushed = { ...running, ...DURABLE };
  const disk = append(actor.disk, running.lazy, running.taken);
  return { ...quiet(actor), actor: { ...actor, disk, running: flushed }, sent: running.resting };
}

function quiet(actor: Actor): Turn {
  return { actor, inputs: [], output: { records: [], writes: [], messages: [] }, sent: [] };
}

function newNode(self: NodeId, { epoch }: Disk, play: Play, settings = SETTINGS): Node {
  const { nodes, replicas, roles, register, decides } = play;
  const keeper = decides ? { judge: register } : { register };
  return new Node({ self, nodes, replicas, epoch, ...keeper, settings, ...(roles && { roles }) });
}

function eventsOf(happening: Exclude<Happening, { kind: "flush" | "forget" }>, isDue: boolean): Event[] {
  switch (happening.kind) {
    case "letter":
      return [{ kind: "message", source: happening.source, body: happening.body }];
    case "word":
      return [peer(happening)];
    case "news":
      return [...happening.words.map(peer), ...(isDue ? [{ kind: "alarm" } as const] : [])];
    case "alarm":
      return [{ kind: "alarm" }];
  }
}

function peer({ node, up, epoch = 0 }: DetectorReport): Event {
  return { kind: "peer", node, up, epoch };
}

function append(disk: Disk, records: readonly LogRecord[], writes: readonly Write[]): Disk {
  const kept = disk.data.filter(({ key }) => !writes.some((write) => write.key === key));
  const last = writes.filter(({ key }, index) => !writes.slice(index + 1).some((later) => later.key === key));
  const put = last.flatMap(({ key, value, version }) => (value === undefined ? [] : [{ key, value, version }]));
  return { ...disk, log: [...disk.log, ...records], data: [...kept, ...put] };
}
