/**
 * Checks the storage of each node on this machine once a day, while the node serves. A disk can damage rows that nobody reads. A
 * file in the data folder records the progress, so the next run of the process continues an unfinished pass.
 */

import { statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { NodeId } from "../../../actors/transaction.js";
import { readText, writeDurably } from "../../../storage/guard.js";
import { vouchFor } from "../../../storage/lmdb/untouched.js";
import type { ScrubCursor } from "../../../storage/maintenance/scrub-slice.js";
import { DAMAGED_STORAGE, DAMAGES } from "../../api/error-codes.js";
import { asAyesError } from "../../api/errors.js";
import type { Log } from "../../api/log.js";
import { targetOf } from "../../nodes/node-spec.js";
import type { Child } from "../../nodes/supervisor/child.js";
import type { Supervisor } from "../../nodes/supervisor/supervisor.js";
import { messageOf, tryOr } from "../../support/thrown-values.js";
import type { Examiner, Examiners } from "../examiner/examiner.js";

type ScrubParts = { folder: string; supervisor: Supervisor; examiners: Examiners; log?: Log | undefined };
/** `checkedAt` is the end of the last complete pass. */
type Progress = { checkedAt?: number; cursor?: ScrubCursor | undefined };

const FILE = "scrub";
const DAY_MS = 86_400_000;
/** The delay after the start. Short-lived processes pay for a scrub only if their storage is older than a day. */
const FIRST_MS = { young: 60_000, old: 1000 };
const [POLL_MS, RETRY_MS] = [2000, 10 * 60_000];
/** A slice keeps LMDB from reusing pages, and takes a processor. */
const [SLICE_MS, PAUSE_MS] = [50, 150];
const SAVE_EVERY_MS = 5000;

export class Scrub {
  readonly #parts: ScrubParts;
  #progress = new Map<NodeId, Progress>();
  #isSaved = true;
  #timer: NodeJS.Timeout | undefined;

  constructor(parts: ScrubParts) {
    this.#parts = parts;
  }

  begin(): void {
    const { folder } = this.#parts;
    // An unreadable file only makes all nodes due.
    this.#progress = tryOr(new Map(), () => new Map(Object.entries(JSON.parse(readText(join(folder, FILE)) ?? "{}"))));
    const isYoung = this.#progress.size === 0 && tryOr(true, () => isRecent(statSync(join(folder, "nodes")).mtimeMs));
    this.#schedule(isYoung ? FIRST_MS.young : FIRST_MS.old);
  }

  /** When the last complete pass over a node has ended, in milliseconds since 1970. It is 0 before the first one. */
  checkedAt(node: NodeId): number {
    return Number(this.#progress.get(node)?.checkedAt) || 0;
  }

  /** Closing the examiners ends a pass that is running. */
  close(): void {
    clearTimeout(this.#timer);
    this.#save();
  }

  #schedule(afterMs: number): void {
    if (!this.#parts.examiners.isClosed) this.#timer = setTimeout(() => void this.#scrubDue(), afterMs).unref();
  }

  async #scrubDue(): Promise<void> {
    const { supervisor, examiners } = this.#parts;
    let afterMs = POLL_MS;
    for (const child of supervisor.children()) {
      const { self: node, machine } = child.spec;
      if (machine !== undefined || child.state !== "up" || isRecent(this.checkedAt(node))) continue;
      try {
        await examiners.start().closeAfter((examiner) => this.#pass(child, examiner));
      } catch (error) {
        afterMs = RETRY_MS;
        this.#warn("scrub-failed", `${node} was not scrubbed: ${messageOf(error)}. Ayes retries in ten minutes`, node);
      }
    }
    this.#schedule(afterMs);
  }

  async #pass(child: Child, examiner: Examiner): Promise<void> {
    const node = child.spec.self;
    for (let savedAt = Number.NEGATIVE_INFINITY; child.state === "up"; await sleep(PAUSE_MS)) {
      const cursor = await this.#slice(child, examiner);
      if (this.#parts.examiners.isClosed) return;
      this.#progress.set(node, cursor ? { checkedAt: this.checkedAt(node), cursor } : { checkedAt: Date.now() });
      this.#isSaved = false;
      if (!cursor) return this.#save();
      if (performance.now() - savedAt < SAVE_EVERY_MS) continue;
      this.#save();
      savedAt = performance.now();
    }
  }

  /** The verdict comes from the node's own start, which checks every page while nothing is written. */
  async #slice(child: Child, examiner: Examiner): Promise<ScrubCursor | undefined> {
    const { host, spec } = child;
    const slice = () => examiner.scrub(targetOf(spec), this.#progress.get(spec.self)?.cursor, SLICE_MS);
    try {
      // A read of the mark or the journal can overlap a write. Real damage is found again.
      return await slice().catch(slice);
    } catch (error) {
      // A repair or a compaction replaces the files of a node that it has stopped.
      if (child.host !== host || !DAMAGED_STORAGE.has(asAyesError(error).code)) throw error;
      this.#warn("scrub-finding", `${spec.self} is restarted for a full check: ${messageOf(error)}`, spec.self);
    }
    const release = await this.#parts.supervisor.keepDown(spec.self, "being checked");
    try {
      vouchFor(spec.folder, undefined);
    } finally {
      await release(true);
    }
    return undefined;
  }

  #save(): void {
    if (this.#isSaved) return;
    this.#isSaved = true;
    try {
      writeDurably(this.#parts.folder, FILE, `${JSON.stringify(Object.fromEntries(this.#progress))}\n`);
    } catch (error) {
      this.#warn("scrub-failed", `the scrub will repeat its work after a restart: ${messageOf(error)}`);
    }
  }

  /** The supervisor has logged the failure of a node that it has given up. */
  #warn(event: string, says: string, node?: NodeId): void {
    const { supervisor, examiners, log } = this.#parts;
    const isGivenUp = supervisor.children().some(({ spec, code }) => spec.self === node && DAMAGES.has(code));
    if (!examiners.isClosed && !isGivenUp) log?.({ level: "warn", event, says, ...(node && { node }) });
  }
}

/** A time far in the future comes from a wrong clock, and must not postpone the scrub. */
function isRecent(time: number): boolean {
  return Math.abs(Date.now() - time) < DAY_MS;
}
