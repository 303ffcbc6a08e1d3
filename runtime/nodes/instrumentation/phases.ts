/** Measures the phases of transactions at their coordinator, from outside of the core. */

import { PassingMap } from "../../../actors/collections/passing-map.js";
import { Node, type NodeOptions } from "../../../actors/node.js";
import type { Event, Output, TurnOutput, World } from "../../../actors/protocol.js";
import type { LogRecord } from "../../../actors/record.js";
import type { Millis, TxnId } from "../../../actors/transaction.js";
import { Buckets, type Durations } from "../../diagnostics/histogram.js";

/**
 * `vote`: until the last vote is in, or the only replica has decided. `decision`: until the commit is on disk. `acknowledgement`: until all have
 * acknowledged it, or in three-phase commit the pre-commit before it.
 */
export const PHASES = ["vote", "decision", "acknowledgement"] as const;
export type Phase = (typeof PHASES)[number];

export type TimedPhase = { txn: TxnId; phase: Phase; beganAt: Millis; endedAt: Millis };

type Open = { phase: Phase; at: Millis };

/** Transactions that are remembered: a refused one never ends here. */
const OPEN_MOST = 20_000;

export class Phases {
  readonly #times: Readonly<Record<Phase, Buckets>> = {
    vote: new Buckets(),
    decision: new Buckets(),
    acknowledgement: new Buckets(),
  };
  /** The phase of each transaction that is coordinated here, and when it began. */
  readonly #open = new PassingMap<TxnId, Open>();
  /** Decisions of this turn. `isAwaited`: they have to be acknowledged. */
  #deciding: { txn: TxnId; at: Millis; isAwaited: boolean }[] = [];
  /** Hears of each phase when it ends, if single transactions are to be measured. */
  tell: ((phase: TimedPhase) => void) | undefined;

  get durations(): Record<Phase, Durations> {
    const { vote, decision, acknowledgement } = this.#times;
    return { vote: vote.durations, decision: decision.durations, acknowledgement: acknowledgement.durations };
  }

  /** To be called after a turn of the core, before its commit. */
  took(events: Iterable<Event>, { records }: Output, now: Millis): void {
    for (const event of events) {
      if (event.kind !== "message") continue;
      if (event.body.kind === "begin") this.#begin(event.body.txn, now);
      else if (event.body.kind === "decide" && event.body.role) this.#decided(event.body.txn, now);
    }
    if (this.#open.size > 0) for (const { record } of records) this.#note(record, now);
  }

  /** To be called when the decisions of the turn are on disk. */
  flushed(at: Millis): void {
    if (this.#deciding.length === 0) return;
    for (const { txn, at: beganAt, isAwaited } of this.#deciding) {
      this.#end(txn, { phase: "decision", at: beganAt }, at);
      if (isAwaited) this.#open.set(txn, { phase: "acknowledgement", at });
    }
    this.#deciding = [];
  }

  #begin(txn: TxnId, at: Millis): void {
    if (this.#open.has(txn)) return;
    this.#open.set(txn, { phase: "vote", at });
    if (this.#open.size <= OPEN_MOST) return;
    const [oldest] = this.#open.keys();
    if (oldest !== undefined) this.#open.delete(oldest);
  }

  /** ONE1. The only replica has decided, and there is no record here. */
  #decided(txn: TxnId, now: Millis): void {
    const open = this.#open.get(txn);
    if (this.#open.delete(txn) && open) this.#end(txn, open, now);
  }

  #note(record: LogRecord, now: Millis): void {
    const open = "txn" in record ? this.#open.get(record.txn) : undefined;
    if (!open || !("txn" in record) || record.kind === "prepared" || record.kind === "regrouped") return;
    const { txn } = record;
    this.#open.delete(txn);
    this.#end(txn, open, now);
    if (record.kind === "precommitted") this.#open.set(txn, { phase: "acknowledgement", at: now });
    const isDecision = record.kind === "decided" || record.kind === "concluded";
    if (isDecision && record.outcome === "committed") {
      this.#deciding.push({ txn, at: now, isAwaited: record.kind === "decided" });
    }
  }

  #end(txn: TxnId, { phase, at }: Open, endedAt: Millis): void {
    this.#times[phase].add(endedAt - at);
    this.tell?.({ txn, phase, beganAt: at, endedAt });
  }
}

/** A node whose phases are measured. */
export class TimedNode extends Node {
  readonly #phases: Phases;

  constructor(options: NodeOptions, phases: Phases) {
    super(options);
    this.#phases = phases;
  }

  override turn(events: readonly Event[], world: World): TurnOutput {
    const output = super.turn(events, world);
    this.#phases.took(events, output, world.now);
    return output;
  }
}
