/** Runs a node in its host: puts store, core, loop and control together, the same in a thread and in a process. */

import type { MessagePort } from "node:worker_threads";
import type { Digest } from "../../../actors/data/file.js";
import type { Rule, Validator } from "../../../actors/data/validator.js";
import type { InDoubt, LogEvidence } from "../../../actors/in-doubt/doubt.js";
import type { HeldLocks } from "../../../actors/locks.js";
import type { Order } from "../../../actors/message.js";
import type { Node } from "../../../actors/node.js";
import { Broken } from "../../../actors/protocol.js";
import type { LogRecord } from "../../../actors/record.js";
import type { Address, Key, NodeId, TxnId } from "../../../actors/transaction.js";
import type { Link, Vouching } from "../../../actors/vouching/vouching.js";
import { FolderContents } from "../../../storage/contents/contents.js";
import type { LmdbOptions } from "../../../storage/lmdb/options.js";
import type { Storage } from "../../../storage/storage.js";
import { writeVerdict } from "../../../storage/verdict.js";
import type { CrashPlan, CrashPoint, Moment } from "../../api/cluster/crash-points.js";
import type { NodeDetails } from "../../api/cluster/status.js";
import type { StepPlan } from "../../api/cluster/stepping.js";
import { asAyesError } from "../../api/errors.js";
import type { LogEntry } from "../../api/log.js";
import { poll } from "../../async/polling.js";
import { positionAfterAll } from "../../encoding/positions.js";
import { messageOf } from "../../support/thrown-values.js";
import { PausableClock, SystemClock } from "../clock.js";
import type { NodeControl, NodeDoubts, NodeReport } from "../control.js";
import { FaultPlan } from "../instrumentation/fault-plan.js";
import { Journal } from "../instrumentation/journal.js";
import type { LogTail } from "../instrumentation/log-tail.js";
import type { Measured, NodeMeter } from "../instrumentation/node-meter.js";
import { type HeldAtNode, Stepper } from "../instrumentation/stepper.js";
import { SteppingGate } from "../instrumentation/stepping-gate.js";
import type { TraceFilter } from "../instrumentation/trace-filter.js";
import { Loop } from "../loop.js";
import type { NodeSpec } from "../node-spec.js";
import { type ContentStatus, type LackPage, NodeContents } from "../state/node-contents.js";
import type { SignalWriter } from "../state/signals.js";
import { type Deliver, FaultyTransport, type LinkFaults, type Transport } from "../transport/transport.js";
import { Arrivals } from "./arrivals.js";
import type { Notice } from "./host.js";
import { JournalReporter } from "./journal-reporter.js";

/** Services that differ between a thread and a process. */
export type HostServices = {
  /** Memory, or an open file, for `FlushSign`. */
  flushSign: SharedArrayBuffer | number;
  openStorage(options: LmdbOptions): Storage;
  /** The transport, ready to be reached. */
  openTransport(deliver: Deliver, epoch: number): Promise<Transport> | Transport;
  /** Makes the control reachable for the supervisor. */
  serve(control: NodeControl): void;
  notify(notice: Notice): void;
  /** Crashes on purpose, as suddenly as the host can. */
  die(moment: Moment): void;
  /** Ends with 0 when stopped, with 1 after a failure that the supervisor knows. */
  exit(code: number): void;
  link(transport: Transport, peer: Address, port: MessagePort): void;
};

/** How long a report waits for the witnesses, so that an ordinary start does not show as a failure. It is below `ANSWER_MS`. */
const VOUCHED_WITHIN_MS = 1500;

/** The source of orders: a person, through the program that has the cluster open. */
const OPERATOR = "operator";

export function fail(error: unknown, host: HostServices): void {
  const { code, message } = asAyesError(error);
  host.notify({ notice: "failed", code, message });
  host.exit(1);
}

/** Keeps the verdict `stale-store` in the node's folder. If the disk refuses that, the witnesses are asked again at the next start. */
function withVerdict(error: unknown, folder: string): unknown {
  if (!(error instanceof Broken) || error.code !== "stale-store") return error;
  try {
    writeVerdict(folder, error.message);
    return error;
  } catch (failure) {
    return new Broken(error.code, `${error.message}. This finding could not be saved: ${messageOf(failure)}`);
  }
}

type NodeParts = {
  spec: NodeSpec;
  host: HostServices;
  storage: Storage;
  core: Node;
  vouching: Vouching;
  signals: SignalWriter | undefined;
  meter: NodeMeter;
  logTail: LogTail;
};

export class HostedNode implements NodeControl {
  readonly #parts: NodeParts;
  readonly #core: Node;
  readonly #storage: Storage;
  readonly #meter: NodeMeter;
  readonly #faults = new FaultPlan();
  readonly #journal = new Journal();
  readonly #reporter: JournalReporter;
  readonly #contents: NodeContents | undefined;
  readonly #clock = new PausableClock(new SystemClock());
  readonly #gate = new SteppingGate();
  #loop: Loop | undefined;
  #arrivals: Arrivals | undefined;
  #stepper: Stepper | undefined;
  #transport: Transport | undefined;
  #links: FaultyTransport | undefined;
  #patientUntil = performance.now() + VOUCHED_WITHIN_MS;

  constructor(parts: NodeParts) {
    const { spec, host, storage, core, meter } = parts;
    this.#parts = parts;
    this.#storage = storage;
    this.#core = core;
    this.#meter = meter;
    this.#reporter = new JournalReporter(this.#journal, host.notify);
    if (!spec.replicas.includes(spec.self)) return;
    const contents = new FolderContents(spec.folder, (flush) => meter.flushes.show(flush));
    this.#contents = new NodeContents(contents, storage, core, spec.keepsContents);
  }

  /** Links the node to the others, and lets its first turn begin. */
  async open(nodes: NodeId[]): Promise<void> {
    const { spec, host, storage, core, signals, meter } = this.#parts;
    const deliver: Deliver = (envelope) => {
      meter.diskLag.hear(envelope);
      this.#arrivals?.receive(envelope);
    };
    const transport = await host.openTransport(deliver, storage.epoch);
    this.#transport = transport;
    this.#links = new FaultyTransport(await this.#withRegister(transport, deliver), spec.links);
    this.#loop = new Loop({
      self: spec.self,
      nodes,
      core,
      vouching: this.#parts.vouching,
      storage,
      signals,
      flushes: meter.flushes,
      diskLag: meter.diskLag,
      transport: meter.diskLag.reporting(this.#links),
      clock: this.#clock,
      gate: this.#gate,
      faults: this.#faults,
      journal: this.#journal,
      logTail: this.#parts.logTail,
      contents: this.#contents,
      exact: true,
      crash: (moment) => host.die(moment),
      fail: (error) => fail(withVerdict(error, spec.folder), host),
    });
    this.#arrivals = new Arrivals(this.#loop);
    this.#stepper = new Stepper(this.#loop, this.#gate, this.#clock);
    if (spec.step) this.#stepper.step(spec.step);
    this.listen(spec.traceFilter);
    this.#loop.start();
  }

  async #withRegister(others: Transport, deliver: Deliver): Promise<Transport> {
    const { spec, host } = this.#parts;
    const { register: place, cluster, self, coordinators } = spec;
    if (place === undefined) return others;
    const log = (entry: LogEntry) => host.notify({ notice: "log", entry });
    // Few clusters have a register, and all nodes would start later.
    const { RegisterLink } = await import("../transport/register-link.js");
    return new RegisterLink({ place, cluster, self, coordinates: coordinators.includes(self), log }, others, deliver);
  }

  async inspect(isBrief = false): Promise<NodeReport> {
    const { core, vouching } = this.#parts;
    this.#catchUp();
    if (vouching.holds) await poll(() => !vouching.holds, Boolean, this.#patientUntil - performance.now());
    const report = {
      ...(vouching.holds && { awaited: [...vouching.awaited] }),
      now: this.#clock.now(),
      room: this.#storage.room(true),
      clock: core.positions.clock,
      validator: core.validator,
      inDoubt: core.inDoubt(),
      forced: core.forced(),
      membership: core.membership(),
    };
    return isBrief ? report : { ...report, details: this.#details() };
  }

  #details(): NodeDetails {
    const { counts = NOTHING_YET, mailboxSize: mailbox = 0, flushedAt } = this.#loop ?? {};
    const position = positionAfterAll(this.#parts.spec.cluster, this.#core.positions.frontier);
    const flushes = { ...this.#meter.flushTimes, ...(flushedAt !== undefined && { flushedAt }) };
    const logTail = this.#parts.logTail.entries;
    return { mailbox, ...this.#core.sizes(), position, ...this.#storage.stats(), ...counts, ...flushes, logTail };
  }

  ping(): void {
    // The response itself shows that the node runs.
  }

  measured(): Measured {
    return this.#meter.measured(this.#storage.room(true));
  }

  time(): void {
    this.#meter.tellPhases((phases) => this.#parts.host.notify({ notice: "phases", phases }));
  }

  locks(): HeldLocks[] {
    this.#catchUp();
    return this.#core.locks();
  }

  log(limit: number): LogRecord[] {
    this.#catchUp();
    return newestOf(this.#storage, limit);
  }

  lacking(start?: Key): LackPage {
    this.#catchUp();
    return this.#contents?.lacking(start) ?? { lacking: [] };
  }

  mend(digest: Digest): boolean {
    this.#catchUp();
    return this.#contents?.mend(digest) ?? false;
  }

  contentStatus(digest: Digest): ContentStatus {
    this.#catchUp();
    return this.#contents?.status(digest) ?? { needed: false, here: false };
  }

  keepContents(keepsAll: boolean): void {
    this.#catchUp();
    this.#contents?.keepAll(keepsAll);
  }

  restsWithout(node: NodeId): boolean {
    this.#catchUp();
    // A node may begin the transactions that it holds back. An in-sync replica has to catch up first.
    return !(this.#parts.vouching.holds && this.#core.serves) && this.#core.restsWithout(node);
  }

  settle(): InDoubt[] {
    this.#catchUp();
    this.#loop?.flush();
    return this.#core.inDoubt();
  }

  async peer(node: NodeId, up: boolean, epoch: number, link?: Link): Promise<void> {
    if (!up) this.#meter.diskLag.forget(node);
    await this.#arrivals?.peer(node, up, epoch, link);
    if (link === undefined) return;
    if (!this.#parts.vouching.holds) this.#patientUntil = performance.now() + VOUCHED_WITHIN_MS;
    // VOUCH4. Reads through shared memory must stop before a new connection can confirm them.
    if (link === "remote") this.#loop?.turn();
  }

  condemn(reason: string): void {
    const { spec, host } = this.#parts;
    this.#loop?.halt(true);
    fail(withVerdict(new Broken("stale-store", reason), spec.folder), host);
  }

  link(peer: Address, port: MessagePort): void {
    if (this.#transport) this.#parts.host.link(this.#transport, peer, port);
  }

  validate(rule: Rule | Validator): void {
    this.#core.validate(rule);
  }

  setLinkFaults(links: LinkFaults): void {
    this.#links?.setFaults(links);
  }

  arm(plan: (CrashPlan & { at: CrashPoint }) | undefined): void {
    this.#faults.arm(plan);
  }

  step(plan: StepPlan | undefined): void {
    this.#stepper?.step(plan);
  }

  held(limit: number): { held: HeldAtNode[]; count: number } {
    return this.#stepper?.held(limit) ?? { held: [], count: 0 };
  }

  release(number: number): boolean {
    return this.#stepper?.release(number) ?? false;
  }

  drop(number: number): boolean {
    return this.#gate.drop(number);
  }

  advance(ms: number): void {
    this.#stepper?.advance(ms);
  }

  crash(): void {
    this.#loop?.halt(false);
    this.#parts.host.die("after-release");
  }

  stop(): void {
    this.#loop?.halt(true);
    this.#links?.close();
    this.#storage.close();
    this.#parts.host.exit(0);
  }

  /** Takes in what has arrived, so that the answer is up to date, and makes durable what it shows. */
  #catchUp(): void {
    this.#loop?.turn();
    if (this.#storage.owes) this.#loop?.flush();
  }

  listen(filter: TraceFilter | undefined): void {
    const loop = this.#loop;
    if (!loop) return;
    const own = { self: this.#parts.spec.self, core: this.#core, storage: this.#storage };
    const source = () => ({ ...own, turn: loop.counts.turns, lazy: loop.lazy, at: Date.now() });
    loop.between(() => this.#reporter.report(filter, source));
  }

  doubts(): NodeDoubts {
    this.#catchUp();
    return { inDoubt: this.#core.inDoubt(), forced: this.#core.forced(), waiters: [...this.#core.waiters()] };
  }

  evidenceOf(txns: readonly TxnId[]): LogEvidence[] {
    this.#catchUp();
    return txns.map((txn) => this.#core.evidenceOf(txn));
  }

  /** The turn that follows makes it durable. */
  obey(order: Order): void {
    this.#loop?.receive({ source: OPERATOR, target: this.#parts.spec.self, epoch: 1, seq: 0, bodies: [order] });
    this.#catchUp();
  }

  records(txn: TxnId): LogRecord[] {
    this.#catchUp();
    return [...this.#storage.replay()].filter((record) => "txn" in record && record.txn === txn);
  }
}

const NOTHING_YET = { turns: 0, messages: 0, forcedWrites: 0, flushes: 0 };

export function newestOf(storage: Storage, limit: number): LogRecord[] {
  const newest: LogRecord[] = [];
  for (const record of storage.replay()) {
    newest.push(record);
    if (newest.length > limit) newest.shift();
  }
  return newest;
}
