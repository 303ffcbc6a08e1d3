/** Replays, one after the other, the transactions, crashes and restarts that the status reveals. They are too fast to see live. */

import { signal } from "@preact/signals";
import type { Status } from "../../../../runtime/api/cluster/status.js";
import type { Life, Trace } from "../../../../runtime/api/cluster/tracing.js";
import { titleOf } from "../../../../runtime/engines/cluster/tracing/trace-title.js";
import { diagramOf } from "../../../diagram/diagram.js";
import { type Film, filmOf } from "../../../diagram/film.js";
import { folded, withoutPolls } from "../../../diagram/folding.js";
import { framesToReplay, isSame, newsBetween } from "../../../diagram/shows/news.js";
import { ask, part } from "../../live/ask.js";
import { spendPoll } from "../../live/cluster.js";
import { isStill } from "../../player/playing.js";

export type Replayed = { film: Film; title: string };

/** A frame of a transaction, of which `share` is over, or a change in the life of a node. */
export type Clip = (Replayed & { kind: "frame"; number: number; share: number }) | { kind: "life"; life: Life };

const FRAME_MS = 1100;
const LIFE_MS = 1200;
/** The replay must not fall far behind the cluster, so only the latest events wait for it. */
const TXNS_WAITING = 2;
const LIVES_WAITING = 6;
const TXNS_REMEMBERED = 8;
/** After a longer time without a status, such as in a hidden tab, the events in between are no news any more. */
const STALE_MS = 15_000;

export class Reel {
  readonly clip = signal<Clip | undefined>(undefined);
  /** The last transaction whose replay has ended. */
  readonly latest = signal<Replayed | undefined>(undefined);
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
    const stuck = status.inDoubt.slice(0, 1).flatMap(({ txn, ageMs }) => (ageMs > FRAME_MS ? [txn] : []));
    const { txns, lives } = isContinued ? newsBetween(before.status, status) : { txns: stuck, lives: [] };
    // For a transaction without a trace, the server would read the logs of all nodes.
    const wasTraced = !isContinued || before.status.traced === true;
    this.#txns = mayReplay && wasTraced ? [...new Set([...this.#txns, ...txns])].slice(-TXNS_WAITING) : [];
    this.#lives = [...this.#lives, ...lives].slice(-LIVES_WAITING);
    if (!this.#isRunning) void this.#run();
  }

  close(): void {
    this.#isClosed = true;
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    try {
      while (!this.#isClosed && this.#txns.length + this.#lives.length > 0) {
        const txn = this.#txns.shift();
        await (txn === undefined ? this.#playLives(Number.POSITIVE_INFINITY) : this.#playTransaction(txn));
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
      await rest(LIFE_MS);
    }
  }

  async #playTransaction(txn: string): Promise<void> {
    spendPoll();
    // The page says by itself when the server does not answer, and the cards show the result without a replay.
    const trace = await ask<Trace>(`v1/traces/${part(txn)}`).catch(() => undefined);
    const { title = txn, internal } = titleOf(trace?.steps ?? []);
    if (trace?.source !== "journal" || internal) return;
    const film = filmOf(folded(diagramOf({ ...trace, steps: trace.steps.flatMap(withoutPolls) })));
    const earlier = this.#shown.find((one) => one.txn === txn);
    const frames = framesToReplay(
      film,
      earlier?.untilMs ?? -1,
      earlier !== undefined && earlier.lives < this.#livesShown,
    );
    await this.#playLives(film.diagram.startedAt);
    for (const number of frames) {
      const isOthers = (life: Life) => !trace.lives.some((own) => isSame(own, life));
      this.#lives = this.#lives.filter(isOthers);
      if (this.#isClosed || !this.#mayReplay) return;
      // A new crash matters more than the rest of an ordinary commit.
      if (this.#lives.length > 0 && film.diagram.breaks.length === 0) break;
      await this.#playFrame({ film, title }, number);
    }
    const shown = { txn, untilMs: film.diagram.times.at(-1) ?? 0, lives: this.#livesShown };
    this.#shown = [shown, ...this.#shown].slice(0, TXNS_REMEMBERED);
    this.latest.value = { film, title };
  }

  async #playFrame(replayed: Replayed, number: number): Promise<void> {
    const startedAt = performance.now();
    for (let share = 0; share < 1; ) {
      share = isStill() ? 1 : Math.min(1, (performance.now() - startedAt) / FRAME_MS);
      this.clip.value = { kind: "frame", ...replayed, number, share };
      await (isStill() ? rest(LIFE_MS) : new Promise((resolve) => requestAnimationFrame(resolve)));
    }
  }
}

function rest(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
