/**
 * A custom participant: a store of named objects. Each object is a file in a folder that any number of processes can share.
 *
 * A branch writes its files to a folder in `staged/`. To prepare, it renames that folder into `prepared/`, where every process can
 * find it. To commit, it moves the files into `objects/`. Each step is safe to repeat after a crash. There are no locks: if two
 * transactions change the same object, the last commit wins.
 */

import { mkdir, open, readdir, readFile, rename, rm, rmdir, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { BranchId, CustomBranch, CustomParticipant, Ending, Finding, PreparedBranch } from "ayes";

const DAY_MS = 86_400_000;

export class ObjectStore implements CustomParticipant<Objects> {
  readonly objects: string;
  readonly #staged: string;
  readonly #prepared: string;

  constructor(dir: string) {
    this.objects = join(dir, "objects");
    this.#staged = join(dir, "staged");
    this.#prepared = join(dir, "prepared");
  }

  /** Ayes calls this before the first transaction. It creates missing folders, and removes staged files that a crash has left. */
  async check(): Promise<Finding[]> {
    try {
      for (const folder of [this.objects, this.#staged, this.#prepared]) await mkdir(folder, { recursive: true });
      for (const name of await readdir(this.#staged)) {
        const folder = join(this.#staged, name);
        // No transaction runs for a day, so nothing uses this folder any more.
        if ((await stat(folder)).mtimeMs < Date.now() - DAY_MS) await rm(folder, { recursive: true });
      }
      return [];
    } catch (error) {
      const next = "choose a folder that this process can write to";
      return [{ prevents: true, says: `objects cannot be stored: ${(error as Error).message}`, next }];
    }
  }

  async begin(id: BranchId): Promise<ObjectBranch> {
    const staged = join(this.#staged, nameOf(id));
    await mkdir(staged, { recursive: true });
    return new ObjectBranch(this, id, staged);
  }

  /** Prepares the staged files of a branch. After the last flush, they survive a power failure. */
  async prepareFiles(id: BranchId, staged: string): Promise<void> {
    await flush(staged);
    await rename(staged, join(this.#prepared, nameOf(id)));
    await flush(this.#prepared);
  }

  /** Lists the prepared branches. Recovery uses this list to finish the transactions of a process that has crashed. */
  async prepared(scope?: string): Promise<PreparedBranch[]> {
    const found: PreparedBranch[] = [];
    for (const name of await readdir(this.#prepared)) {
      const [itsScope = "", txn = "", store = ""] = name.split(",");
      const about = await stat(join(this.#prepared, name)).catch(ignoreMissing);
      if (!about || (scope !== undefined && itsScope !== scope)) continue;
      found.push({ scope: itsScope, txn, store, since: about.mtimeMs });
    }
    return found;
  }

  /** Commits or rolls back a prepared branch. Another process may be doing the same, so a missing file is not an error. */
  async end(id: BranchId, ending: Ending): Promise<void> {
    const prepared = join(this.#prepared, nameOf(id));
    const names = await readdir(prepared).catch(ignoreMissing);
    if (!names) return;
    for (const name of names) {
      const file = join(prepared, name);
      await (ending === "committed" ? rename(file, join(this.objects, name)) : rm(file)).catch(ignoreMissing);
    }
    // The branch must stay prepared until its objects are on disk.
    await flush(this.objects);
    await rmdir(prepared).catch(ignoreMissing);
    await flush(this.#prepared);
  }
}

class ObjectBranch implements CustomBranch<Objects> {
  readonly handle: Objects;
  readonly #store: ObjectStore;
  readonly #id: BranchId;
  readonly #staged: string;

  constructor(store: ObjectStore, id: BranchId, staged: string) {
    this.handle = new Objects(store.objects, staged);
    this.#store = store;
    this.#id = id;
    this.#staged = staged;
  }

  /** Votes. Ayes does not call `end` after "unchanged" or after an error, so this method cleans up in both cases. */
  async prepare(): Promise<"prepared" | "unchanged"> {
    try {
      const isChanged = (await readdir(this.#staged)).length > 0;
      if (isChanged) await this.#store.prepareFiles(this.#id, this.#staged);
      else await rmdir(this.#staged);
      return isChanged ? "prepared" : "unchanged";
    } catch (error) {
      await this.end("aborted");
      throw error;
    }
  }

  /** With "unknown", a prepared branch stays prepared. Recovery resolves it once the outcome is known. */
  async end(ending: Ending | "unknown"): Promise<void> {
    await rm(this.#staged, { recursive: true, force: true });
    if (ending !== "unknown") await this.#store.end(this.#id, ending);
  }
}

/** What a transaction function gets from `t.join`. */
export class Objects {
  readonly #objects: string;
  readonly #staged: string;

  constructor(objects: string, staged: string) {
    this.#objects = objects;
    this.#staged = staged;
  }

  async put(name: string, text: string): Promise<void> {
    await writeFile(join(this.#staged, checkName(name)), text, { flush: true });
  }

  /** Returns this transaction's own write if there is one, and otherwise the last committed text. */
  async get(name: string): Promise<string | undefined> {
    const written = await readFile(join(this.#staged, checkName(name)), "utf8").catch(ignoreMissing);
    return written ?? readFile(join(this.#objects, name), "utf8").catch(ignoreMissing);
  }
}

function nameOf({ scope, txn, store }: BranchId): string {
  return [scope, txn, store].join(",");
}

function checkName(name: string): string {
  if (/^\w[\w.-]{0,99}$/.test(name)) return name;
  throw new Error(`an object's name must be 1 to 100 letters, digits, ".", "_" and "-", not ${JSON.stringify(name)}`);
}

/** Flushes a folder's entries to disk, so that new and renamed files survive a power failure. */
async function flush(folder: string): Promise<void> {
  const handle = await open(folder);
  await handle.sync().finally(() => handle.close());
}

function ignoreMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== "ENOENT") throw error;
}
