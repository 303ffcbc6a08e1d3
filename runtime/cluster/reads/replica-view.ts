/**
 * Reads a replica from another thread of the program, without asking it.
 *
 * Why this equals the answer of the replica itself at one moment (`actors/reads/readers.ts`), so that reads are strictly
 * serializable:
 *
 * 1. A replica raises the counts of the keys that it promises before its promise leaves, and lowers them after the
 *    commit that concludes is on disk and can be read. In between it raises the count of changes. The only replica, which
 *    promises nothing, raises them before that commit. (`runtime/nodes/loop.ts`)
 * 2. A look takes the count of changes, pins one moment of the data that is not older than that, then finds the counts of
 *    its keys at zero, then finds the count of changes as it was. Only then does it read, from that moment, so a write
 *    that begins during a long scan does not make it read again (READ2).
 * 3. The moment of the answer is that at which the first of these zeros was found. Take any transaction that writes one
 *    of the keys, and that the replica had promised by then. It was concluded when its key was found free. Its commit
 *    had raised the count of changes by then: not during the look, as the second count shows; so before, and the look
 *    contains it.
 * 4. Any other transaction had not been promised or decided here by then, so no client knew yet that it has committed, and
 *    none had read it: that takes every replica that serves. A client that knew of a commit before the look began finds its
 *    writes in it.
 *
 * A replica that does not serve any more must not be read where the others go on without it. Its signals say so before
 * the supervisor reports its death to them, and the look ends with whether it still serves. Then in 4 all still
 * wait for its promise. A replica that comes back has new signals, with the counts of its promises, before it serves.
 *
 * Only the replica itself finds a key expired, because it has to refuse the transactions that still rest on that key (EXP4). So a
 * look that meets an expired key gives no answer.
 */

import { type Seen, see } from "../../../actors/reads/readers.js";
import type { Entry, Key, NodeId, Position, Stored } from "../../../actors/transaction.js";
import { SnapshotOvertaken } from "../../../storage/lmdb/page-reader.js";
import { StoreReader } from "../../../storage/reader.js";
import { placeOf, Signals } from "../../nodes/state/signals.js";
import type { ReadQuestion } from "../../validation/reads.js";
import { dateIn } from "../expiry/clock.js";

/** `clock` is the shared memory of the `ExpiryClock`. */
export type Readable = { node: NodeId; folder: string; signals: SharedArrayBuffer; clock: BigInt64Array };

type Looked = Seen & { waited: boolean; position: Position };

/** How often a look is tried again while changes come in between. */
const TRIES = 3;
/** How long the replica may have to keep pages for a reader that has stopped reading. */
const REST_AFTER_MS = 20;

export class ReplicaView {
  readonly node: NodeId;
  readonly #folder: string;
  readonly #signals: Signals;
  readonly #readers: Set<StoreReader>;
  #reader: StoreReader | undefined;
  readonly #sight = {
    read: (key: Key): Stored | undefined => {
      const stored = this.#reader?.get(key);
      if (stored) this.#note(stored);
      return stored;
    },
    scan: (...asked: Parameters<StoreReader["scan"]>): Entry[] => {
      const entries = this.#reader?.scan(...asked) ?? [];
      for (const { stored } of entries) this.#note(stored);
      return entries;
    },
  };
  readonly #clock: BigInt64Array;
  /** The earliest expiry among the keys of the current look. */
  #soonest: number | undefined;
  /** The count of changes that the reader's moment contains. */
  #changes: number | undefined;
  /** All commits up to here are in that moment; later ones come behind it. */
  #position: Position = 0;
  #resting: NodeJS.Timeout | undefined;

  constructor({ node, folder, signals, clock }: Readable, readers: Set<StoreReader>) {
    this.#readers = readers;
    this.#clock = clock;
    this.node = node;
    this.#folder = folder;
    this.#signals = new Signals(signals);
  }

  get isServing(): boolean {
    return this.#signals.isServing;
  }

  /** Undefined when the replica itself has to be asked. */
  look(question: ReadQuestion): Looked | undefined {
    try {
      return this.#look(question);
    } catch (error) {
      if (!(error instanceof SnapshotOvertaken)) throw error;
      this.#changes = undefined;
      return undefined;
    }
  }

  #look(question: ReadQuestion): Looked | undefined {
    for (let tries = 0; tries < TRIES; tries += 1) {
      const { changes } = this.#signals;
      const isLinearizable = question.consistency === "linearizable";
      const isFree = this.#freedom(question);
      // A concluded key is free when its data is on disk. Until then the replica itself shows it, also to those that would
      // not wait for a decision. Ranges that they read may be some milliseconds behind.
      if ((isLinearizable || !question.ranges) && !isFree()) return undefined;
      if (!this.#renew(changes) || (isLinearizable && !isFree())) return undefined;
      if (isLinearizable && this.#signals.changes !== changes) continue;
      const seen = this.#see(question);
      return seen && this.isServing ? lookedAt(seen, this.#position) : undefined;
    }
    return undefined;
  }

  /** Undefined if a key has expired. */
  #see(question: ReadQuestion): Seen | undefined {
    this.#soonest = undefined;
    const seen = see(question, this.#sight);
    if (this.#soonest === undefined) return seen;
    return this.#soonest > Math.max(dateIn(this.#clock), this.#signals.expiredUpTo) ? seen : undefined;
  }

  #note({ expiresAt }: Stored): void {
    if (expiresAt !== undefined) this.#soonest = Math.min(expiresAt, this.#soonest ?? expiresAt);
  }

  close(): void {
    clearTimeout(this.#resting);
    this.#reader?.close();
    this.#reader = undefined;
  }

  /** Returns a check that no key of the question has an undecided write. */
  #freedom({ keys, ranges, held = [] }: ReadQuestion): () => boolean {
    if (ranges?.length || held.some((check) => "range" in check)) return () => this.#signals.isQuiet;
    const places = keys.map(placeOf);
    for (const check of held) if ("key" in check) places.push(placeOf(check.key));
    return () => this.#signals.areFree(places);
  }

  /** Moves the reader on to a moment with all these changes. False while there is too much to catch up with. */
  #renew(changes: number): boolean {
    this.#reader ??= new StoreReader(this.#folder, this.#readers);
    if (this.#changes === changes) return true;
    this.#changes = undefined;
    this.#position = this.#signals.frontier;
    if (!this.#reader.renew(this.#signals.frame)) return false;
    this.#changes = changes;
    this.#resting ??= setTimeout(() => this.#rest(), REST_AFTER_MS).unref();
    return true;
  }

  #rest(): void {
    this.#resting = undefined;
    this.#changes = undefined;
    this.#reader?.rest();
  }
}

/** Names the fields of the usual answer: V8 makes a new shape for each object that is copied and then extended. */
function lookedAt(seen: Seen, position: Position): Looked {
  const { values, pages } = seen;
  if (values && !pages) return { values, waited: false, position };
  return { ...seen, waited: false, position };
}
