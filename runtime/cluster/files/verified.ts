/** Reads a content in chunks, compares each with its digest, and goes on at another replica when one has lost or damaged it. */

import { AyesError } from "../../api/errors.js";
import { Semaphore } from "../../async/semaphore.js";
import { CHUNK_BYTES, type Content, chunkDigests, chunkSize, sha256 } from "../../encoding/file-contents.js";
import type { Keeper, Reading } from "./keeper.js";

/** Called with a replica that has lost or damaged a content which another one has. */
export type OnDamage = (node: string, content: Content) => void;

export class VerifiedContent {
  readonly content: Content;
  readonly #digests: readonly Buffer[];
  readonly #onDamage: OnDamage;
  /** The replica that is being read comes first. */
  #keepers: readonly Keeper[];
  #reader: Reading | undefined;
  /** Why a replica could not be asked. What no other one has may be there. */
  #away: AyesError | undefined;
  #closed = false;
  /** Looks for another replica, one search at a time. */
  readonly #search = new Semaphore(1);

  /** The keepers in the order in which they are asked. */
  constructor(content: Content, keepers: readonly Keeper[], onDamage: OnDamage) {
    this.content = content;
    this.#digests = chunkDigests(content);
    this.#keepers = keepers;
    this.#onDamage = onDamage;
  }

  /** False when no replica has it. Rejects with `unavailable` when one that is away may have it. An open content stays readable when the file changes. */
  async open(): Promise<boolean> {
    return this.content.chunks === undefined || (await this.#ask(async (reader) => reader)) !== undefined;
  }

  /** The replica that is being read. */
  get node(): string | undefined {
    return this.#keepers[0]?.node;
  }

  /** The bytes from a position to the end of its chunk; none at the end. Several may be asked for at once. */
  async read(position: number): Promise<Uint8Array> {
    const { size, inline } = this.content;
    if (inline !== undefined) return Buffer.from(inline, "base64").subarray(position);
    if (position >= size) return new Uint8Array(0);
    const index = Math.floor(position / CHUNK_BYTES);
    const look = (reader: Reading) => this.#chunk(reader, index);
    // Whatever fails is tried again by the search, which knows what to make of it.
    const found = this.#reader && (await look(this.#reader).catch(() => undefined));
    const chunk = found ?? (await this.#searchFor(look));
    if (chunk) return chunk.subarray(position - index * CHUNK_BYTES);
    if (this.#closed) throw new AyesError("closed", "the file has been closed", { next: "open the file again" });
    throw new AyesError("corrupt-data", "no replica has an intact copy of the file");
  }

  async close(): Promise<void> {
    this.#closed = true;
    await this.#letGo();
  }

  async #chunk(reader: Reading, index: number): Promise<Buffer | undefined> {
    const chunk = Buffer.allocUnsafeSlow(chunkSize(this.content, index));
    const length = await reader.read(chunk, index * CHUNK_BYTES);
    return length === chunk.length && this.#digests[index]?.equals(sha256(chunk)) ? chunk : undefined;
  }

  #searchFor<T>(look: (reader: Reading) => Promise<T | undefined>): Promise<T | undefined> {
    return this.#search.run(() => this.#ask(look));
  }

  /** Tries one replica after the other: each may have damaged other chunks. */
  async #ask<T>(look: (reader: Reading) => Promise<T | undefined>): Promise<T | undefined> {
    const lacking: Keeper[] = [];
    for (const keeper of this.#keepers) {
      const { found, isAway } = await this.#askOne(keeper, look);
      if (this.#closed) break;
      if (found !== undefined) {
        for (const { node } of lacking) this.#onDamage(node, this.content);
        return found;
      }
      if (!isAway) lacking.push(keeper);
      await this.#letGo();
      this.#keepers = [...this.#keepers.slice(1), keeper];
    }
    await this.#letGo();
    if (this.#away && !this.#closed) throw this.#away;
    return undefined;
  }

  async #askOne<T>(
    keeper: Keeper,
    look: (reader: Reading) => Promise<T | undefined>,
  ): Promise<{ found?: T | undefined; isAway?: boolean }> {
    try {
      this.#reader ??= await keeper.open(this.content.digest);
      return { found: this.#reader && (await look(this.#reader)) };
    } catch (error) {
      if (!(error instanceof AyesError) || error.code !== "unavailable") throw error;
      this.#away = error;
      return { isAway: true };
    }
  }

  async #letGo(): Promise<void> {
    await this.#reader?.close();
    this.#reader = undefined;
  }
}
