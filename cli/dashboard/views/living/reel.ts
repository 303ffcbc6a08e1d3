/** Replays, one after the other, the transactions, crashes and restarts that the status reveals. They are too fast to see live. */

import { signal } from "@preact/signals";
import type { Status } from "../../../../runtime/api/cluster/status.js";
import type { Life, Trace } from "../../../../runtime/api/cluster/tracing.js";
import { framesToReplay, isSame, lifeCaption, newsBetween } from "../../../diagram/shows/news.js";
import { type Replay, replaysOf } from "../../../diagram/shows/replay.js";
import { ask, part } from "../../live/ask.js";
import { spendPoll } from "../../live/cluster.js";
import { Pace } from "./pace.js";

/** A frame of a replay, of whose movement `share` is over, or a change in the life of a node. */
export type Clip = { kind: "frame"; replay: Replay; number: number; share: number } | { kind: "life"; life: Life };

/** The replay must not fall far behind the cluster, so only the latest events wait for it. */
const TXNS_WAITING = 3;
const LIVES_WAITING = 6;
const TXNS_REMEMBERED = 8;
const STUCK_MS = 1000;
/** After a longer time without a status, such as in a hidden tab, the events in between are no news any more. */
const STALE_MS = 15_000;

export class Reel {
  readonly clip = signal<Clip | undefined>(undefined);
  /** The last replay that has ended. */
  readonly latest = signal<Replay | undefined>(undefined);
  readonly pace = new Pace();
  #before: { status: Status; at: number } | undefined;
  #txns: string[] = [];
  #lives: Life[] = [];
  /** How far each of the recent transactions was replayed, and how many lives had been shown by then. */
  #shown: { txn: string; untilMs: number; lives: number }[] = [];
  #livesShown = 0;
  #mayReplay = false;
  #isRunning = false;
  #isClosed = false;

  /** Without `mayReplay`, only crashes and restarts are shown. */
  observe(status: Status, mayReplay: boolean): void {
    const before = this.#before;
    this.#mayReplay = mayReplay;
    this.#before = { status, at: Date.now() };
    const isContinued = before?.status.cluster === status.cluster && Date.now() - before.at < STALE_MS;
    // A transaction that is stuck explains the picture of a page that has just been opened.
    const stuck = status.inDoubt.slice(0, 1).flatMap(({ txn, ageMs }) => (ageMs > STUCK_MS ? [txn] : []));
    const { txns, lives } = isContinued ? newsBetween(before.status, status) : { txns: stuck, lives: [] };
    // For a transaction without a trace, the server would read the logs of all nodes.
    const wasTraced = !isContinued || before.status.traced === true;
    this.#txns = mayReplay && wasTraced ? [...new Set([...this.#txns, ...txns])].slice(-TXNS_WAITING) : [];
    this.#lives = [...this.#lives, ...lives].slice(-LIVES_WAITING);
    if (!this.#isRunning) void this.#run();
  }

  close(): void {
    this.#isClosed = true;
    this.pace.close();
  }

  /** The nodes that run but do not answer. No life reports that. */
  get #silent(): string {
    return String(this.#before?.status.nodes.flatMap(({ id, state }) => (state === "silent" ? id : [])));
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    try {
      while (!this.#isClosed && this.#txns.length + this.#lives.length > 0) {
        const txns = this.#txns.splice(0);
        if (txns.length === 0) await this.#playLives(Number.POSITIVE_INFINITY);
        const replays = await replaysOf(txns, readTrace, (txn) => this.#shown.some((one) => one.txn === txn));
        for (const replay of replays) await this.#play(replay);
      }
    } finally {
      this.clip.value = undefined;
      this.#isRunning = false;
    }
  }

  async #playLives(before: number): Promise<void> {
    for (let life = this.#lives[0]; life && life.at < before; life = this.#lives[0]) {
      this.#lives.shift();
      this.#livesShown += 1;
      this.clip.value = { kind: "life", life };
      await this.pace.show(lifeCaption(life), () => undefined);
    }
  }

  async #play(replay: Replay): Promise<void> {
    const diagrams = replay.films.map(({ diagram }) => diagram);
    const numbers = this.#newFrames(replay).filter((number) => !replay.isSkipped(number));
    const silent = this.#silent;
    await this.#playLives(Math.min(...diagrams.map(({ startedAt }) => startedAt)));
    const isOwn = (life: Life) => diagrams.some(({ trace }) => trace.lives.some((own) => isSame(own, life)));
    const isOrdinary = diagrams.every(({ breaks }) => breaks.length === 0);
    for (let place = 0; place < numbers.length && !this.#isClosed; ) {
      this.#lives = this.#lives.filter((life) => !isOwn(life));
      // Load, a new crash or a node that hangs matters more than the rest of an ordinary commit, unless a person steps through it.
      const hasNews = isOrdinary && (this.#lives.length > 0 || this.#silent !== silent);
      if (!this.pace.isPaused.value && (hasNews || !this.#mayReplay)) break;
      const number = numbers[place] as number;
      const by = await this.pace.show(replay.captionAt(number), (share) => {
        this.clip.value = { kind: "frame", replay, number, share };
      });
      place = Math.max(0, place + by);
    }
    const shown = diagrams.map(({ txn, times }) => ({ txn, untilMs: times.at(-1) ?? 0, lives: this.#livesShown }));
    this.#shown = [...shown, ...this.#shown].slice(0, TXNS_REMEMBERED);
    // The last record of a race's winner can be news of the next poll, and must not replace the race.
    const isRepeated =
      numbers.length === 0 && diagrams.every(({ txn }) => this.latest.value?.nameOf(txn) !== undefined);
    if (!isRepeated) this.latest.value = replay;
  }

  /** A transaction that goes on is replayed from where its last replay has ended. */
  #newFrames({ films, frames }: Replay): number[] {
    const wanted = films.map((film) => {
      const earlier = this.#shown.find(({ txn }) => txn === film.diagram.txn);
      return framesToReplay(film, earlier?.untilMs ?? -1, earlier !== undefined && earlier.lives < this.#livesShown);
    });
    return frames.flatMap(({ film, numbers }, number) => (wanted[film]?.includes(numbers[film] ?? 0) ? number : []));
  }
}

/** The page says by itself when the server does not answer, and the cards show the result without a replay. */
function readTrace(txn: string): Promise<Trace | undefined> {
  spendPoll();
  return ask<Trace>(`v1/traces/${part(txn)}`).catch(() => undefined);
}
