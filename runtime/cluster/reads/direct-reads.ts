/** Reads without a message: from the data of a replica that runs in a thread of the same program. */

import type { Page } from "../../../actors/message.js";
import { Broken } from "../../../actors/protocol.js";
import type { NodeId } from "../../../actors/transaction.js";
import type { StoreReader } from "../../../storage/reader.js";
import { AyesError } from "../../api/errors.js";
import type { Snapshot } from "../../api/reads.js";
import { handled } from "../../async/handled-promises.js";
import { placeAfterAll } from "../../encoding/positions.js";
import { type ReadAnswer, readOf } from "../../encoding/results.js";
import type { ReadQuestion } from "../../validation/reads.js";
import { type CheckedSnapshot, questionOf, snapshotOf } from "../../validation/reads.js";
import type { CheckedRead } from "../../validation/requests.js";
import { type Readable, ReplicaView } from "./replica-view.js";

/**
 * Changing the replica costs a tight loop of reads a tenth of its throughput. So after this many random choices, the last
 * replica answers for the rest of the period.
 */
const CHOICES_IN_PERIOD = 2500;
const PERIOD_MS = 100;

export class DirectReads {
  readonly #cluster: string;
  readonly #views = new Map<NodeId, ReplicaView>();
  readonly #readers = new Set<StoreReader>();
  readonly #yielding = new Yielding();
  #chosen: ReplicaView | undefined;
  #choicesLeft = 0;
  #periodEndsAt = 0;

  constructor(cluster: string) {
    this.#cluster = cluster;
  }

  /** Adds a replica that has started, in place of its last incarnation. */
  add(readable: Readable): void {
    this.remove(readable.node);
    this.#views.set(readable.node, new ReplicaView(readable, this.#readers));
  }

  remove(node: NodeId): void {
    const view = this.#views.get(node);
    if (!view) return;
    this.#views.delete(node);
    if (this.#chosen === view) this.#chosen = undefined;
    view.close();
  }

  /** Answers at once where nothing has to be awaited. Otherwise a replica is asked. */
  snapshot(
    checked: CheckedSnapshot,
    { read, replica, deadlineMs, undecoded }: CheckedRead,
    ask: (question: ReadQuestion) => Promise<Snapshot>,
  ): Snapshot | Promise<Snapshot> {
    const question = questionOf(checked, { consistency: read, replica, deadlineMs });
    const answer = this.#answer(question, ask);
    if (!answer) return ask(question);
    const snapshot = snapshotOf(checked, answer, { read, cluster: placeAfterAll(this.#cluster), undecoded });
    const pause = this.#yielding.after(answer.values.length, answer.pages);
    return pause ? pause.then(() => snapshot) : snapshot;
  }

  close(): void {
    for (const node of [...this.#views.keys()]) this.remove(node);
  }

  /**
   * Undefined when a replica has to be asked: it may have to wait, does not serve, or has to report what is wrong with
   * its data.
   */
  #answer(question: ReadQuestion, ask: (question: ReadQuestion) => Promise<Snapshot>): ReadAnswer | undefined {
    const view = question.replica === undefined ? this.#random() : this.#views.get(question.replica);
    if (!view) return undefined;
    try {
      const seen = view.look(question);
      return seen && readOf(seen, view.node);
    } catch (error) {
      if (error instanceof AyesError) throw error;
      // Any replica may answer the caller, but the damaged one has to find its damage too.
      if ((error instanceof Broken || error instanceof RangeError) && question.replica === undefined)
        void handled(ask({ ...question, replica: view.node }));
      return undefined;
    }
  }

  /** Chooses a serving replica at random, unless the choices of this period are used up. */
  #random(): ReplicaView | undefined {
    const now = performance.now();
    if (now >= this.#periodEndsAt) [this.#periodEndsAt, this.#choicesLeft] = [now + PERIOD_MS, CHOICES_IN_PERIOD];
    if (this.#choicesLeft <= 0 && this.#chosen?.isServing) return this.#chosen;
    this.#choicesLeft -= 1;
    const serving = [...this.#views.values()].filter((view) => view.isServing);
    this.#chosen = serving[Math.floor(Math.random() * serving.length)];
    return this.#chosen;
  }
}

/** Keys that may be read without a pause, and what an entry of a page counts as. */
const IN_A_ROW = 256;
const ENTRY = 0.25;

/**
 * Lets the event loop go on. Direct reads need not, so a program that only reads would never get to its timers,
 * its sockets and its other questions to the cluster.
 */
export class Yielding {
  #taken = 0;
  #pause: Promise<void> | undefined;

  /** Counts these keys and pages. Returns the pause to await before the next answer; undefined if none is due. */
  after(keys: number, pages: readonly Page[]): Promise<void> | undefined {
    this.#taken += keys;
    for (const { entries } of pages) this.#taken += 1 + entries.length * ENTRY;
    if (this.#taken < IN_A_ROW) return undefined;
    this.#pause ??= new Promise((resolve) => {
      setImmediate(() => {
        this.#taken = 0;
        this.#pause = undefined;
        resolve();
      });
    });
    return this.#pause;
  }
}
