/** Reads the chunks of a file from a SQL database or etcd, and compares each with its digest. */

import { markKey, pathIn } from "../../../actors/data/file.js";
import type { Key, Value } from "../../../actors/transaction.js";
import { AyesError } from "../../api/errors.js";
import { CHUNK_BYTES, chunkDigests, sha256 } from "../../encoding/file-contents.js";
import type { CopiedEntry } from "../engine.js";
import { chunkKey, type StoredRow } from "./layout.js";
import type { OpenContent } from "./open-files.js";

type Get = (key: Key) => Promise<Value | undefined>;

export class StoredContent implements OpenContent, AsyncIterable<Uint8Array> {
  readonly #path: string;
  readonly #row: StoredRow;
  readonly #digests: readonly Buffer[];
  readonly #get: Get;

  constructor(path: string, row: StoredRow, get: Get) {
    this.#path = path;
    this.#row = row;
    this.#digests = chunkDigests(row);
    this.#get = get;
  }

  async read(position: number): Promise<Uint8Array> {
    const { size, inline, upload = "" } = this.#row;
    if (inline !== undefined) return Buffer.from(inline, "base64").subarray(position);
    if (position >= size) return new Uint8Array(0);
    const index = Math.floor(position / CHUNK_BYTES);
    const chunk = await this.#get(chunkKey(upload, index));
    if (chunk instanceof Uint8Array && this.#digests[index]?.equals(sha256(chunk)))
      return Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length).subarray(position % CHUNK_BYTES);
    const [file, name] = [this.#path, `file ${JSON.stringify(this.#path)}`];
    if ((await this.#get(markKey(upload, file))) === undefined) {
      const detail = `${name} was replaced or deleted during its download, and its old content is no longer stored`;
      throw new AyesError("unavailable", detail, { file, next: "read the file again" });
    }
    const next = "write the file again, or restore it from a backup";
    throw new AyesError("corrupt-data", `chunk ${index} of ${name} is missing or damaged`, { file, next });
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    for (let position = 0; position < this.#row.size; position += CHUNK_BYTES) yield await this.read(position);
  }
}

/** Adds the content to an exported entry if that is the row of a file. `get` reads from the snapshot of the export. */
export function withContent(entry: CopiedEntry, get: Get): CopiedEntry {
  const path = typeof entry.key === "string" ? pathIn(entry.key) : undefined;
  return path === undefined ? entry : { ...entry, content: new StoredContent(path, entry.value as StoredRow, get) };
}
