/**
 * Limits the memory that clients take together: requests under way, and answers that they have not read. A request that
 * needs more than is left is refused at once, and a stream waits. Answers may not take all of it, so that small requests
 * are always served, and streams may take less than single answers.
 */

import type { Writable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { getHeapStatistics } from "node:v8";
import { AyesError } from "../../../api/errors.js";
import { cutOffStalled } from "./stalled-clients.js";

const MIB = 1024 * 1024;
/** For all clients of this process together: a third of a small heap, but enough for the largest request and the largest answer. */
export const MEMORY_BYTES = Math.min(256 * MIB, Math.max(96 * MIB, getHeapStatistics().heap_size_limit / 3));
/** Up to here large answers are given. */
const ANSWERS_BYTES = 0.75 * MEMORY_BYTES;
/** Streams that wait take each piece of room as soon as it is free. Single answers cannot wait, so the rest is kept for them. */
const STREAMS_BYTES = 0.625 * MEMORY_BYTES;
/** The most that one request counts for. So the largest request is served when it comes alone, even with the smallest budget. */
export const REQUEST_BYTES = 0.75 * MEMORY_BYTES;
/** A larger answer counts as a large one. */
export const HEAVY_BYTES: number = 64 * 1024;
/** A backlog cannot be read again later, so it gets room that other answers may not take. */
const BACKLOGS_BYTES = 0.875 * MEMORY_BYTES;
/** How often the unread answers are summed up at most: there are many. */
const SAMPLE_MS = 50;
/** How often a stream that waits for memory checks again. */
const POLL_MS = 100;

let held = 0;
const answers = new Set<Readers>();
let unread = 0;
let sampledAt = Number.NEGATIVE_INFINITY;

/** The memory of one request or connection. */
export class Share {
  #bytes = 0;
  #isOver = false;
  readonly #answer: Readers | undefined;
  readonly #counts: boolean;

  /** A stream passes the `answer` that it writes to. Without `counts`, a share waits for room, but takes none from the others. */
  constructor(answer?: Readers, counts = true) {
    this.#answer = answer;
    this.#counts = counts;
  }

  /** Sets how much it takes. Throws `overloaded`, and changes nothing, when too little is left. */
  hold(bytes: number, most = MEMORY_BYTES): void {
    if (this.#isOver) return;
    if (bytes > this.#bytes) requireMemory(bytes - this.#bytes, most);
    if (this.#counts) held += bytes - this.#bytes;
    this.#bytes = bytes;
  }

  /**
   * Counts more bytes of an answer, unless the answer is large and too little is left. A stream that is already ahead of its client
   * leaves half of the room for answers to the others, and disconnects nobody.
   */
  tryAdd(bytes: number, most?: number): boolean {
    const total = this.#bytes + bytes;
    const isAhead = this.#bytes > 0 || (this.#answer?.writableLength ?? 0) > 0;
    const limit = most ?? (isAhead ? ANSWERS_BYTES / 2 : STREAMS_BYTES);
    if (total > HEAVY_BYTES && !this.#isOver && !hasRoom(Math.min(bytes, ANSWERS_BYTES / 2), limit)) {
      if (!isAhead) cutOffStalled();
      return false;
    }
    this.hold(total, Number.POSITIVE_INFINITY);
    return true;
  }

  /** Counts an event that has to wait for its client. One backlog can take half of the budget, which is at most 128 MiB. */
  tryQueue(bytes: number): boolean {
    return this.#bytes < MEMORY_BYTES / 2 && this.tryAdd(bytes, BACKLOGS_BYTES);
  }

  /** Waits until `tryAdd` succeeds. Rejects with `closed` if the client has left, because nothing may be read for it without room. */
  async add(bytes: number, hasLeft = (): boolean => this.#isOver): Promise<void> {
    while (!hasLeft()) {
      if (this.tryAdd(bytes)) return;
      await sleep(POLL_MS);
    }
    throw new AyesError("closed", "the client has closed its connection");
  }

  remove(bytes: number): void {
    this.hold(Math.max(this.#bytes - bytes, 0));
  }

  /** Gives all of it back, for good. */
  end(): void {
    this.hold(0);
    this.#isOver = true;
  }
}

type Readers = Pick<Writable, "writableLength" | "once">;

/** Counts what a client leaves unread of this answer or connection, until that closes. */
export function countUnread(answer: Readers): void {
  answers.add(answer);
  answer.once("close", () => answers.delete(answer));
}

/** Throws `overloaded` unless so much is left. A refusal disconnects the stalled clients, so that the next attempt has room. */
export function requireMemory(bytes = 0, most = MEMORY_BYTES): void {
  if (hasRoom(bytes, most)) return;
  cutOffStalled();
  throw memoryLimit();
}

export function memoryLimit(): AyesError {
  return new AyesError("overloaded", "the server has reached its memory limit for requests and responses");
}

function hasRoom(bytes: number, most: number): boolean {
  return held + unreadBytes() + bytes <= most;
}

/** Throws `overloaded` for a large answer for which too little is left. Nothing is lost when what was only read is refused. */
export function requireRoomToAnswer(bytes: number, isOfStream = false): void {
  if (bytes > HEAVY_BYTES) requireMemory(bytes, isOfStream ? STREAMS_BYTES : ANSWERS_BYTES);
}

/** The same for a response that is written at once. It counts as unread until the next sample, or a burst would take all memory. */
export function admitResponse(bytes: number): void {
  requireRoomToAnswer(bytes);
  if (bytes > HEAVY_BYTES) unread += bytes;
}

function unreadBytes(): number {
  const now = performance.now();
  if (now - sampledAt < SAMPLE_MS) return unread;
  sampledAt = now;
  unread = 0;
  for (const { writableLength } of answers) unread += writableLength;
  return unread;
}
