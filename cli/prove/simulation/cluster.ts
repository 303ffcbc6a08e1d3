/** Simulates a cluster in one thread: nodes, network, failure detector and supervisor in one simulated time. */

import type { Members } from "../../../actors/changes/steps.js";
import type { Envelope } from "../../../actors/message.js";
import { beginningAt, isTimeOrdered } from "../../../actors/outcomes/forgotten-ids.js";
import { Broken } from "../../../actors/protocol.js";
import type { Address, Millis, NodeId, TxnId } from "../../../actors/transaction.js";
import { REMEMBERED_LEAST } from "../../../actors/two-phase/variants/by-votes.js";
import { REGISTER } from "../../../actors/two-phase/variants/register.js";
import type { Settings } from "../../../actors/waits/timeouts.js";
import type { JournalLine } from "../../../runtime/api/cluster/journal.js";
import type { Membership } from "../../../runtime/api/cluster/shape.js";
import type { VoteCounter } from "../../../runtime/cluster/commit/vote-counter.js";
import { released } from "../../../runtime/nodes/instrumentation/journal.js";
import { journalText, messageText } from "../../../runtime/nodes/instrumentation/journal-text.js";
import { messageOf } from "../../../runtime/support/thrown-values.js";
import type { MemoryStorage } from "../../../storage/memory.js";
import type { Batch } from "../../../storage/storage.js";
import type { Seen } from "../traces.js";
import { Actor, type Surroundings } from "./actor.js";
import { Agenda } from "./agenda.js";
import { Network, type Weather } from "./network.js";
import type { Mix } from "./plan.js";
import type { Random } from "./random.js";
import { SimulatedRegister } from "./simulated-register.js";
import { SimulatedStore } from "./simulated-store.js";

type ClusterPlan = {
  coordinators: readonly NodeId[];
  replicas: readonly NodeId[];
  settings: Settings;
  /** How long a node needs to get to a turn. */
  turnMs: Millis;
  weather: Weather;
  /** How long the failure detector's word takes. It is never lost, and of each node in order. */
  detector: { leastMs: Millis; mostMs: Millis };
  protocol: Mix;
  membership: Membership;
  /** Whether a register keeps the decisions, or a store decides. */
  register?: true | "store";
  hasOperator?: true;
};

/** Observes a run. All checks use what it gets. */
export type Watcher = {
  durable(node: NodeId, batch: Batch, storage: MemoryStorage): void;
  /** An envelope leaves a node or the register. */
  sent(envelope: Envelope): void;
  line(line: JournalLine): void;
  /** A node has opened its disk again. */
  started(node: NodeId): void;
  broken(node: NodeId, error: unknown): void;
};

/** Random numbers that are drawn during a run: for events, and for contents that are lost with the power. */
type Chances = { world: Random; losses: Random };

/**
 * The rest of a crash: when the node is started again, and whether unflushed writes may be lost. `outageMs` passes on all clocks
 * in the middle of `downMs`.
 */
export type Afterlife = { downMs: Millis; power: boolean; stumbles: number; outageMs?: Millis };

export const HOUR_MS: Millis = 3_600_000;
const TIMELESS = beginningAt(0);
const BACKOFF_MS = 20;
const RESTARTED: Afterlife = { downMs: BACKOFF_MS, power: false, stumbles: 0 };

export class SimulatedCluster {
  readonly agenda = new Agenda();
  readonly network: Network;
  /** The nodes that are supervised. An operator changes these three lists in place, because the clients share them. */
  readonly nodes: NodeId[];
  readonly coordinators: NodeId[];
  readonly replicas: NodeId[];
  /** The nodes that do not start until they are released. */
  readonly keptDown = new Set<NodeId>();
  /** Holds back new transactions, and counts those that have begun. */
  readonly gate = { isShut: false, inside: 0, counters: [] as Pick<VoteCounter, "size" | "close">[] };
  /** POS9. What the data folder says. */
  floor = 0;
  /** Whether a coordinator has been given a new log. */
  isRebuilt = false;
  readonly #mayCount: boolean;
  readonly #forgets: boolean;
  readonly #ids = new Map<TxnId, TxnId>();
  readonly #hasOperator: boolean;
  readonly #around: Surroundings;
  #wasAlone = false;
  /** STORE1. The store that decides. */
  readonly decider: string | undefined;
  /** Gets a line for each event, if the run is traced. */
  trace: ((line: string) => void) | undefined;
  /** Gets every turn, crash and restart, if the run is to be played. */
  seen: Seen | undefined;
  turns = 0;
  /** Words of the failure detector that are on their way. */
  #words = 0;
  readonly #actors = new Map<NodeId, Actor>();
  readonly #clients = new Map<Address, (envelope: Envelope) => void>();
  readonly #afterlives = new Map<NodeId, Afterlife>();
  readonly #heardAt = new Map<string, Millis>();
  readonly #random: Random;
  readonly #losses: Random;
  readonly #detector: ClusterPlan["detector"];
  readonly #watcher: Watcher;

  constructor(plan: ClusterPlan, { world: random, losses }: Chances, watcher: Watcher) {
    this.coordinators = [...plan.coordinators];
    this.replicas = [...plan.replicas];
    this.#hasOperator = plan.hasOperator === true;
    this.decider = plan.register === "store" ? "orders/scope" : undefined;
    this.#mayCount = plan.membership === "all" && !plan.register;
    this.#forgets = plan.settings.retainedOutcomes < REMEMBERED_LEAST;
    this.nodes = [...new Set([...plan.coordinators, ...plan.replicas])];
    this.#random = random;
    this.#losses = losses;
    this.#detector = plan.detector;
    this.#watcher = watcher;
    this.network = new Network(this.agenda, random, plan.weather, (envelope) => this.#deliver(envelope));
    const register = plan.register === true ? new SimulatedRegister(this.agenda) : undefined;
    this.#around = {
      agenda: this.agenda,
      settings: plan.settings,
      // Two-phase commit must bear a detector that is wrong; three-phase commit relies on it.
      exact: plan.protocol !== "2pc" || this.#hasOperator,
      isUpSet: plan.membership === "up-set",
      register: plan.register === true ? REGISTER : undefined,
      judge: plan.register && REGISTER,
      floor: () => this.floor,
      turnMs: plan.turnMs,
      send: (envelope) => this.#send(envelope.target === REGISTER && register ? register.stamp(envelope) : envelope),
      durable: (self, batch, storage) => watcher.durable(self, batch, storage),
      line: (line) => this.#line(line),
      died: (self, how, error) => this.#died(self, how, error),
    };
    for (const node of this.nodes) this.actorFor(node);
    const keeper = register ?? (plan.register && new SimulatedStore(plan.replicas));
    if (keeper) this.#openRegister(keeper);
  }

  #openRegister(register: Pick<SimulatedRegister, "receive">): void {
    let seq = 0;
    this.join(REGISTER, (envelope) => {
      const { source, bodies } = envelope;
      const answers = register.receive(envelope);
      const inputs = bodies.map((body) => ({ kind: "message", source, body }) as const);
      const messages = released(answers);
      seq += 1;
      const happened = { node: REGISTER, epoch: 1, turn: seq, at: this.agenda.now };
      this.#line({ ...happened, inputs, records: [], keys: [], flushed: false, messages });
      for (const { target, body } of answers) this.#send({ source: REGISTER, target, epoch: 1, seq, bodies: [body] });
    });
  }

  /**
   * VOTE1. Whether clients may count the votes on this id. The changes of members rely on the rules of real clients, which count
   * only under a new ULID, and only while all replicas are up. Forgetting relies on the ULID too. Most simulated ids
   * are older than a rebuilt log.
   */
  takesCounts(txn: TxnId): boolean {
    if (this.#forgets && !isTimeOrdered(txn)) return false;
    const isReady = isTimeOrdered(txn) && !this.isRebuilt && this.replicas.every((node) => this.actor(node).isUp);
    return this.#mayCount && this.replicas.length > 1 && (isReady || !this.#hasOperator);
  }

  /** Where nodes forget, a planned ULID gets the time of its first use, as a real one has. Otherwise most would be refused as old. */
  idFor(planned: TxnId): TxnId {
    if (!this.#forgets || !planned.startsWith(TIMELESS)) return planned;
    return this.#ids.getOrInsertComputed(planned, () => planned.replace(TIMELESS, beginningAt(this.agenda.now)));
  }

  plannedIdOf(txn: TxnId): TxnId {
    const planned = TIMELESS + txn.slice(TIMELESS.length);
    return this.#ids.get(planned) === txn ? planned : txn;
  }

  /** The actor of a node, which is made if the node has never been a member. */
  actorFor(node: NodeId): Actor {
    return this.#actors.getOrInsertComputed(node, () => new Actor(node, this.#members, this.#around));
  }

  get #members(): Members {
    return { coordinators: [...this.coordinators], replicas: [...this.replicas], wasAlone: this.#wasAlone };
  }

  assign({ coordinators, replicas, wasAlone = false }: Members): void {
    this.coordinators.splice(0, Number.POSITIVE_INFINITY, ...coordinators);
    this.replicas.splice(0, Number.POSITIVE_INFINITY, ...replicas);
    this.#wasAlone = wasAlone;
  }

  /** Adds a node that is kept down. */
  supervise(node: NodeId): void {
    this.actorFor(node).members = this.#members;
    this.keptDown.add(node);
    this.nodes.push(node);
  }

  discard(node: NodeId): void {
    this.nodes.splice(this.nodes.indexOf(node), 1);
    this.keptDown.delete(node);
  }

  keepDown(node: NodeId): void {
    this.keptDown.add(node);
    this.actor(node).die("is stopped");
  }

  release(node: NodeId): void {
    this.keptDown.delete(node);
    this.start(node);
  }

  /** Ends all nodes, and all that is in flight. The nodes are kept down, and will start with these members. */
  crash(members: Members): void {
    for (const node of this.nodes) this.keepDown(node);
    this.network.loseAll();
    this.assign(members);
    this.nodes.length = 0;
    this.keptDown.clear();
    for (const node of new Set([...members.coordinators, ...members.replicas])) this.supervise(node);
    for (const counter of this.gate.counters) counter.close();
  }

  /** Starts every node that is down. */
  startAll(): void {
    for (const node of this.nodes) this.start(node);
  }

  start(node: NodeId): void {
    const actor = this.actor(node);
    if (actor.isUp || this.keptDown.has(node) || !this.nodes.includes(node)) return;
    try {
      actor.start();
    } catch (error) {
      const isMeant = error instanceof Broken && error.code === "storage-failed";
      this.note(`${node} does not start: ${messageOf(error)}`);
      if (isMeant) this.#restartLater(node);
      else this.#watcher.broken(node, error);
      return;
    }
    this.#watcher.started(node);
    this.note(`${node} starts, epoch ${actor.storage?.epoch}`);
    this.seen?.lives.push({ node, at: this.agenda.now, state: "up" });
    for (const other of this.nodes) {
      if (other === node) continue;
      const isUp = this.actor(other).isUp;
      this.#tell(node, other, isUp);
      if (isUp) this.#tell(other, node, true);
    }
  }

  /** How the next death of a node goes on. */
  afterlife(node: NodeId, afterlife: Afterlife): void {
    this.#afterlives.set(node, afterlife);
  }

  actor(node: NodeId): Actor {
    const actor = this.#actors.get(node);
    if (!actor) throw new Error(`there is no node ${node}`);
    return actor;
  }

  /** Adds a client, which can receive messages. */
  join(address: Address, receive: (envelope: Envelope) => void): void {
    this.#clients.set(address, receive);
  }

  /** Everybody up, nothing open, locked or waiting, nothing under way. Otherwise what is. */
  unsettled(): string | undefined {
    for (const node of this.nodes) {
      const { core } = this.actor(node);
      if (!core) return `${node} is down`;
      const [witness] = this.actor(node).awaited;
      if (witness) return `${node} waits for ${witness} to vouch for it`;
      const [open] = core.inDoubt();
      if (open) return `${open.txn} is ${open.phase} at ${node} and waits for ${open.waitingFor.join(", ")}`;
      if (core.membership()?.serves === false) return `${node} does not serve`;
      const { locks, readers } = core.sizes();
      if (locks > 0) return `${locks} keys are locked at ${node}`;
      if (readers > 0) return `${readers} readers wait at ${node}`;
    }
    const underway = this.network.underway + this.#words;
    return underway > 0 ? `${underway} messages are in flight` : undefined;
  }

  note(text: string): void {
    this.trace?.(`${stamp(this.agenda.now)} ${text}`);
  }

  #send(envelope: Envelope): void {
    this.#watcher.sent(envelope);
    this.network.send(envelope);
  }

  #line(line: JournalLine): void {
    this.seen?.lines.push(line);
    // The checks judge only what a node has done.
    if (line.isInterrupted) return;
    this.turns += 1;
    this.#watcher.line(line);
    const eventful = line.records.length + line.messages.length > 0;
    if (this.trace && (eventful || line.inputs.some(({ kind }) => kind === "message"))) this.note(journalText(line));
  }

  #deliver(envelope: Envelope): void {
    const client = this.#clients.get(envelope.target);
    if (client) {
      if (envelope.target !== REGISTER)
        for (const body of envelope.bodies) this.note(`${envelope.target} < ${messageText(body)}`);
      client(envelope);
    } else this.#actors.get(envelope.target)?.receive(envelope);
  }

  #died(node: NodeId, how: string, error: unknown): void {
    this.note(`${node} ${how}`);
    this.seen?.lives.push({ node, at: this.agenda.now, state: "down", reason: how });
    if (error !== undefined) this.#watcher.broken(node, error);
    for (const other of this.nodes) if (other !== node && this.actor(other).isUp) this.#tell(other, node, false);
    this.#restartLater(node);
  }

  /** Restarts a node as the supervisor does. A power failure also loses what was only in the cache of its disk. */
  #restartLater(node: NodeId): void {
    const { downMs, power, stumbles, outageMs } = this.#afterlives.get(node) ?? RESTARTED;
    this.#afterlives.delete(node);
    const { disk, contents } = this.actor(node);
    if (power) {
      disk.lose(() => this.#random.chance(0.5));
      contents.lose(() => this.#losses.chance(0.5));
    }
    if (stumbles > 0) disk.fault = { after: 0, leaves: this.#random.chance(0.5) ? "all" : "some" };
    if (stumbles > 1) this.afterlife(node, { downMs, power, stumbles: stumbles - 1 });
    if (downMs !== Number.POSITIVE_INFINITY) this.agenda.after(downMs, () => this.start(node));
    if (outageMs) this.agenda.after(downMs / 2, () => this.actor(node).isUp || this.#skip(outageMs));
  }

  /** Each alarm that falls into the skipped time rings once, so a node that waits does not repeat its question for hours. */
  #skip(ms: Millis): void {
    this.note(`${Math.round(ms / HOUR_MS)} hours pass`);
    this.agenda.skippedMs += ms;
    for (const node of this.nodes) this.actor(node).resetAlarm();
  }

  #tell(listener: NodeId, about: NodeId, up: boolean): void {
    const actor = this.actor(listener);
    const life = actor.core;
    const { epoch } = this.actor(about);
    const pair = `${listener}<${about}`;
    const { leastMs, mostMs } = this.#detector;
    const at = Math.max(this.agenda.now + this.#random.skewed(leastMs, mostMs), this.#heardAt.get(pair) ?? 0);
    this.#heardAt.set(pair, at);
    this.#words += 1;
    this.agenda.add(at, () => {
      this.#words -= 1;
      if (actor.core === life) actor.peer(about, up, epoch);
    });
  }
}

function stamp(at: Millis): string {
  return at.toFixed(3).padStart(10);
}
