/**
 * Publishes the files of a committed transaction in an attached folder. After a crash each step can be done again with the
 * same result; the intent is removed only when all files are on disk.
 */

import type { Stats } from "node:fs";
import { lstat, mkdir, readdir, rm, rmdir } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { asideIn, fileReplaced, folderFlushed, ignoreHeld, removeOpenFile } from "../../../storage/system.js";
import { AyesError } from "../../api/errors.js";
import { eachOf } from "../../async/each-of.js";
import { messageOf } from "../../support/thrown-values.js";
import { giveSecondName, takeOver } from "./attributes.js";
import { type Intent, keptFile, retireIntent, type Step } from "./intent.js";
import { type Layout, missing } from "./layout.js";
import { digest, parentsOf } from "./plain-file.js";

const AT_ONCE = 16;

/** Resolves when the folder is as promised, on disk, and the intent is what can be undone. */
export async function publish(layout: Layout, intent: Intent): Promise<void> {
  const publication = new Publication(layout, intent.txn);
  await mkdir(join(layout.kept, intent.txn), { recursive: true, mode: 0o700 });
  await publication.all(intent.steps);
  await flush(layout, intent);
  await retireIntent(layout);
  await forget(layout, intent.undoes === undefined ? [intent.txn] : []);
}

/** Removes what earlier transactions have kept, except for these. What a reader on Windows holds stays until the next call. */
export async function forget({ kept }: Layout, but: readonly (string | undefined)[]): Promise<void> {
  for (const txn of await readdir(kept)) {
    if (!but.includes(txn)) await rm(join(kept, txn), { recursive: true, force: true }).catch(ignoreHeld);
  }
}

type Numbered = Step & { index: number };

class Publication {
  readonly #layout: Layout;
  readonly #txn: string;
  /** By the number of a step: what its file will replace, as it was when all was ready for that. */
  readonly #ready = new Map<number, Stats | undefined>();

  constructor(layout: Layout, txn: string) {
    this.#layout = layout;
    this.#txn = txn;
  }

  /** Other programs see old files beside new ones only while names change, so all that takes time comes before or after that. */
  async all(steps: readonly Step[]): Promise<void> {
    const numbered = steps.map((step, index): Numbered => ({ ...step, index }));
    const removed = numbered.filter(({ after }) => after === null);
    const replaced = numbered.filter(({ after }) => after !== null);
    await forSteps(replaced, (step) => this.#prepare(step));
    await forSteps(removed, (step) => this.#remove(step));
    await this.#makeFolders(replaced);
    await forSteps(replaced, (step) => this.#replace(step));
    await forSteps(removed, (step) => this.#compareKept(step));
    for (const step of removed) await this.#prune(step.path);
  }

  /** Without a staged file it was replaced before a crash. */
  async #prepare({ path, before, staged, index }: Numbered): Promise<void> {
    const source = join(this.#layout.staged, staged ?? "");
    const fresh = await lstat(source).catch(missing);
    if (!fresh) return;
    const target = join(this.#layout.dir, path);
    const found = await lstat(target).catch(missing);
    if (found?.isFile()) await this.#keep(target, index);
    this.#ready.set(index, await lstat(target).catch(missing));
    if (!found?.isFile()) return;
    await this.#compareKept({ index, before });
    // Undo puts the old file itself back, with its attributes.
    if (fresh.nlink === 1) await takeOver(source, target, found);
  }

  /**
   * A reader sees the old file or the new one. On Windows, an open or read-only file moves aside first, so its name is missing for a
   * moment. After a crash in that moment the old file is still kept, and the new one is still staged.
   */
  async #replace(step: Numbered): Promise<void> {
    const { path, staged, index } = step;
    if (!this.#ready.has(index)) return;
    const target = join(this.#layout.dir, path);
    const found = await lstat(target).catch(missing);
    if (!isSame(found, this.#ready.get(index))) await this.#prepare(step);
    if (found?.isDirectory()) await removeEmpty(target);
    if (found && !found.isFile() && (await lstat(target).catch(missing))) await this.#set(target, index);
    await fileReplaced(join(this.#layout.staged, staged ?? ""), target, asideIn(join(this.#layout.kept, this.#txn)));
  }

  /** Done once the old file is kept: what stands there then comes from another program. A folder is no file. */
  async #remove({ path, index }: Numbered): Promise<void> {
    const target = join(this.#layout.dir, path);
    const kept = keptFile(this.#layout, this.#txn, index);
    if (await lstat(kept).catch(missing)) return;
    const found = await lstat(target).catch(missing);
    if (!found || found.isDirectory()) return;
    if (found.isFile()) await fileReplaced(target, kept);
    else await this.#set(target, index);
  }

  async #keep(file: string, index: number): Promise<void> {
    const kept = keptFile(this.#layout, this.#txn, index);
    removeOpenFile(kept, dirname(kept));
    await giveSecondName(file, kept);
  }

  /** Leaves what another program has written since the vote out of what can be undone. */
  async #compareKept({ index, before }: Pick<Numbered, "index" | "before">): Promise<void> {
    const kept = keptFile(this.#layout, this.#txn, index);
    const found = await digest(kept);
    if (found && found.digest !== before) await this.#set(kept, index);
  }

  /** Makes the folders that the files lie in. */
  async #makeFolders(steps: readonly Numbered[]): Promise<void> {
    const known = new Set<string>();
    for (const { path, index } of steps) {
      if (!this.#ready.has(index)) continue;
      for (const parent of parentsOf(path)) {
        if (known.has(parent)) continue;
        known.add(parent);
        const folder = join(this.#layout.dir, parent);
        const found = await lstat(folder).catch(missing);
        if (found?.isDirectory()) continue;
        if (found) await this.#set(folder, index);
        await mkdir(folder);
      }
    }
  }

  /** Moves a file that another program has written to `.ayes/conflicts`, where a person finds it. */
  async #set(found: string, index: number): Promise<void> {
    const folder = join(this.#layout.conflicts, this.#txn);
    await mkdir(folder, { recursive: true, mode: 0o700 });
    for (let copy = 0; ; copy += 1) {
      const place = join(folder, `${index}.${copy}-${basename(found)}`);
      if (await lstat(place).catch(missing)) continue;
      return fileReplaced(found, place);
    }
  }

  /** A folder that is not empty, or is gone, stays as it is. */
  async #prune(path: string): Promise<void> {
    for (const parent of parentsOf(path).reverse()) {
      const pruned = await rmdir(join(this.#layout.dir, parent)).then(
        () => true,
        () => false,
      );
      if (!pruned) return;
    }
  }
}

/** An error of the system may name only a file in `.ayes`, so this adds the user's name for it. */
async function forSteps(steps: readonly Numbered[], work: (step: Numbered) => Promise<void>): Promise<void> {
  await eachOf(steps, AT_ONCE, (step) =>
    work(step).catch((error: unknown) => {
      throw new AyesError("unavailable", `cannot publish ${JSON.stringify(step.path)}: ${messageOf(error)}`);
    }),
  );
}

/** Whether it is the file that it was. To give it a second name changes its ctime. */
function isSame(found: Stats | undefined, before: Stats | undefined): boolean {
  if (!found || !before) return found === before;
  return found.ino === before.ino && found.size === before.size && found.mtimeMs === before.mtimeMs;
}

/** Removes a folder that has nothing but folders in it. */
async function removeEmpty(folder: string): Promise<void> {
  for (const entry of await readdir(folder, { withFileTypes: true })) {
    if (entry.isDirectory()) await removeEmpty(join(folder, entry.name));
  }
  await rmdir(folder).catch(() => undefined);
}

/** Makes the names in all changed folders durable. */
async function flush({ dir, staged, kept, conflicts }: Layout, { txn, steps }: Intent): Promise<void> {
  const changed = new Set(steps.flatMap(({ path }) => parentsOf(path).map((parent) => join(dir, parent))));
  const own = [dir, staged, kept, join(kept, txn), conflicts, join(conflicts, txn)];
  for (const folder of [...changed, ...own]) await folderFlushed(folder).catch(missing);
}
