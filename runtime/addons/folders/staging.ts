/** Stages files in attached folders for the attempts of one function: on disk, and not visible yet. */

import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { open, rm } from "node:fs/promises";
import { join } from "node:path";
import { AyesError } from "../../api/errors.js";
import { newId } from "../../encoding/ids.js";
import type { Source } from "../../encoding/source.js";
import { giveSecondName } from "./attributes.js";
import { type Layout, onDisk } from "./layout.js";

/** Bytes under a name of their own in `staged/`, on disk. */
export type Staged = { name: string; digest: string };

/** Runs work that moves bytes, and counts them. */
export type Moving = <T>(work: (count: (bytes: number) => void) => Promise<T>) => Promise<T>;

export class FolderStagings {
  readonly moving: Moving;

  /** A stream can be read only once, but a retry or a second path may need its content again. */
  readonly #streams = new Map<Source, { layout: Layout; path: string; staged: Promise<Staged> }>();
  readonly #all: { layout: Layout; name: string }[] = [];
  #isOver = false;

  constructor(moving: Moving = (work) => work(() => undefined)) {
    this.moving = moving;
  }

  /** Takes the whole source. */
  async take(layout: Layout, path: string, source: Source): Promise<Staged> {
    const first = this.#streams.get(source);
    if (!first) {
      const staged = this.#write(layout, source);
      if (!source.isInMemory) this.#streams.set(source, { layout, path, staged });
      return staged;
    }
    const staged = await first.staged;
    if (first.layout.dir === layout.dir && first.path === path) return staged;
    // The commit renames a staged file, so another path needs a copy.
    return this.#write(layout, chunksOf(join(first.layout.staged, staged.name)));
  }

  /** Takes a file that is on disk already. */
  async takeFile(layout: Layout, file: string, digest: string): Promise<Staged> {
    const name = this.#name(layout);
    await giveSecondName(file, join(layout.staged, name));
    return { name, digest };
  }

  /** When the function has ended for good. The files of a prepared transaction stay. */
  release(isPromised: (layout: Layout, name: string) => boolean): Promise<unknown> | undefined {
    this.#isOver = true;
    const left = this.#all.filter(({ layout, name }) => !isPromised(layout, name));
    if (left.length === 0) return undefined;
    // Files that cannot be removed here are swept when the folder is opened next.
    return Promise.all(left.map(({ layout, name }) => rm(join(layout.staged, name), { force: true }).catch(() => {})));
  }

  #write(layout: Layout, source: AsyncIterable<Uint8Array>): Promise<Staged> {
    return this.moving((count) => this.#writeAll(layout, source, count));
  }

  async #writeAll(layout: Layout, source: AsyncIterable<Uint8Array>, count: (bytes: number) => void): Promise<Staged> {
    const name = this.#name(layout);
    const handle = await open(join(layout.staged, name), "wx").catch(onDisk);
    try {
      const hash = createHash("sha256");
      for await (const piece of source) {
        if (this.#isOver)
          throw new AyesError(
            "invalid",
            "the transaction function returned before a file was completely written. Await every write",
          );
        hash.update(piece);
        await handle.writeFile(piece).catch(onDisk);
        count(piece.length);
      }
      await handle.datasync().catch(onDisk);
      return { name, digest: hash.digest("hex") };
    } finally {
      await handle.close();
    }
  }

  #name(layout: Layout): string {
    const name = newId();
    this.#all.push({ layout, name });
    return name;
  }
}

/** Opens the file at the first read, so that an error has a listener. */
async function* chunksOf(file: string): AsyncGenerator<Uint8Array> {
  yield* createReadStream(file);
}
