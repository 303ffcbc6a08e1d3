/** Attaches folders to a cluster, and runs the transactions that they take part in. */

import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { ignoreHeld, retryHeld } from "../../../storage/system.js";
import { AyesError, sentences } from "../../api/errors.js";
import type { FolderStatus } from "../../api/folders.js";
import { DEFAULT_DEADLINE_MS } from "../../api/limits.js";
import type { Result } from "../../api/operations.js";
import type { ClusterFolders, FolderServiceOptions } from "../../cluster/addons.js";
import { holdsCluster, isDeleted, isSameFolder } from "../../cluster/maintenance/location.js";
import { newId } from "../../encoding/ids.js";
import { ofFreshId } from "../../encoding/results.js";
import type { KnownPromises } from "../../participants/recovery/in-doubt-list.js";
import { describe } from "../../support/json-shape.js";
import { checkName } from "../../validation/names.js";
import { checkTransaction } from "../../validation/transactions.js";
import { AttachedFolder, attachedToOriginal } from "./attached-folder.js";
import { FolderBranch } from "./branch.js";
import type { About, AttachedFolders, FolderCapabilities, FolderPart, FolderPatience } from "./capabilities.js";
import { FolderDraft } from "./draft.js";
import { takeTurn } from "./folder-turn.js";
import { commitWithFolders } from "./folders-only.js";
import { keptFile, readIntent, undoable } from "./intent.js";
import { Layout } from "./layout.js";
import { digest } from "./plain-file.js";
import { checkPlace, type Registered, readFolders, writeFolders } from "./registry.js";
import { FolderRow } from "./row.js";
import { FolderStagings } from "./staging.js";
import { requireEmptied } from "./vote.js";

export class FolderService implements ClusterFolders, AttachedFolders {
  readonly capabilities: FolderCapabilities = { folders: this };
  readonly #options: FolderServiceOptions;
  readonly #folders = new Map<string, AttachedFolder>();
  /** The last call that attaches or detaches: they run one after the other. */
  #last: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  constructor(options: FolderServiceOptions) {
    this.#options = options;
  }

  /**
   * Resolves the transactions that were prepared before a crash, if their outcomes are known. The nodes must be serving. In a copy, the
   * folders stay attached to the data folder `copiedFrom`.
   */
  async begin(copiedFrom: string | undefined): Promise<void> {
    const { data, log } = this.#options;
    const stored = readFolders(data);
    for (const { original = copiedFrom, ...known } of stored) {
      const isOwn = original === undefined || (await this.#replaces(original, known));
      const folder = this.#folderOf(isOwn ? known : { ...known, original });
      this.#folders.set(known.name, folder);
      if (isOwn) continue;
      const { message, next } = attachedToOriginal("unavailable", folder);
      log?.({ level: "warn", event: "folder-copied", says: sentences(message, next) });
    }
    if (stored.some(({ name, original }) => original !== this.of(name).original)) this.save();
    await Promise.all([...this.#folders.values()].map((folder) => folder.open()));
  }

  /** A copy is the original if it has taken its place. It also is if the original is deleted, and has not changed the folder since the copy. */
  async #replaces(original: string, { id, dir }: Registered): Promise<boolean> {
    const { data, cluster } = this.#options;
    if (isSameFolder(original, data)) return true;
    if (!isDeleted(original, data, cluster)) return false;
    const layout = new Layout(dir);
    return Promise.all([new FolderRow(id, this.#options).version(), readIntent(layout), undoable(layout)]).then(
      ([version, ...changes]) => changes.every((change) => !change || change.txn <= (version ?? "")),
      () => false,
    );
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#folders.values()].map((folder) => folder.close()));
  }

  /** The folder of this name. Throws `not-found`. */
  of(name: unknown): AttachedFolder {
    const folder = typeof name === "string" ? this.#folders.get(name) : undefined;
    if (folder) return folder;
    throw new AyesError("not-found", `there is no attached folder named ${describe(name)}`);
  }

  attach(name: string, dir: string): Promise<FolderStatus> {
    return this.#inOrder(async () => {
      const { data, cluster } = this.#options;
      checkName(name, "folder");
      // A copy replaces the folder that it has inherited under this name.
      const others = this.#registered().filter((one) => one.name !== name || one.original === undefined);
      const place = checkPlace(dir, name, data, others);
      const known = this.#folders.get(name);
      if (known && known.original === undefined) return known.status();
      if (known?.original && known.layout.dir === place && holdsCluster(known.original, cluster))
        throw attachedToOriginal("invalid", known);
      const layout = new Layout(place);
      const owner = await AttachedFolder.owner(layout);
      this.#requireFree(owner, place, others);
      const id = owner?.id ?? newId();
      await AttachedFolder.claim(layout, { cluster, id }).catch((error: Error) => {
        throw new AyesError("invalid", `cannot write to ${place}: ${error.message}`);
      });
      const folder = this.#folderOf({ name, id, dir: place });
      writeFolders(data, [...others, { name, id, dir: place }]);
      this.#folders.set(name, folder);
      await folder.open();
      return folder.status();
    });
  }

  detach(name: string): Promise<void> {
    return this.#inOrder(async () => {
      const folder = this.of(name);
      const { state, reason } = await folder.status();
      if (state === "busy" || state === "in-doubt") {
        throw new AyesError(
          "unavailable",
          `cannot detach folder ${JSON.stringify(name)} while it is ${state === "busy" ? state : "in doubt"}${reason ? `: ${reason}` : ""}`,
          { next: "try again when its transaction has ended" },
        );
      }
      this.#folders.delete(name);
      this.save();
      await folder.close();
      // One that is gone, or another one's, keeps what it has.
      if (state === "ready") await clean(folder.layout);
    });
  }

  /** Promises that folders have not carried out yet. */
  get promised(): KnownPromises[] {
    return [...this.#folders.values()].flatMap(({ name, promised }) => {
      return promised ? [{ store: name, lane: `folder ${name}`, promised: [promised] }] : [];
    });
  }

  async list(): Promise<FolderStatus[]> {
    this.#requireOpen();
    return Promise.all([...this.#folders.values()].map((folder) => folder.status()));
  }

  async undo(name: string): Promise<Result> {
    this.#requireOpen();
    const folder = this.of(name);
    const stagings = new FolderStagings();
    try {
      const draft = new FolderDraft(folder, stagings);
      draft.version = await folder.ready();
      const last = await undoable(folder.layout);
      if (!last) throw new AyesError("not-found", `there is nothing to undo in folder ${JSON.stringify(name)}`);
      draft.undoes = last.txn;
      for (const [index, { path: place, before, after }] of last.steps.entries()) {
        const path = place.normalize("NFC");
        draft.places.set(path, place);
        const kept = keptFile(folder.layout, last.txn, index);
        if (before !== null && (await digest(kept))?.digest !== before) {
          throw new AyesError(
            "not-found",
            `cannot undo the transaction, because the saved copy of ${JSON.stringify(path)} is missing or was changed`,
            { file: path, next: "restore the file from a backup" },
          );
        }
        draft.seen.set(path, after);
        draft.writes.set(path, before === null ? null : await stagings.takeFile(folder.layout, kept, before));
      }
      const part = await this.partOf([draft], { patienceMs: () => DEFAULT_DEADLINE_MS });
      if (part.refusal) return { outcome: "aborted", txn: part.txn, why: part.refusal };
      return await commitWithFolders(part, () => part.send(checkTransaction([]))).finally(part.leave);
    } finally {
      await this.release(stagings);
    }
  }

  /**
   * Waits for the turn at these folders. Resolves with their votes, and what commits a transaction that decides for them, too. Rejects
   * with `path-taken` when a file is to stand where a folder with other files is.
   */
  async partOf(
    drafts: readonly FolderDraft[],
    { txn, protocol, ...patience }: About & FolderPatience,
  ): Promise<FolderPart> {
    const id = txn ?? this.#options.freshId(protocol);
    for (const draft of drafts) if (draft.undoes === undefined) await requireEmptied(draft);
    const voters = drafts.map((draft) => ({
      label: `folder ${JSON.stringify(draft.folder.name)}`,
      branch: new FolderBranch(draft, id),
    }));
    const turn = await takeTurn(drafts, patience);
    return { ...turn, txn: id, voters, send: this.#sender(id, drafts) };
  }

  /** Call it when a function has ended for good. Promises stay. */
  release(stagings: FolderStagings): Promise<unknown> | undefined {
    const folders = [...this.#folders.values()];
    return stagings.release((layout, name) => folders.some((one) => one.layout === layout && one.needs(name)));
  }

  /** A transaction that is sent again has the same id, so only the first time it is certain to be new. */
  #sender(txn: string, drafts: readonly FolderDraft[]): FolderPart["send"] {
    const terms = drafts.map((draft) => draft.folder.termsOf(draft));
    const rows = terms.flatMap(({ operation }) => operation ?? []);
    let isFresh = true;
    return async (transaction) => {
      const checked = this.#options.complete({ ...transaction, id: txn });
      const checks = [...checked.checks, ...terms.map(({ check }) => check)];
      const wasFresh = isFresh;
      isFresh = false;
      const all = { ...checked, id: txn, operations: [...checked.operations, ...rows], checks };
      const result = await this.#options.run(all);
      return asConflict(wasFresh ? ofFreshId(result) : result, drafts);
    };
  }

  #requireFree(owner: { cluster: string; id: string } | undefined, place: string, others: readonly Registered[]): void {
    if (!owner) return;
    const { cluster } = this.#options;
    if (owner.cluster !== cluster) {
      const help = `detach it from that cluster, or delete ${join(place, ".ayes")} if that cluster no longer exists`;
      throw new AyesError("invalid", `${place} is attached to another cluster (${owner.cluster})`, { next: help });
    }
    const other = others.find(({ id }) => id === owner.id);
    if (!other) return;
    const help = `if it is a copy of that folder, delete ${join(place, ".ayes")}`;
    throw new AyesError("invalid", `${place} has the same id as the attached folder ${other.dir}`, {
      next: help,
    });
  }

  save(): void {
    writeFolders(this.#options.data, this.#registered());
  }

  #registered(): Registered[] {
    return [...this.#folders.values()].map(({ name, mark, layout, original }) => ({
      name,
      id: mark.id,
      dir: layout.dir,
      original,
    }));
  }

  #folderOf({ name, id, dir, original }: Registered): AttachedFolder {
    return new AttachedFolder(name, new Layout(dir), { cluster: this.#options.cluster, id }, this.#options, original);
  }

  #requireOpen(): void {
    if (this.#isClosed) throw new AyesError("closed");
  }

  #inOrder<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#last.then(() => {
      this.#requireOpen();
      return work();
    });
    this.#last = done.catch(() => undefined);
    return done;
  }
}

/** Keeps programs from changing the rows of folders: without its row a folder is lost. */
function asConflict(result: Result, drafts: readonly FolderDraft[]): Result {
  if (result.outcome !== "aborted") return result;
  const { code, key, file, range, ...about } = result.why;
  const isOurs = key === undefined && file === undefined && range === undefined;
  if (!isOurs || (code !== "conflict" && code !== "check-failed")) return result;
  const names = drafts.map(({ folder }) => JSON.stringify(folder.name)).join(", ");
  return { ...result, why: { ...about, code: "conflict", detail: `a concurrent write to folder ${names}` } };
}

/** Makes it an ordinary folder again. Files in `.ayes/conflicts` stay for a person to look at. */
async function clean({ own, conflicts }: Layout): Promise<void> {
  // On Windows, a reader of a replaced file keeps an empty folder from being removed.
  const remove = (path: string): Promise<void> =>
    retryHeld(() => rm(path, { recursive: true, force: true })).catch(ignoreHeld);
  const kept = await readdir(conflicts).catch(() => []);
  for (const name of await readdir(own)) {
    if (name !== "conflicts" || kept.length === 0) await remove(join(own, name));
  }
  if (kept.length === 0) await remove(own);
}
