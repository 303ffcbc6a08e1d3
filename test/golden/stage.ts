/** A stage for conversations: real nodes and loops on memory disks, with time and the network in the script's hands. */

import type { Claim, Envelope, Message } from "../../actors/message.js";
import { Node } from "../../actors/node.js";
import type { RoleName } from "../../actors/record.js";
import type { Address, Key, Millis, NodeId, ProtocolName, TxnId } from "../../actors/transaction.js";
import type { Roles } from "../../actors/transactions.js";
import { REGISTER, standing } from "../../actors/two-phase/variants/register.js";
import { Vouching } from "../../actors/vouching/vouching.js";
import type { Settings } from "../../actors/waits/timeouts.js";
import { answersTo, claimIn } from "../../cli/prove/deciding-store.js";
import { LATER, laterAbort } from "../../cli/prove/exploration/actor.js";
import type { CrashPlan, CrashPoint } from "../../runtime/api/cluster/crash-points.js";
import type { JournalLine } from "../../runtime/api/cluster/journal.js";
import { FaultPlan } from "../../runtime/nodes/instrumentation/fault-plan.js";
import { Journal } from "../../runtime/nodes/instrumentation/journal.js";
import { journalText, messageText } from "../../runtime/nodes/instrumentation/journal-text.js";
import { Loop, type LoopOptions } from "../../runtime/nodes/loop.js";
import { NodeContents } from "../../runtime/nodes/state/node-contents.js";
import { RETENTION } from "../../storage/changes.js";
import { MemoryContents, MemoryStorage } from "../../storage/memory.js";
import { MemoryDisk } from "../../storage/memory-disk.js";
import { StageClock } from "./clock.js";

/** `store`: a database decides, in place of the register of the cluster. `witnesses`: nodes vouch for each other after a restart. */
type Scene = { founders?: readonly NodeId[]; register?: boolean; store?: boolean; witnesses?: boolean };

/** One message on its way. */
export type Flight = { source: Address; target: Address; epoch: number; body: Message };

type Word = { node: NodeId; up: boolean; epoch: number };

type Actor = { loop: Loop; core: Node; clock: StageClock; faults: FaultPlan; storage: MemoryStorage };

const SETTINGS: Settings = { resendAfterMs: 500, inquireAfterMs: 500, retainedOutcomes: 1000 };

export class Stage {
  readonly nodes: readonly NodeId[];
  readonly coordinators: readonly NodeId[];
  readonly replicas: readonly NodeId[];
  readonly #settings: Settings;
  readonly #roles: Partial<Roles>;
  readonly #disks = new Map<NodeId, MemoryDisk>();
  readonly #snapshots = new Map<NodeId, MemoryDisk>();
  readonly #contents = new Map<NodeId, MemoryContents>();
  readonly #actors = new Map<NodeId, Actor>();
  #flights: Flight[] = [];
  /** The last incarnation of each node. */
  readonly #epochs = new Map<NodeId, number>();
  /** Nodes whose next death is not reported. */
  readonly #stealthy = new Set<NodeId>();
  #kept: Flight[] = [];
  #lines: string[] = [];
  /** What clients were told. */
  #answers: Message[] = [];
  #now: Millis = 0;
  readonly #exact: boolean;
  readonly #isStore: boolean;
  readonly #hasWitnesses: boolean;
  /** The decisions at the register. */
  readonly #entries: Map<TxnId, Claim> | undefined;
  readonly #founders: readonly NodeId[] | undefined;
  /** What a node has not been told yet of what went unnoticed, the oldest first. */
  readonly #untold = new Map<NodeId, Word[]>();

  /** `roles` are other rules than the shipped ones. */
  constructor(
    nodes: readonly NodeId[],
    protocol: ProtocolName,
    { founders, register = false, store = false, witnesses = false, ...settings }: Partial<Settings> & Scene = {},
    roles: Partial<Roles> = {},
  ) {
    this.#roles = roles;
    this.#exact = protocol === "3pc";
    this.nodes = nodes;
    this.coordinators = nodes.filter((node) => node.startsWith("c"));
    this.replicas = nodes.filter((node) => node.startsWith("n"));
    this.#founders = founders;
    this.#entries = register || store ? new Map() : undefined;
    this.#isStore = store;
    this.#hasWitnesses = witnesses;
    this.#settings = { ...SETTINGS, ...settings };
    for (const node of nodes) this.start(node);
    this.#lines = [];
  }

  /** What was heard since the last call. */
  takeLines(): string[] {
    return this.#lines.splice(0);
  }

  takeAnswers(): Message[] {
    return this.#answers.splice(0);
  }

  /**
   * Starts or restarts a node over its disk, and lets the others know, unless it goes unnoticed. An exact detector tells it
   * of the others in any case.
   */
  start(self: NodeId, unnoticed = false): void {
    const disk = this.#disks.get(self) ?? new MemoryDisk();
    this.#disks.set(self, disk);
    const storage = new MemoryStorage(disk, {
      ...RETENTION,
      changes: this.#settings.retainedChanges ?? RETENTION.changes,
    });
    this.#epochs.set(self, storage.epoch);
    const core = new Node({
      nodes: this.nodes,
      self,
      replicas: this.replicas,
      epoch: storage.epoch,
      reach: storage.reach,
      settings: this.#settings,
      founders: this.#founders,
      register: this.#isStore ? undefined : this.#entries && REGISTER,
      judge: this.#isStore ? REGISTER : "client",
      roles: this.#roles,
      backsOff: true,
    });
    for (const record of storage.replay()) core.replay(record);
    const clock = new StageClock(() => this.#now);
    const faults = new FaultPlan();
    const contents = this.replicas.includes(self) ? new NodeContents(this.contents(self), storage, core) : undefined;
    const loop = this.#loop(self, { core, storage, clock, faults, contents });
    this.#actors.set(self, { loop, core, clock, faults, storage });
    if (unnoticed) this.#startUnnoticed(self, loop);
    else this.#introduce(self, loop);
    loop.start();
    this.settle();
  }

  /** Ends a node at once, or arms it. With `flush`, what was not forced has become durable before; with `empty`, its disk is gone. */
  crash(node: NodeId, plan: CrashPlan, { unnoticed = false, flush = false, empty = false } = {}): void {
    const { at } = plan;
    if (at !== undefined) {
      this.actor(node).faults.arm({ ...plan, at: at as CrashPoint });
      if (unnoticed) this.#stealthy.add(node);
      return;
    }
    this.actor(node).loop.halt(flush);
    this.#die(node, unnoticed);
    if (empty) this.#disks.delete(node) && this.#contents.delete(node);
    this.settle();
  }

  epochOf(node: NodeId): number {
    return this.#epochs.get(node) ?? 0;
  }

  snapshot(node: NodeId): void {
    this.#snapshots.set(node, (this.#disks.get(node) as MemoryDisk).copy());
  }

  /** Puts the disk of a node that is down back to its snapshot. */
  restore(node: NodeId): void {
    this.#disks.set(node, this.#snapshots.get(node) as MemoryDisk);
  }

  /** The next commit of a node fails. `durable`: it is on disk all the same. */
  refuse(node: NodeId, durable: boolean): void {
    const disk = this.#disks.get(node);
    if (disk) disk.fault = { after: 0, leaves: durable ? "all" : "none" };
  }

  /** The contents at a node, which outlive it. */
  contents(node: NodeId): MemoryContents {
    const contents = this.#contents.get(node) ?? new MemoryContents();
    this.#contents.set(node, contents);
    return contents;
  }

  /** Writes or deletes a key at a node, outside of any transaction. */
  hold(node: NodeId, key: Key, isHeld = true): void {
    this.actor(node).storage.commit({ records: [], writes: [{ key, value: isHeld ? "1" : undefined, version: "t0" }] });
  }

  /** A later transaction has ended at the node, which then takes a turn without room for any outcome. */
  age(node: NodeId, role: RoleName): void {
    const { core, loop } = this.actor(node);
    const { retainedOutcomes } = this.#settings;
    core.replay(laterAbort(role));
    Object.assign(this.#settings, { retainedOutcomes: 0 });
    loop.turn();
    Object.assign(this.#settings, { retainedOutcomes });
    this.settle();
  }

  /** While it is short, the node's history of changes begins after the explored transactions. */
  history(node: NodeId, isShort: boolean): void {
    const { storage } = this.actor(node);
    const whole = MemoryStorage.prototype.changes.bind(storage);
    storage.changes = (query) => (isShort && query.since < LATER.position ? { begin: LATER.position } : whole(query));
  }

  /** The failure detector's word, for one node. An exact one says it of that life which is due; otherwise it lies. */
  hear(node: NodeId, peer: NodeId, up: boolean): void {
    const untold = this.#untold.get(node) ?? [];
    const next = untold.findIndex((word) => word.node === peer);
    const isTrue = untold[next]?.up === up;
    const [word] = isTrue ? untold.splice(next, 1) : [];
    const epoch = word?.epoch ?? this.#epochs.get(peer);
    this.actor(node).loop.peer(peer, up, this.#exact ? epoch : undefined);
    this.settle();
  }

  /** Time passes for one node, whose clock is its own, until its next alarm rings. */
  ring(node: NodeId): void {
    this.actor(node).clock.hurry();
    this.settle();
  }

  send(source: Address, target: Address, body: Message): void {
    this.#flights.push({ source, target, epoch: 1, body });
  }

  /** Messages under way that the test picks. */
  flights(wanted: (flight: Flight) => boolean): Flight[] {
    return this.#flights.filter(wanted);
  }

  lose(flight: Flight): void {
    this.#flights = this.#flights.filter((other) => other !== flight);
  }

  copy(flight: Flight): void {
    this.#flights.push({ ...flight });
  }

  /** Copies a message to arrive long after. */
  keep(flight: Flight): void {
    this.#kept.push({ ...flight });
  }

  /** Delivers what was kept. */
  late(): void {
    this.deliver(this.#kept.splice(0));
  }

  /** Hands over messages in the order they were sent, all before the receivers' next turn. */
  deliver(flights: readonly Flight[]): void {
    for (const flight of flights) {
      this.lose(flight);
      const { source, target, epoch, body } = flight;
      const envelope: Envelope = { source, target, epoch, seq: 0, bodies: [body] };
      const actor = this.#actors.get(target);
      if (actor) actor.loop.receive(envelope);
      else if (target === REGISTER) this.#register(source, body);
      else if (!this.nodes.includes(target)) this.#tell(target, body);
    }
    this.settle();
  }

  /** Delivers all messages until no node sends any more, and no conclusion is left to become durable. */
  run(): void {
    for (let rounds = 0; this.#flights.length > 0 || this.conclude(); rounds += 1) {
      if (rounds > 1000) throw new Error("the conversation does not end");
      this.deliver([...this.#flights]);
    }
  }

  /** Like `run`, but also releases the messages that rest on unforced records. */
  flushAll(): void {
    do {
      this.run();
      for (const { loop } of this.#actors.values()) loop.flush();
    } while (this.#flights.length > 0);
  }

  /** Makes durable what has taken effect, as every node does a little later. True if there was any. */
  conclude(): boolean {
    const owing = [...this.#actors.values()].filter(({ storage }) => storage.owes);
    for (const { loop } of owing) loop.flush();
    return owing.length > 0;
  }

  wait(ms: Millis): void {
    this.#now += ms;
    for (const { clock } of this.#actors.values()) clock.ring();
    this.settle();
  }

  /** Lets every node take the turns that it has asked for. */
  settle(): void {
    for (let busy = true; busy;) {
      busy = false;
      for (const { clock } of [...this.#actors.values()]) busy = clock.work() || busy;
    }
  }

  actor(node: NodeId): Actor {
    const actor = this.#actors.get(node);
    if (!actor) throw new Error(`${node} is down`);
    return actor;
  }

  isUp(node: NodeId): boolean {
    return this.#actors.has(node);
  }

  #loop(self: NodeId, parts: Pick<LoopOptions, "core" | "storage" | "clock" | "faults" | "contents">): Loop {
    const journal = new Journal();
    journal.listen((line) => line.isInterrupted || this.#hear(line));
    const transport = { send: (envelope: Envelope) => this.#post(envelope), close: () => undefined };
    const ends = (how: string) => {
      this.#lines.push(`${self} ${how}`);
      this.#die(self, this.#stealthy.delete(self));
    };
    const own = { self, epoch: parts.storage.epoch, coordinators: this.coordinators, settings: this.#settings };
    return new Loop({
      ...parts,
      ...(this.#hasWitnesses && { vouching: new Vouching(own, parts.core) }),
      self,
      nodes: this.nodes,
      journal,
      exact: this.#exact,
      transport,
      crash: (moment) => ends(`dies ${moment}`),
      fail: (error) => ends(`is broken: ${(error as Error).message}`),
    });
  }

  /** Turns in which nothing happens are not worth a line. */
  #hear(line: JournalLine): void {
    const eventful = line.records.length + line.messages.length > 0;
    if (eventful || line.inputs.some((event) => event.kind === "message")) this.#lines.push(journalText(line));
  }

  #tell(client: Address, body: Message): void {
    this.#lines.push(`${client} < ${messageText(body)}`);
    this.#answers.push(body);
  }

  /** The register takes messages one by one, and forgets nothing else than what it may. */
  #register(source: Address, body: Message): void {
    if (body.kind === "ack" && !this.#isStore) this.#entries?.delete(body.txn);
    const heard = `${REGISTER} < ${messageText(body)} [${source}]`;
    const claim = claimIn(source, body);
    if (!claim) {
      this.#lines.push(heard);
      return;
    }
    const first = this.#entries?.get(claim.txn);
    if (!first) this.#entries?.set(claim.txn, claim);
    const answers = this.#isStore
      ? answersTo(claim, first, source, this.replicas)
      : [{ target: source, body: standing(first, claim) }];
    const told = answers.map(({ target, body: answer }) => `${messageText(answer)} [${target}]`);
    this.#lines.push(`${heard} | > ${told.join(", ")}`);
    for (const answer of answers) this.#flights.push({ source: REGISTER, epoch: 1, ...answer });
  }

  #post({ source, target, epoch, bodies }: Envelope): void {
    for (const body of bodies) this.#flights.push({ source, target, epoch, body });
  }

  #introduce(self: NodeId, loop: Loop): void {
    for (const [other, { loop: its, storage }] of this.#actors) {
      its.peer(self, true, this.#epochs.get(self), "local");
      if (other !== self) loop.peer(other, true, storage.epoch, "local");
    }
  }

  #startUnnoticed(self: NodeId, loop: Loop): void {
    this.#untold.delete(self);
    this.#leaveUntold(self, true);
    if (!this.#exact) return;
    for (const other of this.nodes) {
      if (other !== self) loop.peer(other, this.isUp(other), this.#epochs.get(other));
    }
  }

  #leaveUntold(node: NodeId, up: boolean): void {
    const word = { node, up, epoch: this.#epochs.get(node) ?? 0 };
    for (const other of this.#actors.keys()) {
      if (other !== node) this.#untold.set(other, [...(this.#untold.get(other) ?? []), word]);
    }
  }

  #die(node: NodeId, unnoticed = false): void {
    this.#actors.delete(node);
    this.contents(node).lose(() => false);
    if (unnoticed) return this.#leaveUntold(node, false);
    const epoch = this.#epochs.get(node);
    for (const { loop } of this.#actors.values()) loop.peer(node, false, epoch);
  }
}
