/** Follows the commits of a store in etcd, each revision one event. */

import { isHiddenKey } from "../../../actors/data/key-order.js";
import { AyesError } from "../../api/errors.js";
import type { ChangesPage, WatchEvent } from "../../api/watches.js";
import { TIMED_OUT, within } from "../../async/deadline.js";
import { BEGIN } from "../../encoding/positions.js";
import { shownKey } from "../../encoding/user-keys.js";
import { decodeValue } from "../../encoding/values.js";
import type { EtcdClient } from "../../network/etcd/client.js";
import { type EtcdEvent, type EtcdEvents, EventStream } from "../../network/etcd/event-stream.js";
import type { CheckedChanges } from "../../validation/watches.js";
import { after, DATA, DECISIONS, LATEST, PROGRAMS } from "./key-layout.js";
import { type History, type Moment, momentIn, textOf } from "./restore-detection.js";
import { storedIn } from "./values.js";

/** All that changes: outcomes name transactions, and signs of life move idle watches on. */
const ALL = { key: DATA, end: after(PROGRAMS) };
/** How long a stream waits for whom it was opened to ask again. */
const PARKED_MS = 5000;
/** A connection can go silent without a reset, so a stream is checked after this long without an event. */
const QUIET_MS = 5000;
/** How long a stream may lag behind a change that a read has found. */
const LAG_MS = 1000;
/** How long events stay in memory for the watches that were busy when they arrived. */
const RECENT_MS = 2000;

/** One read of a stream, for all watches at its position. `timer` is set once it has found events. */
type SharedRead = { opened: Promise<unknown>; found: Promise<EtcdEvents | undefined>; timer?: NodeJS.Timeout };

export class EtcdChanges {
  readonly #etcd: EtcdClient;
  readonly #history: History;
  readonly #scope: string;
  /** Streams by the position after which they go on. */
  readonly #parked = new Map<string, { stream: EventStream; timer: NodeJS.Timeout }>();
  /** The pending and the recent reads, by the same positions. Watches that are up to date thus share one stream. */
  readonly #reads = new Map<string, SharedRead>();
  #isClosed = false;

  constructor({ etcd, history, scope }: { etcd: EtcdClient; history: History; scope: string }) {
    this.#etcd = etcd;
    this.#history = history;
    this.#scope = scope;
  }

  async next({ since, prefix = "", deadlineMs }: CheckedChanges): Promise<ChangesPage> {
    if (since === undefined) return this.#page([], await this.#history.latest());
    const until = performance.now() + deadlineMs;
    let moment: Moment = since === BEGIN ? { revision: 0, mark: "" } : momentIn(this.#scope, since);
    for (;;) {
      const found = await this.#read(moment, until);
      if (found && "compacted" in found) {
        if (since !== BEGIN || moment.revision > 0) throw new AyesError("watch-too-old");
        moment = { revision: found.compacted - 1, mark: "" };
        continue;
      }
      const events = eventsIn(found?.events ?? [], prefix, this.#scope, moment.mark);
      moment = momentAfter(moment, found?.events ?? []);
      if (events.length > 0 || performance.now() >= until) return this.#page(events, moment);
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const { stream, timer } of this.#parked.values()) {
      clearTimeout(timer);
      stream.close();
    }
    this.#parked.clear();
    this.#forgetRecent();
  }

  #page(events: WatchEvent[], moment: Moment): ChangesPage {
    return { events, position: textOf(this.#scope, moment) };
  }

  /** Reads what comes next after a moment. Even the shortest deadline waits for the stream, because opening it checks the position. */
  async #read(moment: Moment, until: number): Promise<EtcdEvents | undefined> {
    if (this.#isClosed) throw new AyesError("closed");
    const read = this.#reads.get(textOf(this.#scope, moment)) ?? this.#share(moment);
    await read.opened;
    const found = await within(Math.max(1, until - performance.now()), read.found);
    return found === TIMED_OUT ? undefined : found;
  }

  #share(moment: Moment): SharedRead {
    const name = textOf(this.#scope, moment);
    const parked = this.#takeParked(moment);
    const opened = Promise.resolve(parked ?? this.#open(moment));
    const read: SharedRead = {
      opened,
      found: opened.then((stream) => this.#advance(stream, moment, stream === parked)),
    };
    const forget = (): void => void this.#reads.delete(name);
    this.#reads.set(name, read);
    read.found.then((found) => {
      if (found && "events" in found) read.timer = setTimeout(forget, RECENT_MS).unref();
      else forget();
    }, forget);
    return read;
  }

  /** Reads from a stream, and keeps it for the next read. */
  async #advance(stream: EventStream, moment: Moment, wasParked: boolean): Promise<EtcdEvents | undefined> {
    try {
      const found = await this.#next(stream, moment);
      if (this.#isClosed) throw new AyesError("closed");
      const next = found && "events" in found ? momentAfter(moment, found.events) : moment;
      // A stream that has caught up with another one is no longer needed.
      if (found && ("compacted" in found || this.#reads.has(textOf(this.#scope, next)))) stream.close();
      else this.#park(next, stream);
      return found;
    } catch (error) {
      stream.close();
      // etcd may have been restored, and then lacks these events.
      this.#forgetRecent();
      // It may have ended while nobody read it.
      if (wasParked && !this.#isClosed) return undefined;
      throw error;
    }
  }

  #forgetRecent(): void {
    for (const [name, { timer }] of this.#reads) {
      clearTimeout(timer);
      if (timer) this.#reads.delete(name);
    }
  }

  /** Resolves with undefined after a check. Rejects if the stream has missed a change. */
  async #next(stream: EventStream, moment: Moment): Promise<EtcdEvents | undefined> {
    const found = await stream.next(Math.max(1, stream.confirmedAt + QUIET_MS - performance.now()));
    if (found) return found;
    stream.confirmedAt = performance.now();
    if (!(await this.#hasChangedSince(moment))) return undefined;
    const late = await stream.next(LAG_MS);
    if (!late) throw new AyesError("unavailable", "the connection of a watch no longer delivers the changes of etcd");
    return late;
  }

  /**
   * A quiet stream is not simply replaced, because etcd may have compacted its position. An expiry writes no mark, so a stream that
   * has missed only expiries is noticed by the heartbeat entries, which are written every 30 seconds.
   */
  async #hasChangedSince({ revision, mark }: Moment): Promise<boolean> {
    const { found } = await this.#etcd.transact({ do: [{ get: LATEST }, { get: PROGRAMS, end: after(PROGRAMS) }] });
    const hasOtherMark = mark !== "" && found[0]?.entries[0]?.value !== mark;
    return hasOtherMark || found.some(({ entries }) => entries.some(({ changed }) => changed > revision));
  }

  #takeParked(moment: Moment): EventStream | undefined {
    const name = textOf(this.#scope, moment);
    const parked = this.#parked.get(name);
    clearTimeout(parked?.timer);
    this.#parked.delete(name);
    return parked?.stream;
  }

  /** Looks for the moment once the stream is open: an etcd that is restored later ends the stream. */
  async #open(moment: Moment): Promise<EventStream> {
    const stream = await EventStream.open(this.#etcd, ALL, moment.revision + 1);
    const isThere = await this.#history.has(moment).catch((error: unknown) => {
      stream.close();
      throw error;
    });
    if (isThere) return stream;
    stream.close();
    throw new AyesError("watch-too-old");
  }

  #park(moment: Moment, stream: EventStream): void {
    const name = textOf(this.#scope, moment);
    if (this.#parked.has(name) || this.#isClosed) return stream.close();
    const timer = setTimeout(() => {
      this.#parked.delete(name);
      stream.close();
    }, PARKED_MS);
    this.#parked.set(name, { stream, timer });
  }
}

/** The moment of the last of these events, which follow on another moment. */
function momentAfter(before: Moment, events: readonly EtcdEvent[]): Moment {
  const mark = events.findLast(({ key }) => key === LATEST)?.value ?? before.mark;
  return { revision: events.at(-1)?.changed ?? before.revision, mark };
}

/** An event for each revision that has changed keys with the prefix. `mark`: the one that stood before. */
function eventsIn(events: readonly EtcdEvent[], prefix: string, scope: string, mark: string): WatchEvent[] {
  const revisions = Map.groupBy(events, ({ changed }) => changed);
  let moment = { revision: 0, mark };
  return [...revisions].flatMap(([revision, some]) => {
    moment = momentAfter(moment, some);
    const changes = some.filter(({ key }) => isAsked(key, prefix)).map(changeIn);
    const position = textOf(scope, moment);
    return changes.length === 0 ? [] : [{ position, txn: txnIn(some) ?? `expiry ${revision}`, changes }];
  });
}

/** Jobs and answers are told to those alone who ask for them. */
function isAsked(key: string, prefix: string): boolean {
  return key.startsWith(DATA + prefix) && (isHiddenKey(prefix) || !isHiddenKey(key.slice(DATA.length)));
}

/** The transaction whose outcome was written. Keys that expire have none. */
function txnIn(events: readonly EtcdEvent[]): string | undefined {
  const decision = events.find(({ key, created, changed }) => key.startsWith(DECISIONS) && created === changed);
  return decision?.key.slice(DECISIONS.length);
}

function changeIn({ key, value, isDeleted }: EtcdEvent): WatchEvent["changes"][number] {
  return {
    key: shownKey(key.slice(DATA.length)),
    value: isDeleted ? undefined : decodeValue(storedIn(value).value),
  };
}
