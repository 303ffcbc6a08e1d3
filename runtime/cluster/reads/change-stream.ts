/**
 * One stream of changes for all watchers of a program, with a bounded memory of the latest ones.
 *
 * Nothing is queued for a watcher: it asks for what comes after its position. If that is older than the memory, a
 * replica answers. The stream runs only while there are questions.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { partitionPoint } from "../../../actors/collections/partition-point.js";
import { isHiddenKey } from "../../../actors/data/key-order.js";
import type { Follow } from "../../../actors/message.js";
import { COPIED } from "../../../actors/reads/positions.js";
import type { Change, NodeId, Position } from "../../../actors/transaction.js";
import { sizeOf } from "../../../storage/changes.js";
import { AyesError, asAyesError } from "../../api/errors.js";
import { LIMITS } from "../../api/limits.js";
import { Admission } from "../../async/admission.js";
import { Deadline } from "../../async/deadline.js";
import { SingleFlight } from "../../async/single-flight.js";
import { refuse } from "../../encoding/results.js";
import { MIB, shareOfMemory } from "../../support/machine-memory.js";
import type { FollowQuestion, Reads } from "../routing/reads.js";
import type { Members } from "../routing/router.js";
import { IdleWatches } from "./idle-watches.js";

const PATIENCE_MS = 5000;
const PAUSE_MS = 50;
/** Without a question for so long, the stream ends. */
const IDLE_MS = 10_000;
/** Watchers that are behind make a replica read its stored changes. One that takes longer is waiting for a change, and needs no slot. */
const CATCH_UP_SLOTS = 32;
const CATCH_UP_MS = 250;
/** An eager question never waits for a change. It keeps its slot on a busy machine too, where unread pages would fill the heap. */
const EAGER_SLOTS = 16;
/** A watch that names a replica waits at that replica, and counts toward the limit of all requests to nodes. */
const NAMED_MOST = 1000;

export class ChangeStream {
  readonly #source: Source;
  #ring: RecentChanges | undefined;
  readonly #starting = new SingleFlight();
  readonly #catchingUp = new Admission(CATCH_UP_SLOTS, { slotMs: CATCH_UP_MS });
  readonly #eager = new Admission(EAGER_SLOTS, { slotMs: PATIENCE_MS });
  #askedAt = 0;
  /** Questions that wait for the next change. */
  readonly #waiting = new IdleWatches();
  #named = 0;
  #closed = false;
  /** Questions to replicas that wait for changes. */
  asking = 0;

  constructor(source: Source) {
    this.#source = async (question) => {
      this.asking += 1;
      try {
        return await source(question);
      } finally {
        this.asking -= 1;
      }
    };
  }

  /** Returns the changes after a position: as soon as there is one, or none when the deadline is over. */
  async next(question: Question): Promise<ChangeBatch> {
    if (this.#closed) throw new AyesError("closed");
    const { since, replica, prefix = "" } = question;
    if (replica !== undefined) return this.#askNamed(question);
    // The memory has no hidden keys.
    if (since === undefined || isHiddenKey(prefix)) return this.#source(question);
    if (since === "begin") return this.#catchUp(question);
    return this.#follow(question, since, new Deadline(question.deadlineMs));
  }

  async #follow(question: Question, since: Position, deadline: Deadline): Promise<ChangeBatch> {
    const { prefix = "", limit } = question;
    for (let position = since; ;) {
      const ring = await this.#running();
      if (!ring.covers(position)) {
        const missed = await this.#catchUpWith(ring, question, position, deadline);
        if (missed.changes.length > 0 || !ring.covers(missed.upTo)) return missed;
        position = missed.upTo;
        continue;
      }
      const stretch = ring.after(position, prefix, limit);
      if (stretch.changes.length > 0 || deadline.leftMs <= 0) return stretch;
      // No change with its prefix comes while it waits, so it skips all that the ring has taken in meanwhile.
      position = await this.#waiting.wait(prefix, deadline.leftMs, () => Math.max(stretch.upTo, ring.high));
    }
  }

  /** Asks for one page at a time, so that an idle watch neither keeps its slot nor waits at the replica. */
  async #catchUpWith(
    ring: RecentChanges,
    question: Question,
    since: Position,
    deadline: Deadline,
  ): Promise<ChangeBatch> {
    const pageAfter = (position: Position): Promise<ChangeBatch> =>
      this.#catchUp({ ...question, since: position, eager: true, deadlineMs: deadline.deadlineMs });
    let page = await pageAfter(since);
    while (page.changes.length === 0 && !ring.covers(page.upTo) && deadline.leftMs > 0) {
      // The caller keeps the progress of the earlier pages. If the error lasts, its next question reports it.
      const next = await pageAfter(page.upTo).catch(() => undefined);
      if (!next) break;
      page = next;
    }
    return page;
  }

  /** Ends the stream. Questions that wait reject with `closed`. */
  close(): void {
    this.#closed = true;
    this.#catchingUp.close();
    this.#eager.close();
    this.#ring = undefined;
    this.#waiting.wakeAll();
  }

  async #askNamed(question: Question): Promise<ChangeBatch> {
    if (this.#named >= NAMED_MOST) {
      throw new AyesError("overloaded", `the limit of ${NAMED_MOST} watches that name a replica is reached`, {
        next: "leave out the option replica",
      });
    }
    this.#named += 1;
    try {
      return await this.#source(question);
    } finally {
      this.#named -= 1;
    }
  }

  #catchUp(question: Question): Promise<ChangeBatch> {
    const refusal = () =>
      this.#closed ? new AyesError("closed") : new AyesError("overloaded", "too many watchers are catching up");
    const deadline = new Deadline(question.deadlineMs);
    return (question.eager ? this.#eager : this.#catchingUp).run(deadline, {
      send: () => this.#source({ ...question, deadlineMs: deadline.deadlineMs }),
      refuse: () => refuse(refusal()),
      isServed: () => true,
    });
  }

  /** The memory of the running stream. A new stream begins where a replica stands. */
  async #running(): Promise<RecentChanges> {
    this.#askedAt = performance.now();
    if (!this.#ring && !this.#closed) await this.#starting.run(() => this.#start());
    if (this.#closed || !this.#ring) throw new AyesError("closed");
    return this.#ring;
  }

  async #start(): Promise<void> {
    const { upTo } = await this.#source({ limit: 1, deadlineMs: PATIENCE_MS });
    if (this.#closed) return;
    this.#ring = new RecentChanges(upTo);
    void this.#stream(this.#ring);
  }

  async #stream(ring: RecentChanges): Promise<void> {
    while (this.#ring === ring) {
      try {
        const batch = await this.#source({ since: ring.high, limit: LIMITS.changes, deadlineMs: PATIENCE_MS });
        // The watches must note their position before the ring moves on.
        this.#waiting.wakeFor(batch.changes);
        ring.add(batch);
      } catch (error) {
        // No replica knows the next changes any more: the stream begins anew, and watchers that are behind ask a
        // replica.
        if (asAyesError(error).code === "watch-too-old" && this.#ring === ring) this.#ring = undefined;
        await sleep(PAUSE_MS, undefined, { ref: false });
      }
      if (this.#waiting.isEmpty && performance.now() - this.#askedAt > IDLE_MS && this.#ring === ring) {
        this.#ring = undefined;
      }
    }
    this.#waiting.wakeAll();
  }
}

/** All changes up to a position. */
export type ChangeBatch = { changes: Change[]; upTo: Position };

const MOST_CHANGES = 16_384;
const MOST_BYTES = shareOfMemory(1 / 128, 4, 16) * MIB;
/** A watcher keeps its page until it has read all of it. A replica's pages have the same limit. */
const PAGE_BYTES = MIB;
const MOST_TOLD = 64;

/** The latest changes, in order and without a gap, within bounds. */
export class RecentChanges {
  #changes: Change[] = [];
  #bytes = 0;
  /** Answers since the last change: the same question gets the same answer. */
  readonly #told = new Map<string, ChangeBatch>();
  /** Bounds of the changes held: all after `#low`, up to `#high`. */
  #low: Position;
  #high: Position;

  constructor(start: Position) {
    this.#low = start;
    this.#high = start;
  }

  get high(): Position {
    return this.#high;
  }

  /** Whether it knows all that comes after this position. */
  covers(since: Position): boolean {
    return since >= this.#low;
  }

  /** Adds the next changes. */
  add({ changes, upTo }: ChangeBatch): void {
    this.#told.clear();
    for (const change of changes) {
      this.#changes.push(change);
      this.#bytes += sizeOf(change);
    }
    this.#high = upTo;
    if (this.#changes.length > MOST_CHANGES || this.#bytes > MOST_BYTES) this.#shorten();
  }

  /** Returns as many changes as are wanted, and all of the last position. */
  after(since: Position, prefix: string, limit: number): ChangeBatch {
    const question = `${since} ${limit} ${prefix}`;
    const told = this.#told.get(question);
    if (told) return told;
    if (this.#told.size >= MOST_TOLD) this.#told.clear();
    const found = this.#find(since, prefix, limit);
    this.#told.set(question, found);
    return found;
  }

  #find(since: Position, prefix: string, limit: number): ChangeBatch {
    const found: Change[] = [];
    let last: Position | undefined;
    let bytes = 0;
    for (let index = this.#firstAfter(since); index < this.#changes.length; index += 1) {
      const change = this.#changes[index];
      if (!change) break;
      const isFull = found.length >= limit || bytes >= PAGE_BYTES;
      if (isFull && change.position !== last) return { changes: found, upTo: last ?? since };
      last = change.position;
      const writes = prefix === "" ? change.writes : change.writes.filter(({ key }) => key.startsWith(prefix));
      if (writes.length === 0) continue;
      bytes += sizeOf({ writes });
      found.push(writes.length === change.writes.length ? change : { ...change, writes });
    }
    return { changes: found, upTo: Math.max(since, this.#high) };
  }

  /** Drops the older half, and all of the last position in it. */
  #shorten(): void {
    const middle = this.#changes[this.#changes.length >>> 1]?.position ?? this.#high;
    const gone = this.#changes.splice(0, this.#firstAfter(middle));
    for (const change of gone) this.#bytes -= sizeOf(change);
    this.#low = middle;
  }

  #firstAfter(since: Position): number {
    return partitionPoint(this.#changes, ({ position }) => position <= since);
  }
}

/** `since`: a position, or `begin` for all that the replica knows. Without it the answer is where the replica stands. */
export type Question = Pick<Follow, "limit" | "eager" | "deadlineMs"> & {
  since?: Position | "begin" | undefined;
  prefix?: string | undefined;
  replica?: NodeId | undefined;
};

type Following = Pick<Reads, "follow">;
type Asked = Pick<Members, "replicas" | "membership">;
type Report = Awaited<ReturnType<Reads["follow"]>>;
/** Why a replica cannot answer: it has dropped the changes, or it is being copied. */
type Missing = { missing: "left" | "now" };
type Answer = (ChangeBatch | Missing) & { replica: NodeId };

export type Source = (question: Question) => Promise<ChangeBatch>;

/** Asks one replica for changes, and the others when that one does not know them all. */
export function sourceOf(reads: Following, { replicas, membership }: Asked): Source {
  return async (question) => {
    const first = await ask(reads, question);
    if (isTold(first)) return first;
    const node = first.replica;
    const others = question.replica === undefined ? replicas.filter((other) => other !== node) : [];
    const asked = others.map((replica) => ask(reads, { ...question, replica }).catch(() => undefined));
    const answers = [first, ...(await Promise.all(asked))];
    const told = answers.find(isTold);
    if (told) return told;
    // A replica that is down may know more, except in an up-set, where it is given copies when it is back.
    const isLast = membership === "up-set" || !answers.includes(undefined);
    const haveLeft = answers.some((answer) => answer && "missing" in answer && answer.missing === "left");
    if (isLast && haveLeft) throw new AyesError("watch-too-old", undefined, { node });
    throw new AyesError("unavailable", "no running replica can report changes at the moment", { node });
  };
}

function isTold(answer: Answer | undefined): answer is ChangeBatch & { replica: NodeId } {
  return answer !== undefined && !("missing" in answer);
}

async function ask(reads: Following, question: Question): Promise<Answer> {
  const report = await reads.follow(followOf(question));
  const { begin, replica } = report;
  if (question.since !== "begin" || begin === undefined || begin === COPIED) return answerOf(report);
  const again = answerOf(await reads.follow(followOf({ ...question, since: begin, replica })));
  return "missing" in again ? { missing: "now", replica } : again;
}

function followOf({ since, prefix, limit, eager, deadlineMs, replica }: Question): FollowQuestion {
  const from = since === "begin" ? 0 : since;
  const about = { ...(from !== undefined && { since: from }), ...(prefix !== undefined && { prefix }) };
  return { ...about, ...(eager && { eager }), limit, deadlineMs, replica };
}

function answerOf({ changes = [], upTo = 0, begin, replica }: Report): Answer {
  if (begin === undefined) return { changes, upTo, replica };
  return { missing: begin === COPIED ? "now" : "left", replica };
}
