/**
 * Replays the newest write, which was too fast to see live. The present comes first: a change in the state of a node ends
 * any replay, and a newer write replaces the replay of an older one.
 */

import { signal } from "@preact/signals";
import type { Status } from "../../../../runtime/api/cluster/status.js";
import type { Trace, TraceSummary } from "../../../../runtime/api/cluster/tracing.js";
import { framesToReplay, newsBetween } from "../../../diagram/shows/news.js";
import { isOutdated } from "../../../diagram/shows/present.js";
import { type Replay, replaysOf } from "../../../diagram/shows/replay.js";
import { ask, part } from "../../live/ask.js";
import { conditionOf, delayText } from "../../live/states.js";
import { Pace } from "./pace.js";

/** A frame of a replay, of whose movement `share` is over. */
export type Clip = { replay: Replay; number: number; share: number };

/** The most transactions whose traces are read together. They may be the rivals of one race. */
const TXNS_MOST = 3;
const STUCK_MS = 1000;
/** After a longer time without a status, such as in a hidden tab, the events in between are not replayed. */
const STALE_MS = 15_000;

export class Reel {
  readonly clip = signal<Clip | undefined>(undefined);
  /** The newest write, whether it was played or not. */
  readonly latest = signal<Replay | undefined>(undefined);
  readonly pace = new Pace();
  #before: { status: Status; replaysUntil: number } | undefined;
  /** The transactions that have advanced since their traces were read. */
  #txns: string[] = [];
  #lastPlayed: string[] = [];
  #playing: AbortController | undefined;
  #reads = 0;
  #interruptions = 0;

  observe(status: Status, mayReplay: boolean): void {
    const before = this.#before;
    this.#before = { status, replaysUntil: mayReplay ? Date.now() + STALE_MS : 0 };
    // A transaction that is stuck explains the picture of a page that has just been opened.
    const open = status.inDoubt.slice(0, 1).map(({ txn }) => txn);
    const { txns, lives } = before ? newsBetween(before.status, status) : { txns: open, lives: [] };
    const hasChanged = !before || situationOf(before.status) !== situationOf(status);
    if (hasChanged) this.showPresent();
    if ((!mayReplay || delayText(status.nodes)) && !this.pace.isReading.value) this.#end();
    this.#note(txns, status, (before?.status ?? status).traced === true);
    const hasUnseen = before ? lives.length > 0 : status.nodes.some(({ details }) => details?.logTail?.length);
    if (mayReplay && this.#txns.length === 0 && hasUnseen) void this.#readNewest(status);
    const unfinished = status.inDoubt.filter(({ txn }) => this.#txns.includes(txn));
    const isUnderWay = !hasChanged && unfinished.some(({ ageMs }) => ageMs < STUCK_MS);
    if (!mayReplay || this.#txns.length === 0 || isUnderWay) return;
    void this.#read(this.#txns.splice(0), !hasChanged && unfinished.length === 0 && Date.now() < before.replaysUntil);
  }

  showPresent(): void {
    this.#interruptions += 1;
    this.#end();
  }

  /** Plays the newest write at reading speed. */
  replayLatest(): void {
    if (!this.latest.value) return;
    this.pace.isReading.value = true;
    void this.#play(this.latest.value);
  }

  /** A step forward from the present opens the newest write at its first frame. */
  step(by: 1 | -1): void {
    if (!this.clip.value && (by < 0 || !this.latest.value)) return;
    this.pace.step(by);
    if (!this.clip.value) this.replayLatest();
  }

  /** For a transaction without a trace, the server would read the logs of all nodes. */
  #note(advanced: readonly string[], status: Status, wasTraced: boolean): void {
    const latest = this.latest.value;
    // A restarted node can finish a transaction before any status has shown its log.
    const txns = advanced.length === 0 && latest && isOutdated(latest, status) ? txnsOf(latest) : advanced;
    this.#txns = wasTraced ? [...new Set([...this.#txns, ...txns])].slice(-TXNS_MOST) : [];
    if (!wasTraced && txns.length > 0) this.latest.value = undefined;
  }

  /** Finds the write that preceded the opening of the page, or a crash. No status shows a write that no running node has logged. */
  async #readNewest(status: Status): Promise<void> {
    const read = ++this.#reads;
    const query = { limit: "1", internal: "false" };
    const { traces = [] } = await ask<{ traces?: TraceSummary[] }>("v1/traces", query).catch(() => ({ traces: [] }));
    const replay = await this.#replayOf(traces.map(({ txn }) => txn));
    // The trace of a killed process can end before its transaction does.
    const isUsable = replay && (this.latest.value || !isOutdated(replay, status));
    if (isUsable && read === this.#reads) this.latest.value = replay;
  }

  /** A late record of a race's winner must not replace the race. */
  async #replayOf(txns: readonly string[]): Promise<Replay | undefined> {
    const known = txnsOf(this.latest.value);
    return (await replaysOf(txns.every((txn) => known.includes(txn)) ? known : txns, readTrace)).at(-1);
  }

  async #read(txns: readonly string[], mayPlay: boolean): Promise<void> {
    const [read, interruptions] = [++this.#reads, this.#interruptions];
    const replay = await this.#replayOf(txns);
    if (!replay || read !== this.#reads) return;
    this.latest.value = replay;
    if (interruptions !== this.#interruptions) return;
    const isNew = txnsOf(replay).some((txn) => !this.#lastPlayed.includes(txn));
    // The replay of a crash would hide the state that the crash or the restart has just led to.
    const isOrdinary = replay.films.every(({ diagram }) => diagram.breaks.length === 0);
    if (mayPlay && isNew && isOrdinary && !(this.clip.value && this.pace.isReading.value)) await this.#play(replay);
  }

  async #play(replay: Replay): Promise<void> {
    this.#playing?.abort();
    this.#playing = new AbortController();
    const { signal } = this.#playing;
    this.#lastPlayed = txnsOf(replay);
    const wanted = replay.films.map(framesToReplay);
    const shown = replay.frames.flatMap(({ film, numbers }, number) =>
      wanted[film]?.includes(numbers[film] ?? 0) && !replay.isSkipped(number) ? number : [],
    );
    const captions = shown.map((number) => replay.captionAt(number));
    await this.pace.play(captions, signal, (place, share) => {
      this.clip.value = { replay, number: shown[place] as number, share };
    });
    if (!signal.aborted) this.#end();
  }

  #end(): void {
    this.#playing?.abort();
    if (this.clip.value) this.pace.reset();
    this.clip.value = undefined;
  }
}

/** Changes when a node crashes, hangs, returns or blocks, and when a link is cut or mended. */
function situationOf(status: Status): string {
  return JSON.stringify([status.links, status.nodes.map((node) => [node.epoch, conditionOf(node, status).word])]);
}

function txnsOf(replay: Replay | undefined): string[] {
  return replay?.films.map(({ diagram }) => diagram.txn) ?? [];
}

/** The page says by itself when the server does not answer, and the cards show the result without a replay. */
function readTrace(txn: string): Promise<Trace | undefined> {
  return ask<Trace>(`v1/traces/${part(txn)}`).catch(() => undefined);
}
