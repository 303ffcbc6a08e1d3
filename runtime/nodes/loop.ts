/**
 * The turn of a node: take what the mailbox holds, step the core, commit once, and only then send. The one place with
 * that order. So a node flushes before it answers.
 */

import type { Envelope, Message } from "../../actors/message.js";
import type { Node } from "../../actors/node.js";
import type { Event, Outgoing, TurnOutput, World } from "../../actors/protocol.js";
import type { LogRecord } from "../../actors/record.js";
import type { Address, Millis, NodeId } from "../../actors/transaction.js";
import type { Link, Vouching } from "../../actors/vouching/vouching.js";
import type { Storage } from "../../storage/storage.js";
import type { Moment } from "../api/cluster/crash-points.js";
import type { Whole, WorldAnswers } from "../api/cluster/journal.js";
import type { Clock } from "./clock.js";
import type { Faults, Strike } from "./instrumentation/fault-plan.js";
import { type Journal, released } from "./instrumentation/journal.js";
import type { LogTail } from "./instrumentation/log-tail.js";
import { noteAnswers } from "./instrumentation/recorded-world.js";
import type { SteppingGate } from "./instrumentation/stepping-gate.js";
import { Mailbox } from "./mailbox.js";
import type { NodeContents } from "./state/node-contents.js";
import type { SignalWriter } from "./state/signals.js";
import type { Flushes } from "./state/slow-disks.js";
import { worldOf } from "./state/world.js";
import type { Transport } from "./transport/transport.js";

export type LoopOptions = {
  self: NodeId;
  /** All nodes, until an `enroll` names others. Every other address is a client. */
  nodes: readonly NodeId[];
  core: Node;
  /** Holds the events of the core until the other nodes have vouched for its storage. */
  vouching?: Vouching | undefined;
  storage: Storage;
  /** Times the commits. */
  flushes?: Pick<Flushes, "time"> | undefined;
  transport: Transport;
  clock: Clock;
  faults: Faults;
  journal: Journal;
  logTail?: LogTail;
  /** The contents of files. A coordinator has none. */
  contents?: NodeContents | undefined;
  /** Shows threads that read the store what is undecided. */
  signals?: SignalWriter | undefined;
  /** How slow the disks are, for time-outs. */
  diskLag?: { readonly lagMs: Millis };
  /** Holds messages and commits for stepping. */
  gate?: SteppingGate | undefined;
  /** Whether the failure detector says which incarnation is up or down. Messages then wait for its word. */
  exact: boolean;
  /** Ends the node at a crash point. */
  crash(moment: Moment): void;
  /** Ends the node after a broken assumption or a failed commit. */
  fail(error: unknown): void;
};

/** A turn whose output is known and not yet durable. */
type UndurableTurn = { now: Millis; events: Event[]; output: TurnOutput } & Omit<Whole, "writes">;

export type Counts = { turns: number; messages: number; forcedWrites: number; flushes: number };

/** Events in one turn, so that one commit stays short. */
const TURN_LIMIT = 512;
/** Unforced records kept in memory. A crash may lose them, but they must not pile up. */
const LAZY_LIMIT = 1024;
/** How long a message that rests on an unforced record waits for another commit. */
const REST_MS = 2;
/** The same for a message that nobody waits for: longer than the pause between two transactions of a single client. */
const LONG_REST_MS = 10;
/** How long a crash can take back a record on which no message rests. */
const LAZY_MS = 100;

const NOTHING = { records: [], writes: [] };

export class Loop {
  readonly counts: Counts = { turns: 0, messages: 0, forcedWrites: 0, flushes: 0 };
  readonly #options: LoopOptions;
  readonly #mailbox: Mailbox;
  /** Unforced records that are not on disk yet. */
  #lazy: LogRecord[] = [];
  /** Messages that rest on one of `#lazy`. */
  #resting: Outgoing[] = [];
  #flushAt: Millis | undefined;
  /** A turn that is held before its commit. No other turn begins until it goes on. */
  #held: UndurableTurn | undefined;
  /** Runs when the held turn has ended. */
  #afterwards: (() => void) | undefined;
  #seq = 0;
  #scheduled = false;
  #halted = false;
  /** When the last commit ended. */
  flushedAt: Millis | undefined;

  constructor(options: LoopOptions) {
    this.#options = options;
    this.#mailbox = new Mailbox(options.nodes, options.self, options.exact);
  }

  /** To be called after the replay. */
  start(): void {
    this.#setAlarm();
  }

  receive(envelope: Envelope): void {
    const { gate } = this.#options;
    this.admit(gate === undefined ? envelope : gate.keep(envelope));
  }

  /** Takes an envelope in without asking the gate. */
  admit(envelope: Envelope): void {
    if (!this.#mailbox.push(envelope)) return;
    if (!this.#mailbox.isNode(envelope.source)) this.counts.messages += envelope.bodies.filter(isOfCount).length;
    this.#schedule();
  }

  /** Reports that a node is up or down. Without an epoch this is only a suspicion. */
  peer(node: NodeId, up: boolean, epoch?: number, link?: Link): void {
    if (up) this.#options.vouching?.introduce(node, link);
    else this.#options.gate?.lose(node);
    this.#mailbox.peer(node, up, epoch);
    this.#schedule();
  }

  /** Ends the loop. With `flush`, lazy records become durable first. */
  halt(flush: boolean): void {
    if (flush && !this.#halted) this.#guard(() => this.#commit([]));
    else if (this.#held && !this.#halted) this.#noteInterrupted(this.#held);
    this.#halted = true;
  }

  /** Makes lazy records durable, and sends what rests on them. */
  flush(): void {
    if (this.#halted || this.#held) return;
    this.#guard(() => {
      this.#commit([]);
      this.#show(NOTHING);
      this.#release([], true);
    });
  }

  get mailboxSize(): number {
    return this.#mailbox.size;
  }

  get lazy(): readonly LogRecord[] {
    return this.#lazy;
  }

  /** Runs one turn. A host calls it through the clock; a simulator may call it itself. */
  turn(): void {
    this.#scheduled = false;
    if (this.#halted || this.#held) return;
    this.#guard(() => this.#turn());
    this.#goOn();
  }

  /** Runs `work` between two turns: now, or after a held turn. Only the latest `work` is kept. */
  between(work: () => void): void {
    this.#afterwards = this.#held && work;
    if (!this.#held) work();
  }

  /** Lets the held turn commit. */
  advance(): void {
    const held = this.#held;
    if (this.#halted || !held) return;
    this.#held = undefined;
    this.#guard(() => this.#conclude(held));
    this.#afterwards?.();
    this.#afterwards = undefined;
    this.#goOn();
  }

  #goOn(): void {
    this.#settle();
    if (this.#halted) return;
    this.#setAlarm();
    if (this.#mailbox.size > 0 || this.#isDue()) this.#schedule();
  }

  #turn(): void {
    const { core, clock, gate, journal, storage, contents, diskLag, vouching } = this.#options;
    const now = clock.now();
    const { validator } = core;
    const found: WorldAnswers = {};
    // During stepping the clock stands still, so a slow flush takes no time.
    const lagMs = gate?.closed ? 0 : diskLag?.lagMs;
    const world = worldOf(now, storage, contents, { lagMs, stepMs: clock.stepMs });
    const events = this.#admitted(world);
    if (vouching?.holds) world.isHeld = true;
    else if ((core.deadline() ?? Number.POSITIVE_INFINITY) <= now) events.push({ kind: "alarm" });
    const output = core.turn(events, journal.whole ? noteAnswers(world, found) : world);
    vouching?.review(output, world);
    const turn = { now, events, output, validator, found };
    if (gate?.detain(output)) this.#held = turn;
    else this.#conclude(turn);
  }

  /** The messages of the check depend on no record, and are no part of a transaction's cost. */
  #admitted(world: World): Event[] {
    const arrived = this.#mailbox.take(TURN_LIMIT);
    const { events, messages } = this.#options.vouching?.admit(arrived, world) ?? { events: arrived, messages: [] };
    if (messages.length > 0) this.#send(messages, false);
    return events;
  }

  #conclude(turn: UndurableTurn): void {
    const { now, events, output, ...seen } = turn;
    const { faults, signals, contents } = this.#options;
    const strike = faults.strike(output);
    if (strike?.moment === "before-commit") {
      this.#noteInterrupted(turn);
      return this.#crash(strike.moment);
    }
    const { flushes } = this.counts;
    signals?.before(output);
    contents?.before(output);
    // At a crash point after the commit, the data of the turn is on disk.
    if (strike && output.writes.length > 0) output.isForced = true;
    const durable = this.#persist(output);
    this.#show(output);
    const messages = strike ? lastWords(output.messages, strike) : output.messages;
    if (strike && strike.moment !== "after-release") this.#send(messages);
    else this.#release(messages, durable);
    const whole = { writes: output.writes, ...seen };
    this.#note({ at: now, inputs: events, whole, flushed: this.counts.flushes > flushes }, { ...output, messages });
    if (strike) this.#crash(strike.moment);
  }

  /** Puts what waits in its place when there is much of it. That is a longer commit, so it comes after the messages. */
  #settle(): void {
    const { storage } = this.#options;
    if (this.#halted || this.#held || !storage.isBehind) return;
    this.#guard(() => this.#time(() => storage.settle()));
  }

  /** Shows other threads what can be read, and lets go of contents that nothing needs. */
  #show(output: Pick<TurnOutput, "records" | "writes">): void {
    const { core, storage, signals, contents, vouching } = this.#options;
    signals?.after(output.writes.length > 0, storage.owes ? undefined : storage.frame, core, vouching?.holds);
    contents?.after(output);
  }

  /** Commits if the output has to be durable, or too much is not. True when everything so far is on disk. */
  #persist({ records, writes, messages, isForced }: TurnOutput): boolean {
    for (const { record, forced } of records) {
      this.#lazy.push(record);
      if (forced) this.counts.forcedWrites += 1;
    }
    const { storage, gate } = this.#options;
    const isShown = (writes.length > 0 || storage.owes) && (gate?.closed || messages.some(({ shows }) => shows));
    if (isForced || isShown || this.#isDue() || this.#lazy.length >= LAZY_LIMIT) {
      this.#commit(writes, isForced);
      return true;
    }
    if (writes.length > 0) {
      storage.take({ records: this.#lazy, writes });
      this.#lazy = [];
      // PA8. Also if no message rests on it.
      this.#flushWithin(LONG_REST_MS);
    }
    return this.#lazy.length === 0 && !storage.owes;
  }

  /** Whether messages have rested long enough. During stepping time stands still, so nothing rests. */
  #isDue(): boolean {
    if (this.#flushAt === undefined) return false;
    const { gate, clock } = this.#options;
    return gate?.closed === true || clock.now() >= this.#flushAt;
  }

  #commit(writes: TurnOutput["writes"], isForced = false): void {
    const { storage, core } = this.#options;
    this.#flushAt = undefined;
    if (this.#lazy.length === 0 && writes.length === 0 && !isForced && !storage.owes) return;
    this.#time(() => storage.commit({ records: this.#lazy, writes, reach: core.reach }));
    this.#lazy = [];
    this.counts.flushes += 1;
    this.flushedAt = this.#options.clock.now();
  }

  #time(commit: () => void): void {
    const { flushes } = this.#options;
    if (flushes) flushes.time(commit);
    else commit();
  }

  /** Sends messages. Those that rest on an unforced record wait for the commit that takes it along. */
  #release(messages: readonly Outgoing[], durable: boolean): void {
    if (durable) {
      this.#send([...this.#resting, ...messages]);
      this.#resting = [];
      return;
    }
    const resting = messages.filter(({ rests }) => rests);
    this.#send(resting.length === 0 ? messages : messages.filter(({ rests }) => !rests));
    this.#resting.push(...resting);
    this.#flushWithin(patienceOf(resting));
  }

  #flushWithin(restMs: Millis): void {
    this.#flushAt = Math.min(this.#flushAt ?? Number.POSITIVE_INFINITY, this.#options.clock.now() + restMs);
  }

  /**
   * Sends one envelope to each target. Clients come first: each envelope wakes its receiver, and where cores are few,
   * nodes that are woken would take this one's.
   */
  #send(messages: readonly Outgoing[], isCounted = true): void {
    const { self, storage, transport } = this.#options;
    const [toClients, toNodes] = [new Map<Address, Message[]>(), new Map<Address, Message[]>()];
    for (const { target, body } of messages) {
      const isNode = this.#mailbox.isNode(target);
      const bodies = isNode ? toNodes : toClients;
      const batch = bodies.get(target);
      if (batch) batch.push(body);
      else bodies.set(target, [body]);
      if (isCounted && (isNode || isOfCount(body))) this.counts.messages += 1;
    }
    for (const [target, batch] of [...toClients, ...toNodes]) {
      this.#seq += 1;
      const envelope: Envelope = { source: self, target, epoch: storage.epoch, seq: this.#seq, bodies: batch };
      if (target === self) this.receive(envelope);
      else transport.send(envelope);
    }
  }

  /** Without this line, a trace would draw the messages that the turn has received as lost. */
  #noteInterrupted({ now, events, validator, found }: UndurableTurn): void {
    const whole = { writes: [], validator, found };
    this.#note({ at: now, inputs: events, whole, flushed: false, isInterrupted: true }, { ...NOTHING, messages: [] });
  }

  #note(
    turn: { at: Millis; inputs: Event[]; whole: Whole; flushed: boolean; isInterrupted?: true },
    { records, writes, messages }: Omit<TurnOutput, "isForced">,
  ): void {
    this.counts.turns += 1;
    this.#options.logTail?.add(records);
    const { journal, self, storage } = this.#options;
    if (!journal.listening) return;
    const keys = writes.map(({ key }) => key);
    const { whole, ...happened } = turn;
    const line = { node: self, epoch: storage.epoch, turn: this.counts.turns, records, keys, ...happened };
    const flushedAfterMs = turn.flushed ? (this.flushedAt ?? 0) - turn.at : 0;
    const timed = flushedAfterMs > 0 && { flushedAfterMs };
    journal.write({ ...line, ...timed, messages: released(messages), ...(journal.whole && { whole }) });
  }

  #schedule(): void {
    if (this.#scheduled || this.#halted) return;
    this.#scheduled = true;
    this.#options.clock.soon(() => this.turn());
  }

  #setAlarm(): void {
    const { core, vouching } = this.#options;
    const deadline = vouching?.holds ? undefined : core.deadline();
    const instants = [deadline, vouching?.deadline(), this.#flushAt].filter((at) => at !== undefined);
    const at = instants.length > 0 ? Math.min(...instants) : undefined;
    this.#options.clock.alarm(at, () => this.#schedule());
  }

  #crash(moment: Moment): void {
    this.#halted = true;
    this.#options.crash(moment);
  }

  /** Stops the node at the first error: after a broken assumption or a failed commit it must not take another turn. */
  #guard(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.#halted = true;
      this.#options.fail(error);
    }
  }
}

/** VOTE1. Whether a message between a node and a client is one of the protocol: the client leads it. */
function isOfCount({ kind }: Message): boolean {
  return kind === "prepare" || kind === "vote" || kind === "decide";
}

/** How long unforced records wait for another commit. */
function patienceOf(resting: readonly Outgoing[]): Millis {
  if (resting.length === 0) return LAZY_MS;
  return resting.every(({ rests }) => rests === "long") ? LONG_REST_MS : REST_MS;
}

/** The messages that still leave a node which crashes in this turn. */
function lastWords(messages: readonly Outgoing[], { moment, sends }: Strike): readonly Outgoing[] {
  if (moment === "after-release") return messages;
  return moment === "partial-release" ? messages.filter((message) => sends?.(message)) : [];
}
