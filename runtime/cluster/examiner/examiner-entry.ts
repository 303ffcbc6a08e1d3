/** The process that examines one store, and copies it. Its work takes neither the time nor the memory of the application. */

import { setImmediate as breathe } from "node:timers/promises";
import { Broken } from "../../../actors/protocol.js";
import type { Key, Position, TxnId } from "../../../actors/transaction.js";
import { packed } from "../../../storage/codec.js";
import { isFull } from "../../../storage/lmdb/space.js";
import { type Copied, type Copy, compactStore, copyStore, renewCopy } from "../../../storage/maintenance/copy.js";
import { type Examination, entriesIn, examine } from "../../../storage/maintenance/examination.js";
import { historyOf, latestOf, type Wanted } from "../../../storage/maintenance/history.js";
import { type ScrubCursor, scrubSlice } from "../../../storage/maintenance/scrub-slice.js";
import { type Memory, type RowPage, SettledSnapshot } from "../../../storage/maintenance/settled-snapshot.js";
import { Snapshot, type Target } from "../../../storage/maintenance/snapshot.js";
import { isOutOfSpace } from "../../../storage/system.js";
import type { ErrorCode } from "../../api/error-codes.js";
import { asAyesError } from "../../api/errors.js";
import { endAtOnce } from "../../support/child-programs.js";
import { tryOr } from "../../support/thrown-values.js";
import { type ContentExamination, examineContents, type Needed, neededBy } from "./content-examination.js";

/** Orders: first `open`, then one after the other. All are carried out on one snapshot. */
export type Order =
  | { open: Target }
  /** Needs no `open`, and holds its own snapshot only while it runs. */
  | { scrub: Target; cursor: ScrubCursor | undefined; ms: number }
  | { examine: true }
  | { entries: number[] }
  | { latest: Key[] }
  | { past: Wanted }
  | { copy: Copy }
  /** Writes the store anew into this folder, as small as it can be. It ends the snapshot, because Windows replaces no open store. */
  | { compact: string }
  /** Lists the transactions that are promised and not decided. */
  | { promised: true }
  /** Reads the data page by page, with the writes of these promised transactions: they have committed. */
  | { settled: TxnId[] }
  /** Lists how transactions ended; these promised ones have committed. */
  | { remembered: TxnId[] }
  /** Brings an earlier copy up to this snapshot. */
  | { renew: Copy }
  /** Lists the contents that files need. */
  | { needed: true }
  /**
   * Compares the contents. The snapshot is released first, since this may take long. `promised`: keys that undecided
   * transactions write.
   */
  | { contents: { promised: Key[] } };

export type Answers = {
  open: { size: number; clock: Position };
  scrub: ScrubCursor | undefined;
  examine: Examination;
  entries: [Key, number][];
  latest: [Key, Position][];
  /** A packed `StorePast`. */
  past: Uint8Array;
  copy: Copied;
  compact: Copied;
  promised: TxnId[];
  settled: RowPage | undefined;
  remembered: Memory;
  /** Undefined when the copy has to be made anew. */
  renew: Copied | undefined;
  needed: { bytes: number };
  contents: ContentExamination;
};

export type ExaminerMessage =
  | { ready: true }
  /** In rows, or in bytes of contents. */
  | { progress: number }
  | { done: unknown }
  | { failed: { code: ErrorCode; message: string } };

let snapshot: Snapshot | undefined;
let settled: SettledSnapshot | undefined;
let folder = "";
let needed: Needed[] = [];

function send(message: ExaminerMessage): void {
  // If the program is gone, this process ends when the pipe closes.
  if (process.connected) process.send?.(message, undefined, undefined, () => undefined);
}

async function obey(order: Order): Promise<unknown> {
  if ("open" in order) {
    letGo();
    folder = order.open.folder;
    snapshot = new Snapshot(order.open);
    return { size: snapshot.size, clock: snapshot.progress.reach.clock };
  }
  if ("contents" in order) {
    letGo();
    return examineContents(folder, needed, order.contents.promised, (bytes) => send({ progress: bytes }));
  }
  if ("scrub" in order) return scrubSlice(order.scrub, order.cursor, order.ms);
  if (!snapshot) throw new Error("nothing is open");
  if ("copy" in order) return write(order.copy.folder, copyStore(snapshot, order.copy));
  if ("compact" in order) return write(order.compact, compactStore(snapshot, order.compact)).finally(letGo);
  if ("promised" in order || "settled" in order || "remembered" in order) return settle(order, snapshot);
  if ("renew" in order) return write(order.renew.folder, renewCopy(snapshot, order.renew));
  if ("needed" in order) {
    needed = await run(neededBy(snapshot));
    return { bytes: needed.reduce((sum, { content }) => sum + content.size, 0) };
  }
  if ("latest" in order) return run(latestOf(snapshot, order.latest));
  if ("past" in order) return packed(await run(historyOf(snapshot, order.past)));
  if ("entries" in order) return run(entriesIn(snapshot, order.entries));
  return run(examine(snapshot));
}

type Settling = Extract<Order, { promised: true } | { settled: TxnId[] } | { remembered: TxnId[] }>;

async function settle(order: Settling, found: Snapshot): Promise<unknown> {
  settled ??= new SettledSnapshot(found);
  if ("promised" in order) return run(settled.promised());
  return "settled" in order ? settled.next(order.settled) : settled.memory(order.remembered);
}

function letGo(): void {
  snapshot?.close();
  snapshot = undefined;
  settled = undefined;
}

/** Lets messages about progress leave between two steps. */
async function run<T>(work: Generator<number, T>): Promise<T> {
  for (;;) {
    const step = work.next();
    if (step.done) return step.value;
    send({ progress: step.value });
    await breathe();
  }
}

/** Others can take the room of a copy after it was measured. LMDB reports the short write that follows as an I/O error. */
function write<T>(draft: string, work: Generator<number, T>): Promise<T> {
  return run(work).catch((error: unknown) => {
    if (error instanceof Broken || !(isOutOfSpace(error) || tryOr(false, () => isFull(draft)))) throw error;
    throw new Broken("disk-full", `the disk has no room left for the copy in ${draft}. The original is unchanged`);
  });
}

function failureOf(error: unknown): { code: ErrorCode; message: string } {
  const { code, message } = asAyesError(error);
  return { code: error instanceof Broken ? code : "storage-failed", message };
}

// A service that is stopped may signal all of its processes. This one is ended by the program that asks.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => undefined);
process.on("disconnect", () => {
  // While a snapshot is open, the owner of the store cannot use its pages again.
  letGo();
  endAtOnce();
});
process.on("message", (order: Order) => {
  void obey(order)
    .then((done) => send({ done }))
    .catch((error: unknown) => send({ failed: failureOf(error) }));
});
send({ ready: true });
