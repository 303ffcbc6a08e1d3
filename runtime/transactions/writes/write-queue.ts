/**
 * Keeps the writes of one store in the order of their calls, with one queue for each key or file. Two kinds of write hold their keys
 * although they are not at the engine: one that still uploads or validates its content, and one whose outcome is unknown.
 */

import { fileKey, pathIn } from "../../../actors/data/file.js";
import { isHiddenKey, isWithin } from "../../../actors/data/key-order.js";
import type { KeyRange } from "../../../actors/transaction.js";
import { asAyesError, isTransient, type Why } from "../../api/errors.js";
import type { OutcomeAnswer, Result } from "../../api/operations.js";
import { CANCELLED, unlessAborted } from "../../async/abort-signals.js";
import { ServiceTime, TIMED_OUT, within } from "../../async/deadline.js";
import { deferred } from "../../async/deferred.js";
import { KeyedQueue, type Place } from "../../async/keyed-queue.js";
import { shownSubject } from "../../encoding/user-keys.js";
import { retryBackoffMs } from "../../engines/retries.js";
import type { Write } from "./write.js";

/** A write with a short deadline must not cost a healthy upload its place. */
const MIN_STALL_MS = 400;
/** After this long, a write with an unknown outcome has either locked its keys or is no longer on its way. */
const UNKNOWN_MS = 60_000;
const NONE: readonly string[] = [];
/** Ends the wait of a write whose id has committed. It writes nothing, so it needs no turn and replaces no earlier write. */
const REPEATS = Symbol("repeats");
const UNREFERENCED = { ref: false };

export type QueueClock = { now(): number; within: typeof within };

/** `sources` are the files that a write copies. Additions to one key do not wait for each other, and neither do checks. */
export type QueuedKeys = {
  written: readonly string[];
  sources?: readonly string[];
  checked?: readonly string[];
  onlyAdds?: boolean;
};

export type QueuedWrite = Required<QueuedKeys> & {
  /** The folders of its files, because no path can be both a file and a folder. */
  folders: readonly string[];
  /** The number of its first place, which tells the order of the calls. */
  number: number;
  place: Place;
  /** When it got its turn. */
  sentAt: number | undefined;
  /** Is set while it waits for its content. `giveUp` ends that wait. */
  preparing: { since: number; isOvertaken?: boolean; giveUp(): void } | undefined;
  /** The id of a later write that has gone ahead and replaced its key. */
  winner?: string;
  /** Is set after an unknown outcome. All writes that wait for that outcome share one `lookUp`. */
  unknown?: { txn: string; lookUp?: Promise<boolean> | undefined };
  /** The names under which it is listed in `#listed`. */
  names: string[] | undefined;
};

type Waiting = Pick<Write, "id" | "deadline" | "signal">;

export class WriteQueue {
  readonly #outcome: (txn: string) => Promise<OutcomeAnswer>;
  readonly #clock: QueueClock;
  readonly #places = new KeyedQueue();
  /** The writes that are preparing or unknown, in the order in which they were listed. A name is a prefix and a key. */
  readonly #listed = new Map<string, Set<QueuedWrite>>();
  readonly #service = new ServiceTime();

  constructor(
    outcome: (txn: string) => Promise<OutcomeAnswer>,
    clock: QueueClock = { now: () => performance.now(), within },
  ) {
    this.#outcome = outcome;
    this.#clock = clock;
  }

  /** The caller must `leave`. */
  enter({ written, sources = NONE, checked = NONE, onlyAdds = false }: QueuedKeys): QueuedWrite {
    const folders = written.some(isFile) ? written.flatMap(foldersOf) : NONE;
    const own = sources.length === 0 ? written : [...new Set([...written, ...sources])];
    const others =
      folders.length + checked.length === 0 ? NONE : [...new Set([...folders, ...checked]).difference(new Set(own))];
    const place = onlyAdds ? this.#places.enter([], own, "additions") : this.#places.enter(own, others);
    return {
      written,
      sources,
      checked,
      onlyAdds,
      folders,
      number: place.number,
      place,
      sentAt: undefined,
      preparing: undefined,
      names: undefined,
    };
  }

  /** Enters behind all writes to a range, or returns undefined if there are none. Stalled writes are not overtaken, as for a copy. */
  enterRange(range: KeyRange): QueuedWrite | undefined {
    const unknown = [...this.#listed.values()].flatMap((writes) => [...writes].flatMap(({ written }) => written));
    const sources = [...this.#places.keys(), ...unknown].filter((key) => !isHiddenKey(key) && isWithin(key, range));
    return sources.length > 0 ? this.enter({ written: [], sources }) : undefined;
  }

  /** Marks a write as waiting for its content. If that stalls, a later write goes ahead, and calls `giveUp` once it has replaced the key. */
  prepare(write: QueuedWrite, giveUp: () => void): void {
    write.preparing = { since: this.#clock.now(), giveUp };
    this.#list(write, [...named("preparing", write.written), ...named("preparing in", write.folders)]);
  }

  /** Returns the reason why a write must not be sent, or undefined once it has its turn. It returns a promise only if the write has to wait. */
  turnOf(write: QueuedWrite, waiting: Waiting): Promise<Why | undefined> | Why | undefined {
    if (write.preparing?.isOvertaken) write.place = this.enter(write).place;
    write.preparing = undefined;
    if (!write.place.turn && !this.#unknownBefore(write, waiting)) return this.#admit(write, waiting);
    const waited = this.#wait(write, waiting).then((why) =>
      why === REPEATS ? undefined : (why ?? this.#admit(write, waiting)),
    );
    return unlessAborted(waiting.signal, waited, () => CANCELLED);
  }

  /** `result` is that of a write which has had its turn and was sent. */
  leave(write: QueuedWrite, result?: Result): void {
    this.#unlist(write);
    if (result && write.sentAt !== undefined) this.#note(write, result, this.#clock.now() - write.sentAt);
    write.place.leave();
  }

  #note(write: QueuedWrite, result: Result, tookMs: number): void {
    this.#service.note(tookMs);
    // A delete that finds no file has also left its path as the caller wants it. Only `files.delete` has a check and no source.
    const hasReplaced =
      result.outcome !== "aborted" || (result.why.code === "check-failed" && write.sources.length === 0);
    for (const earlier of hasReplaced ? this.#before(write, "preparing", write.written) : []) {
      earlier.winner ??= result.txn;
      earlier.preparing?.giveUp();
    }
    if (result.outcome !== "unknown") return;
    write.unknown = { txn: result.txn };
    this.#list(write, named(write.onlyAdds ? "added" : "unknown", write.written));
    void this.#clock.within(UNKNOWN_MS, deferred().promise, UNREFERENCED).then(() => this.#unlist(write));
  }

  async #wait(write: QueuedWrite, waiting: Waiting): Promise<Why | typeof REPEATS | undefined> {
    const { id, deadline, signal } = waiting;
    const { turn } = write.place;
    if (turn && (await this.#clock.within(deadline.leftMs / 2, turn, UNREFERENCED)) === TIMED_OUT) {
      if (signal?.aborted) return CANCELLED;
      if (id !== undefined && (await this.#hasCommitted(id, waiting))) return REPEATS;
      this.#overtakeStalled(write);
      if ((await this.#clock.within(deadline.patienceMs(), turn, UNREFERENCED)) === TIMED_OUT)
        return late(write, waiting);
    }
    return this.#awaitUnknown(write, waiting);
  }

  async #awaitUnknown(write: QueuedWrite, waiting: Waiting): Promise<Why | undefined> {
    const { deadline, signal } = waiting;
    for (let tries = 1, earlier = this.#unknownBefore(write, waiting); earlier?.unknown;) {
      const { unknown } = earlier;
      unknown.lookUp ??= this.#isOver(unknown.txn).finally(() => (unknown.lookUp = undefined));
      if ((await this.#clock.within(deadline.patienceMs(), unknown.lookUp)) === true) this.#unlist(earlier);
      else {
        const backoffMs = retryBackoffMs(tries++);
        if (backoffMs >= deadline.patienceMs() || signal?.aborted)
          return { ...late(write, waiting), winner: unknown.txn };
        await this.#clock.within(backoffMs, deferred().promise);
      }
      earlier = this.#unknownBefore(write, waiting);
    }
    return deadline.patienceMs(this.#service.ms) > 0 ? undefined : late(write, waiting);
  }

  #admit(write: QueuedWrite, waiting: Waiting): Why | undefined {
    if (write.winner !== undefined) return overtaken(write);
    // A copy needs the content of its source.
    if (this.#before(write, "preparing", write.sources).length > 0) return late(write, waiting);
    write.sentAt = this.#clock.now();
    return undefined;
  }

  #overtakeStalled(write: QueuedWrite): void {
    const { written, sources, folders } = write;
    const inWay = this.#before(write, "preparing", [...written.filter((key) => !sources.includes(key)), ...folders]);
    for (const { preparing, place } of [...inWay, ...this.#before(write, "preparing in", written)]) {
      if (!preparing || this.#clock.now() - preparing.since < MIN_STALL_MS) continue;
      preparing.isOvertaken = true;
      place.leave();
    }
  }

  async #hasCommitted(id: string, { deadline }: Waiting): Promise<boolean> {
    const answer = await this.#clock.within(deadline.patienceMs(), this.#outcome(id)).catch(() => undefined);
    return typeof answer === "object" && answer.outcome === "committed";
  }

  /** Whether a write with an unknown outcome can no longer overtake a later one. */
  async #isOver(txn: string): Promise<boolean> {
    try {
      return (await this.#outcome(txn)).outcome !== "undecided";
    } catch (error) {
      // A node that is down has lost the requests that it had not logged, and the others hold their locks.
      const { why } = asAyesError(error);
      return !isTransient(why, "minutes") || (why.code === "unavailable" && why.node !== undefined);
    }
  }

  /** The repetition of an unknown write does not wait for that write. */
  #unknownBefore({ written, sources, onlyAdds }: QueuedWrite, { id }: Waiting): QueuedWrite | undefined {
    if (this.#listed.size === 0) return undefined;
    const keys = [...written, ...sources];
    for (const name of [...named("unknown", keys), ...(onlyAdds ? [] : named("added", keys))])
      for (const earlier of this.#listed.get(name) ?? []) if (earlier.unknown?.txn !== id) return earlier;
    return undefined;
  }

  #before({ number }: QueuedWrite, prefix: string, keys: readonly string[]): QueuedWrite[] {
    if (this.#listed.size === 0) return [];
    const found: QueuedWrite[] = [];
    for (const name of named(prefix, keys)) {
      for (const earlier of this.#listed.get(name) ?? []) {
        if (earlier.number >= number) break;
        found.push(earlier);
      }
    }
    return found;
  }

  #list(write: QueuedWrite, names: string[]): void {
    write.names = names;
    for (const name of names) this.#listed.getOrInsertComputed(name, () => new Set()).add(write);
  }

  #unlist(write: QueuedWrite): void {
    for (const name of write.names ?? []) {
      const writes = this.#listed.get(name);
      if (writes?.delete(write) && writes.size === 0) this.#listed.delete(name);
    }
    write.names = undefined;
  }
}

function named(prefix: string, keys: readonly string[]): string[] {
  return keys.map((key) => `${prefix}:${key}`);
}

function isFile(key: string): boolean {
  return pathIn(key) !== undefined;
}

function foldersOf(key: string): string[] {
  const path = pathIn(key);
  return path === undefined ? [] : [...path.matchAll(/\//g)].map(({ index }) => fileKey(path.slice(0, index)));
}

function late({ written, sources }: QueuedWrite, { deadline }: Waiting): Why {
  return {
    code: "conflict",
    ...shownSubject(sources[0] ?? written[0]),
    detail: `the write waited for earlier writes of this process, which left it too little of its ${deadline.withinMs} ms (deadlineMs)`,
    next: "await the earlier writes, or raise deadlineMs",
  };
}

export function overtaken({ written, winner = "" }: QueuedWrite): Why {
  return {
    code: "conflict",
    ...shownSubject(written[0]),
    winner,
    detail: "a later write of this process went ahead, because this write was still waiting for its content",
    next: "write again only if this content is still wanted",
  };
}
