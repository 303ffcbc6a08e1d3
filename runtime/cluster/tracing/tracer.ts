/** Traces transactions: keeps the latest ones, passes on what happens, and never gets in the way. */

import type { NodeId, TxnId } from "../../../actors/transaction.js";
import type { JournalLine } from "../../api/cluster/journal.js";
import type { Heading, RecordingEntry, StandpointEntry } from "../../api/cluster/recording.js";
import type { Life, Trace, TraceEvent, TraceQuery, TraceSummary, Tracing } from "../../api/cluster/tracing.js";
import { AyesError } from "../../api/errors.js";
import { isAmong, type TraceFilter } from "../../nodes/instrumentation/trace-filter.js";
import { HoldingsTracker } from "./holdings.js";
import { TraceBook, type TraceBookOptions } from "./trace-book.js";

export type TracerOptions = TraceBookOptions & {
  /** Whether to trace without being asked, as long as there are few transactions. */
  always: boolean;
  /** Receives the whole journal. */
  whole: ((line: JournalLine) => void) | undefined;
  /** Receives a recording from the beginning. */
  record: ((entry: RecordingEntry) => void) | undefined;
  heading(): Heading;
  /** The number of transactions that have no result yet. */
  unfinished(): number;
  listen(filter: TraceFilter | undefined): void;
};

/** Events of nodes that `status` shows. */
const LATELY = 30;
/** Up to this rate, in transactions a second, all are traced. */
const FEW = 200;
/** At a higher rate, about so many a second: people read no faster, and the others are not slowed down. */
const SHOWN = 25;
const PACE_MS = 500;
/** New transactions within a pace that lead to a new look at the rate at once. */
const BURST = (FEW * PACE_MS) / 1000;
/** A burst begins within microseconds, so its rate is measured over at least this time. */
const MIN_PACE_MS = 50;
/**
 * When the nodes report on this many transactions within a pace, those count as load although they began earlier. They are the rest of
 * a burst, or are in doubt.
 */
const BACKLOG = 500;
/** A node reports its vote while the client still waits for the others. The report is set aside until the reply has left. */
const DEFERRED_MS = 5;

export class Tracer implements Tracing {
  readonly #options: TracerOptions;
  readonly #book: TraceBook;
  readonly #holdings = new HoldingsTracker();
  #recorder: Recorder | undefined;
  readonly #observers = new Set<(event: TraceEvent) => void>();
  readonly #pacer: NodeJS.Timeout;
  #pacedAt = performance.now();
  /** The transactions that have begun since then, and those that the nodes have reported on. */
  #begun = 0;
  readonly #reported = new Set<TxnId>();
  /** Transactions a second, recently. */
  #rate = 0;
  #share = 0;
  #deferred: JournalLine[] = [];
  /** The number of events in these lines. */
  #deferredEvents = 0;
  #deferral: NodeJS.Timeout | undefined;

  constructor(options: TracerOptions) {
    this.#options = options;
    this.#book = new TraceBook({ ...options, folder: options.always ? options.folder : undefined });
    this.#pacer = setInterval(() => this.#pace(), PACE_MS).unref();
  }

  /** Begins to listen, also to nodes that start later. */
  begin(): void {
    const { record, whole, always } = this.#options;
    if (record) this.#begin(record);
    else if (whole) this.#listen();
    this.#take(always || whole ? 1 : 0);
  }

  close(): void {
    clearInterval(this.#pacer);
    this.#catchUp();
    this.#book.close();
    this.#observers.clear();
  }

  /** Counts the writes of a transaction before it is sent to the nodes, so that they stop tracing before a burst reaches them. */
  noteBegin(writes = 1): void {
    this.#begun += writes;
    if (this.#begun * this.#share > BURST) this.#pace();
  }

  hear(line: JournalLine): void {
    this.#options.whole?.(line);
    this.#recorder?.line(line);
    if (this.#share === 0) return;
    this.#deferred.push(line);
    this.#deferredEvents += line.inputs.length;
    // An observer follows the cluster live, and a backlog must lower the share at once.
    if (this.#observers.size > 0 || this.#deferredEvents > BURST) this.#catchUp();
    else this.#deferral ??= setTimeout(() => this.#catchUp(), DEFERRED_MS).unref();
  }

  #catchUp(): void {
    const lines = this.#deferred;
    clearTimeout(this.#deferral);
    [this.#deferred, this.#deferredEvents, this.#deferral] = [[], 0, undefined];
    for (const line of lines) {
      const holdings = this.#share === 1 ? this.#holdings.take(line) : undefined;
      // The line is whole during a recording, and it can be older than the latest change of the share.
      for (const kept of this.#book.take(line, (txn) => this.isSampled(txn), holdings)) this.#show(kept);
    }
  }

  /** Takes what a program tells of a store, if its transaction is traced. */
  hearOfStore(txn: TxnId, line: JournalLine): void {
    if (this.isSampled(txn)) this.#show(this.#book.keep(txn, line));
  }

  isSampled(txn: TxnId): boolean {
    return this.isOn && isAmong(txn, this.#share);
  }

  /** Whether any transaction is traced. */
  get isOn(): boolean {
    return this.#share > 0;
  }

  get isRecording(): boolean {
    return this.#recorder !== undefined;
  }

  live(life: Life): void {
    this.#catchUp();
    this.#book.live(life);
    this.#tell({ kind: "life", life });
    this.#recorder?.life(life);
  }

  /** For a recording: the state from which the turns of a node go on. */
  told(told: StandpointEntry): void {
    this.#recorder?.told(told);
  }

  /** The latest events of nodes. */
  get lately(): Life[] {
    return this.#book.lately(LATELY);
  }

  async trace(txn: string): Promise<Trace> {
    this.#catchUp();
    const known = this.#book.trace(txn);
    // A write can be answered before the reports on it have arrived, and they then arrive while the logs are read. The logs have no
    // times or messages, and a part of a batch may have no record of its own yet (JOINT1).
    await Promise.allSettled([known]);
    this.#catchUp();
    return this.#book.heard(txn) ?? known;
  }

  /** Whether a replica was seen to commit the transaction. It reads no log. */
  hasCommitted(txn: TxnId): boolean {
    this.#catchUp();
    const records = this.#book.heard(txn)?.steps.flatMap((step) => step.records) ?? [];
    return records.some(({ record }) => record.kind === "concluded" && record.outcome === "committed");
  }

  traces(query?: TraceQuery): Promise<TraceSummary[]> {
    this.#catchUp();
    return this.#book.traces(query);
  }

  observe(hear: (event: TraceEvent) => void): () => void {
    this.#observers.add(hear);
    this.#adjust();
    hear({ kind: "share", share: this.#share });
    return () => {
      this.#observers.delete(hear);
    };
  }

  record(hear: (entry: RecordingEntry) => void): () => void {
    if (this.#recorder)
      throw new AyesError("invalid", "a recording is already in progress", { next: "stop that recording first" });
    if (this.#options.heading().membership === "up-set") {
      const detail = "a cluster with in-sync replicas (up-set) can only be recorded from startup";
      const next = "restart it with `ayes up --record FILE`";
      throw new AyesError("invalid", detail, { next });
    }
    const recorder = this.#begin(hear);
    return () => {
      if (this.#recorder !== recorder) return;
      this.#recorder = undefined;
      this.#listen();
    };
  }

  #begin(hear: (entry: RecordingEntry) => void): Recorder {
    const recorder = new Recorder(hear);
    this.#recorder = recorder;
    hear(this.#options.heading());
    this.#listen();
    return recorder;
  }

  #show({ txn, step }: ReturnType<TraceBook["keep"]>): void {
    if (this.#reported.add(txn).size > BACKLOG) this.#pace();
    this.#tell({ kind: "step", txn, step });
  }

  #tell(event: TraceEvent): void {
    for (const hear of this.#observers) hear(event);
  }

  #pace(): void {
    const now = performance.now();
    const isBacklog = this.#reported.size > BACKLOG && this.#share > 0;
    const count = Math.max(this.#begun, isBacklog ? this.#reported.size / this.#share : 0);
    const rate = (count * 1000) / Math.max(MIN_PACE_MS, now - this.#pacedAt);
    // The rate falls slowly, and not before a burst has ended: otherwise its rest, or the next burst, would be traced as a whole.
    this.#rate = Math.max(rate, this.#options.unfinished() > BURST ? this.#rate : this.#rate / 2);
    [this.#begun, this.#pacedAt] = [0, now];
    this.#reported.clear();
    this.#adjust();
  }

  /** Traces all transactions while there are few; of many a share, and only for observers. */
  #adjust(): void {
    const isMuch = this.#rate > FEW;
    // The whole journal costs its time in any case.
    if (this.#options.whole) this.#take(1);
    else if (this.#observers.size > 0) this.#take(isMuch ? SHOWN / this.#rate : 1);
    else this.#take(this.#options.always && !isMuch ? 1 : 0);
  }

  #take(share: number): void {
    // Small changes are not sent to the nodes.
    const isNews = share === 0 || share === 1 ? share !== this.#share : Math.abs(share / this.#share - 1) > 0.5;
    if (!isNews) return;
    this.#share = share;
    this.#holdings.forget();
    if (!this.#options.whole && !this.#recorder) this.#listen();
    this.#tell({ kind: "share", share });
  }

  #listen(): void {
    this.#options.listen(this.#filter());
  }

  #filter(): TraceFilter | undefined {
    if (this.#recorder) return "recorded";
    if (this.#options.whole) return "whole";
    return this.#share > 0 ? { share: this.#share } : undefined;
  }
}

/** Records a running cluster. The turns of a node count from the standpoint on, when its state is known. */
export class Recorder {
  readonly #hear: (entry: RecordingEntry) => void;
  /** The incarnation of each node whose standpoint is recorded. */
  readonly #known = new Map<NodeId, number>();

  constructor(hear: (entry: RecordingEntry) => void) {
    this.#hear = hear;
  }

  /** Drops lines before a standpoint: they may have been cut, and cannot be run again. */
  line(line: JournalLine): void {
    if (this.#known.get(line.node) === line.epoch && line.whole) this.#hear({ kind: "turn", line });
  }

  told(told: StandpointEntry): void {
    if (told.kind === "standpoint") this.#known.set(told.node, told.epoch);
    if (this.#known.has(told.node)) this.#hear(told);
  }

  life(life: Life): void {
    this.#hear({ kind: "life", life });
  }
}
