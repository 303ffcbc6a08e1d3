/**
 * Lets an ordinary folder take part in transactions. It is no node that could be asked for its vote, so the cluster is its
 * last agent (Samaras, Britton, Citron, Mohan 1993): the folder votes first, and the cluster's transaction decides for both.
 *
 * 1. Vote: all files are as they were read, the new bytes are on disk in `.ayes/staged`, and the intent is durable. It has the id of
 *    the transaction, and the digest of each file before and after.
 * 2. Decision: the transaction begins only now. It also writes the folder's row, and requires the version that the intent names.
 * 3. Publication: the old file gets a second name in `.ayes/kept`, the new one is renamed over it. Each step can be done again.
 *
 * Transactions take turns at these steps (`commit-order.ts`). In its turn, a transaction adopts the row's present version if no commit
 * has touched its files.
 *
 * After a crash the version of the row says how it ended. If it is still the old one, the folder writes the row itself: of the two
 * only one can commit, so a folder never presumes. Other programs hold no locks here: what they write between vote and publication
 * is found by its digest and kept in `.ayes/conflicts`, but for the microseconds between the last look and the rename.
 */

import { readdir } from "node:fs/promises";
import { sep } from "node:path";
import type { Check, ClientOperation } from "../../../actors/transaction.js";
import { AyesError, asAyesError, sentences } from "../../api/errors.js";
import type { FolderStatus } from "../../api/folders.js";
import type { Log } from "../../api/log.js";
import type { Result } from "../../api/operations.js";
import type { PreparedBranch } from "../../api/participants.js";
import { Rounds } from "../../async/background-loop.js";
import { type Deferred, deferred } from "../../async/deferred.js";
import { Lazy } from "../../async/lazy.js";
import { SingleFlight } from "../../async/single-flight.js";
import type { RowGround } from "../../cluster/addons.js";
import { timeOf } from "../../encoding/ids.js";
import { CommitOrder, isOvertaken } from "./commit-order.js";
import type { FolderDraft } from "./draft.js";
import { dropIntent, type Intent, readIntent, undoable, writeIntent } from "./intent.js";
import { type Layout, MARK_FILE, missing, onDisk } from "./layout.js";
import { forget, publish } from "./publication.js";
import { FolderRow } from "./row.js";
import { changedBy, examine, intentOf } from "./vote.js";

const AGAIN_MS = 1000;

/** The file in a folder that names its cluster. */
export type Mark = { cluster: string; id: string };

/** How a transaction ended, and the version of the folder's row after it; undefined: read it again. */
type Known = { committed: boolean; version: string | null | undefined };

export class AttachedFolder {
  readonly name: string;
  readonly layout: Layout;
  readonly mark: Mark;
  /** The data folder that owns the folder, if this cluster is a copy of it. A copy neither reads nor writes the folder. */
  readonly original: string | undefined;
  readonly order = new CommitOrder();
  readonly #row: FolderRow;
  readonly #log: Log | undefined;
  /** The last transaction whose failed publication was logged. The retries of each second add no entries. */
  #logged: string | undefined;
  /** The version of the row; `null` without a row, undefined when it must be read first. */
  #version: string | null | undefined;
  /** The transaction that changes it. */
  #holder: { txn: string; ended: Deferred } | undefined;
  /** The promise whose end is not known or not carried out yet. */
  #promised: Intent | undefined;
  readonly #loaded = new Lazy(() => this.#read());
  readonly #settling = new SingleFlight();
  #reason: string | undefined;
  /** Tries again while it is in doubt. */
  readonly #rounds = new Rounds(async () => {
    if (this.#promised && !this.#holder) await this.#settle().catch(() => undefined);
    return undefined;
  });
  #isClosed = false;

  constructor(
    name: string,
    layout: Layout,
    mark: Mark,
    ground: RowGround & { log?: Log | undefined },
    original?: string,
  ) {
    this.#log = ground.log;
    this.name = name;
    this.layout = layout;
    this.mark = mark;
    this.original = original;
    this.#row = new FolderRow(mark.id, ground);
  }

  /** Marks the folder as that of this cluster, durably. */
  static async claim(layout: Layout, mark: Mark): Promise<void> {
    await layout.make();
    layout.write(MARK_FILE, mark);
  }

  /** The owner of a folder, if it has one. */
  static owner(layout: Layout): Promise<Mark | undefined> {
    return layout.read<Mark>(MARK_FILE);
  }

  /** Finishes a transaction that was promised before a crash, and tries again later if its end is not known. */
  async open(): Promise<void> {
    try {
      await this.#load();
      if (this.#promised) await this.#settle();
    } catch {
      // `status` shows it, and transactions that need the folder are refused.
    }
  }

  /** Resolves with its version once no transaction is changing it. Rejects with `unavailable` when it cannot be used. */
  async ready(): Promise<string | null> {
    while (this.#holder) await this.#holder.ended.promise;
    await this.#load();
    if (this.#promised && !this.#holder) await this.#settle();
    if (this.#version === undefined) this.#version = await this.#row.version();
    return this.#version;
  }

  /**
   * Moves a draft on to the present version, unless a commit has touched its files. Call it in the draft's turn. If the folder cannot
   * be used, the draft keeps its version and the vote gives the reason. An undo is valid only for the version that it has read.
   */
  async rebase(draft: FolderDraft): Promise<void> {
    const version = await this.ready().catch(() => undefined);
    if (version !== undefined && draft.undoes === undefined && !isOvertaken(draft)) draft.version = version;
  }

  /** Votes: resolves when it has promised, on disk, all that the draft wants to write. Rejects with why it says no. */
  async vote(draft: FolderDraft, txn: string): Promise<void> {
    const isRead = draft.writes.size === 0;
    // Nobody waits here: the holder may be waiting for a folder that this transaction holds.
    const winner = this.#holder?.txn ?? (isRead ? undefined : this.#promised?.txn);
    if (winner !== undefined) throw changedBy(this.name, winner);
    if (isRead) return examine(draft, await this.ready());
    if (this.#version === undefined) throw changedBy(this.name, null);
    this.#holder = { txn, ended: deferred() };
    try {
      await this.#load();
      await examine(draft, this.#version);
      this.#promised = intentOf(draft, txn);
      writeIntent(this.layout, this.#promised);
    } catch (error) {
      await this.conclude(txn, "aborted");
      throw error;
    }
  }

  /** The operation and the check on the row with which this draft commits. */
  termsOf({ version, writes }: FolderDraft): { check: Check; operation: ClientOperation | undefined } {
    const operation = writes.size === 0 ? undefined : this.#row.changed(writes.size);
    return { check: this.#row.unchangedSince(version ?? null), operation };
  }

  /**
   * Call it when the transaction has ended, also for one that was promised before a crash. Resolves when its changes are
   * published, or will be tried again later.
   */
  async conclude(txn: string, outcome: Result["outcome"]): Promise<void> {
    const holder = this.#holder?.txn === txn ? this.#holder : undefined;
    if (!holder && this.#promised?.txn !== txn) return;
    const committed = outcome === "committed";
    if (outcome === "unknown") this.#retryLater(`the outcome of transaction ${txn} is not known yet`);
    else await this.#settle({ committed, version: committed ? txn : this.#version }).catch(() => undefined);
    if (!holder) return;
    holder.ended.resolve();
    this.#holder = undefined;
  }

  /** Whether a transaction is about to make a file of what was staged under this name. */
  needs(name: string): boolean {
    return this.#promised?.steps.some(({ staged }) => staged === name) ?? false;
  }

  /** A promise that is not carried out yet, also one that is under way. */
  get promised(): PreparedBranch | undefined {
    const txn = this.#promised?.txn;
    return txn === undefined
      ? undefined
      : { scope: this.mark.cluster, txn, store: this.name, since: timeOf(txn) ?? Date.now() };
  }

  async status(): Promise<FolderStatus> {
    const about = { name: this.name, dir: this.layout.dir };
    try {
      await this.#requireMark();
      const undo = await undoable(this.layout);
      const conflicts = await found(this.layout);
      const more = {
        ...(undo && { undo: { txn: undo.txn, files: undo.steps.length } }),
        ...(conflicts.length > 0 && { conflicts }),
      };
      if (this.#holder) return { ...about, state: "busy", ...more };
      if (!this.#promised) return { ...about, state: "ready", ...more };
      return { ...about, state: "in-doubt", reason: this.#reason ?? "the outcome has not been looked up yet", ...more };
    } catch (error) {
      return { ...about, state: "unavailable", reason: asAyesError(error).message };
    }
  }

  /** Waits for a transaction that is changing it. What is in doubt stays so until the folder is opened again. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#rounds.close();
    await this.#settling.running?.catch(() => undefined);
  }

  /** Checks each time that the folder is there; its promise is read once. */
  async #load(): Promise<void> {
    if (this.#isClosed) throw new AyesError("closed");
    await this.#requireMark();
    await this.#loaded.get().catch(onDisk);
  }

  async #read(): Promise<void> {
    await this.layout.make();
    const promised = await readIntent(this.layout);
    const undo = await undoable(this.layout);
    await this.layout.clear(new Set(promised?.steps.map(({ staged }) => staged)));
    await forget(this.layout, [promised?.txn, undo?.txn]);
    this.#promised = promised;
  }

  async #requireMark(): Promise<void> {
    if (this.original !== undefined) throw attachedToOriginal("unavailable", this);
    const owner = await AttachedFolder.owner(this.layout).catch(unreadable);
    if (owner?.cluster === this.mark.cluster && owner.id === this.mark.id) return;
    const state = owner ? "was replaced by another folder" : "is missing, or has lost its .ayes folder";
    throw new AyesError("unavailable", `folder ${JSON.stringify(this.name)} (${this.layout.dir}) ${state}`, {
      next: "put the folder back, or detach it",
    });
  }

  #settle(known?: Known): Promise<void> {
    return this.#settling.run(() =>
      this.#carryOut(known).catch((error: unknown) => {
        this.#retryLater(asAyesError(error).message);
        throw new AyesError("unavailable", `folder ${JSON.stringify(this.name)} is in doubt: ${this.#reason}`);
      }),
    );
  }

  async #carryOut(known?: Known): Promise<void> {
    const intent = this.#promised;
    if (!intent) return;
    if (!known && this.#isClosed) throw new AyesError("closed");
    const end = known ?? (await this.#row.decide(intent));
    if (!end) throw new AyesError("unavailable", `the outcome of transaction ${intent.txn} is not known yet`);
    if (end.committed) await publish(this.layout, intent).catch((error) => this.#failToPublish(intent, error));
    else await dropIntent(this.layout);
    // Otherwise a function may still want what it has staged.
    if (!known) await this.layout.sweep(intent.steps);
    if (end.committed) this.order.add(intent.steps);
    this.#version = end.version;
    this.#promised = undefined;
    this.#reason = undefined;
  }

  #failToPublish({ txn }: Intent, error: unknown): never {
    const state = `transaction ${txn} has committed, but folder ${JSON.stringify(this.name)} may still have old files`;
    const says = sentences(
      `${state}: ${asAyesError(error).message}`,
      "Remove the cause. Ayes tries again every second",
    );
    if (this.#logged !== txn)
      this.#log?.({ level: "error", event: "folder-not-published", says, folder: this.name, txn });
    this.#logged = txn;
    throw error;
  }

  /** Notes why it cannot be used now, and tries again soon. */
  #retryLater(reason: string): void {
    this.#reason = reason;
    this.#rounds.wake(AGAIN_MS);
  }
}

export function attachedToOriginal(
  code: "invalid" | "unavailable",
  { name, layout, original }: AttachedFolder,
): AyesError {
  const detail = `folder ${JSON.stringify(name)} (${layout.dir}) is attached to the cluster in ${original}, of which this cluster is a copy. Nothing was written to it`;
  const next = `attach another folder under this name. If this copy replaces the original, rename or delete ${original}, and attach the folder again`;
  return new AyesError(code, detail, { next });
}

/** Refuses a folder that is gone or that we may not read. */
function unreadable(error: unknown): never {
  throw new AyesError("unavailable", asAyesError(error).message);
}

/** Lists the files in `.ayes/conflicts`. */
async function found({ conflicts }: Layout): Promise<string[]> {
  const entries = await readdir(conflicts, { recursive: true }).catch(missing);
  const paths = (entries ?? []).map((path) => path.replaceAll(sep, "/"));
  return paths.filter((path) => path.includes("/")).sort();
}
