/** Simulates a node: the shipped core and loop on a disk in memory, with crashes, pauses and wrong clocks. */

import { type Members, orderOf } from "../../../actors/changes/steps.js";
import type { InDoubt } from "../../../actors/in-doubt/doubt.js";
import type { Envelope, Order } from "../../../actors/message.js";
import { Node } from "../../../actors/node.js";
import { Broken, type Output } from "../../../actors/protocol.js";
import type { LogRecord } from "../../../actors/record.js";
import type { Address, Millis, NodeId } from "../../../actors/transaction.js";
import { Vouching } from "../../../actors/vouching/vouching.js";
import type { Settings } from "../../../actors/waits/timeouts.js";
import type { JournalLine } from "../../../runtime/api/cluster/journal.js";
import type { Strike } from "../../../runtime/nodes/instrumentation/fault-plan.js";
import { Journal } from "../../../runtime/nodes/instrumentation/journal.js";
import { Loop } from "../../../runtime/nodes/loop.js";
import { NodeContents } from "../../../runtime/nodes/state/node-contents.js";
import { messageOf } from "../../../runtime/support/thrown-values.js";
import { RETENTION } from "../../../storage/changes.js";
import { MemoryContents, MemoryStorage } from "../../../storage/memory.js";
import { MemoryDisk } from "../../../storage/memory-disk.js";
import type { Batch } from "../../../storage/storage.js";
import type { Agenda } from "./agenda.js";
import { SimulatedClock } from "./clock.js";

/** The surroundings of a node: the network, the clock, and all that observes it. */
export type Surroundings = {
  agenda: Agenda;
  isUpSet: boolean;
  floor(): number;
  register: Address | undefined;
  judge: Address | undefined;
  settings: Settings;
  /** See `LoopOptions`. */
  exact: boolean;
  /** How long a node needs to get to a turn, unless it is slowed down. */
  turnMs: Millis;
  send(envelope: Envelope): void;
  /** Records that are durable: committed now, or found at a start. */
  durable(node: NodeId, batch: Batch, storage: MemoryStorage): void;
  line(line: JournalLine): void;
  /** The node is gone. `error` is given unless it was meant to die. */
  died(node: NodeId, how: string, error?: unknown): void;
};

const EVERYTHING = 1_000_000;
const NOTHING: Omit<Batch, "reach"> = { records: [], writes: [] };

type Life = { core: Node; vouching: Vouching; loop: Loop; storage: MemoryStorage; clock: SimulatedClock };

/**
 * The time of the day is set by up to 100 s, many times as long as a run, where the clock for deadlines goes wrong by two. More
 * would lead to instants before zero.
 */
const STEP_FACTOR = 50;

export class Actor {
  readonly self: NodeId;
  /** The members that it starts with. */
  members: Members;
  disk = new MemoryDisk();
  contents = new MemoryContents();
  /** How long this node needs to get to a turn now. */
  turnMs: Millis;
  /** Its last incarnation. */
  epoch = 0;
  /** How far its clock is ahead. */
  skewMs: Millis = 0;
  wasClockSet = false;
  /** How far the time of the day has gone from that clock. */
  #stepMs: Millis = 0;
  /** Decides on a crash in the present turn. */
  strike: ((output: Output) => Strike | undefined) | undefined;
  readonly #around: Surroundings;
  #life: Life | undefined;
  #paused = false;
  /** The last commit that failed. */
  #attempted: Omit<Batch, "reach"> = NOTHING;
  #backlog: (() => void)[] = [];

  constructor(self: NodeId, members: Members, around: Surroundings) {
    this.self = self;
    this.members = members;
    this.#around = around;
    this.turnMs = around.turnMs;
  }

  get isUp(): boolean {
    return this.#life !== undefined;
  }

  get isPaused(): boolean {
    return this.#paused;
  }

  get core(): Node | undefined {
    return this.#life?.core;
  }

  /** The witnesses that it waits for. */
  get awaited(): readonly NodeId[] {
    return this.#life?.vouching.awaited ?? [];
  }

  get storage(): MemoryStorage | undefined {
    return this.#life?.storage;
  }

  /** Opens the disk, replays, and takes part from now on. Throws what the storage or the core throws. */
  start(): void {
    const { isUpSet, register, judge, settings, durable } = this.#around;
    const { coordinators } = this.members;
    const { kind: _, ...members } = { ...orderOf(this.members), floor: this.#around.floor() };
    const founders = isUpSet ? members.replicas : undefined;
    const storage = new ObservedStorage(this.disk, settings.retainedChanges ?? RETENTION.changes, {
      done: (batch) => durable(this.self, batch, storage),
      failed: (batch) => {
        this.#attempted = batch;
      },
    });
    const { epoch, reach } = storage;
    const options = { founders, register, judge, epoch, reach, settings, backsOff: true };
    const core = new Node({ self: this.self, ...members, ...options });
    const records: LogRecord[] = [...storage.replay()];
    const writes = storage.scan({}, EVERYTHING).map(({ key, stored }) => ({ key, ...stored }));
    durable(this.self, this.#unconfirmed(records), storage);
    durable(this.self, { records, writes }, storage);
    for (const record of records) core.replay(record);
    this.epoch = storage.epoch;
    this.#run(core, storage, new Vouching({ self: this.self, epoch, coordinators, settings }, core));
  }

  #run(core: Node, storage: MemoryStorage, vouching: Vouching): void {
    const { send, agenda } = this.#around;
    const { nodes } = core.members;
    const journal = new Journal();
    journal.listen(this.#around.line);
    const clock = new SimulatedClock(
      agenda,
      () => this.skewMs,
      () => this.turnMs,
    );
    const isAlive = () => this.#life?.core === core;
    const stepMs = () => this.#stepMs;
    const loop = new Loop({
      self: this.self,
      nodes,
      core,
      vouching,
      storage,
      journal,
      exact: this.#around.exact,
      transport: { send, close: () => undefined },
      clock: {
        now: () => clock.now(),
        get stepMs() {
          return stepMs();
        },
        soon: (work) => clock.soon(() => isAlive() && this.#perform(work)),
        alarm: (at, work) => clock.alarm(at, () => isAlive() && this.#perform(work)),
      },
      contents: this.#nodeContents(storage, core),
      faults: { strike: (output) => this.strike?.(output) },
      crash: (moment) => this.die(`dies ${moment}`),
      fail: (error) => this.#fail(error),
    });
    this.#life = { core, vouching, loop, storage, clock };
    loop.start();
  }

  receive(envelope: Envelope): void {
    this.#perform(() => this.#life?.loop.receive(envelope));
  }

  /** A failure detector that can be wrong is that of several machines. */
  peer(node: NodeId, up: boolean, epoch?: number): void {
    this.#perform(() => this.#life?.loop.peer(node, up, epoch, this.#around.exact ? "local" : "remote"));
  }

  /** Whether it has all data, and its witnesses have vouched for it. */
  get serves(): boolean {
    return this.core?.serves === true && this.awaited.length === 0;
  }

  /** Takes in what has arrived, as a node does before it answers a call of its supervisor. */
  catchUp(): void {
    this.#life?.loop.turn();
    if (this.storage?.owes) this.#life?.loop.flush();
  }

  settle(): InDoubt[] {
    this.#life?.loop.flush();
    return this.core?.inDoubt() ?? [];
  }

  restsWithout(node: NodeId): boolean {
    return !(this.awaited.length > 0 && this.core?.serves) && this.core?.restsWithout(node) === true;
  }

  obey(order: Order): true {
    this.#life?.loop.receive({ source: "operator", target: this.self, epoch: 1, seq: 0, bodies: [order] });
    this.catchUp();
    return true;
  }

  /** Gives a node that is down other storage. */
  mount(disk: MemoryDisk, contents: MemoryContents = this.contents): void {
    disk.fault = undefined;
    Object.assign(this, { disk, contents });
  }

  /** Gone at once, between two turns. */
  die(how: string, error?: unknown): void {
    if (!this.#life) return;
    this.#life.loop.halt(false);
    this.#life = undefined;
    this.#backlog = [];
    this.#paused = false;
    this.strike = undefined;
    this.#around.died(this.self, how, error);
  }

  /** As quick as it was at first. */
  hasten(): void {
    this.turnMs = this.#around.turnMs;
  }

  /** Takes no turn until it is resumed; what arrives waits. */
  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    for (const work of this.#backlog.splice(0)) this.#perform(work);
  }

  stepClock(byMs: Millis): void {
    this.wasClockSet = true;
    this.skewMs += byMs;
    this.#stepMs += byMs * STEP_FACTOR;
    this.resetAlarm();
  }

  /** To be called after the node's clock has jumped. */
  resetAlarm(): void {
    this.#life?.clock.stepped();
  }

  /** Nodes with data also hold contents. */
  #nodeContents(storage: MemoryStorage, core: Node): NodeContents | undefined {
    const isReplica = this.members.replicas.includes(this.self);
    return isReplica ? new NodeContents(this.contents, storage, core) : undefined;
  }

  /**
   * The last commit, if it failed and is on disk all the same. Only as a whole does it say what it did: of its records
   * some may be superseded or forgotten there, and what it deleted has no row.
   */
  #unconfirmed(found: readonly LogRecord[]): Omit<Batch, "reach"> {
    const attempted = this.#attempted;
    this.#attempted = NOTHING;
    const known = new Set(found.map((record) => JSON.stringify(record)));
    return attempted.records.some((record) => known.has(JSON.stringify(record))) ? attempted : NOTHING;
  }

  #perform(work: () => void): void {
    if (this.#paused) this.#backlog.push(work);
    else work();
  }

  /** A disk that refuses was meant to. Any other failure is a finding. */
  #fail(error: unknown): void {
    const isMeant = error instanceof Broken && error.code === "storage-failed";
    if (isMeant) this.die("dies of its disk");
    else this.die(`is broken: ${messageOf(error)}`, error);
  }
}

class ObservedStorage extends MemoryStorage {
  /** What has taken effect and is not durable. */
  #taken: Batch = NOTHING;
  readonly #on: { done(batch: Batch): void; failed(batch: Batch): void };

  constructor(disk: MemoryDisk, changes: number, on: { done(batch: Batch): void; failed(batch: Batch): void }) {
    super(disk, { ...RETENTION, changes });
    this.#on = on;
  }

  override take(batch: Omit<Batch, "reach">): void {
    super.take(batch);
    this.#taken = this.#with(batch);
  }

  override commit(batch: Batch): void {
    const all = this.#with(batch);
    try {
      super.commit(batch);
    } catch (error) {
      this.#on.failed(all);
      throw error;
    }
    this.#taken = NOTHING;
    this.#on.done(all);
  }

  #with({ records, writes }: Batch): Batch {
    return { records: [...this.#taken.records, ...records], writes: [...this.#taken.writes, ...writes] };
  }
}
