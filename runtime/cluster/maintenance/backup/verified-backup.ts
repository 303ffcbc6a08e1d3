/** Verifies a backup without restoring it: every row, and every byte of its files. */

import { createHash, type Hash } from "node:crypto";
import { createReadStream, statSync } from "node:fs";
import { type FileRow, pathIn } from "../../../../actors/data/file.js";
import { decodeStored } from "../../../../storage/codec.js";
import type { RowPage } from "../../../../storage/maintenance/settled-snapshot.js";
import type { Task } from "../../../api/cluster/repair.js";
import { AyesError } from "../../../api/errors.js";
import { type BackupEntry, type Beginning, readBackup } from "./backup-format.js";

export type Inventory = { beginning: Beginning; keys: number; files: number; contents: number; bytes: number };

const PIECE_BYTES = 1024 * 1024;

/** Reads the entries of a file. Rejects with `damaged-backup` and the name of the file. */
export async function* entriesOf(file: string, task: Task): AsyncGenerator<BackupEntry> {
  const size = statSync(file, { throwIfNoEntry: false })?.size;
  if (size === undefined) throw new AyesError("not-found", `the file ${file} does not exist`);
  Object.assign(task, { done: 0, of: size, unit: "bytes" });
  async function* pieces() {
    for await (const piece of createReadStream(file, { highWaterMark: PIECE_BYTES })) {
      yield piece as Buffer;
      task.done += (piece as Buffer).length;
    }
  }
  try {
    yield* readBackup(pieces());
  } catch (error) {
    // An error of the disk names the file.
    if (!(error instanceof AyesError)) throw error;
    const { code, detail, ...about } = error.why;
    throw new AyesError(code, `${file}: ${detail ?? error.message}`, about);
  }
}

export async function verifyBackup(file: string, task: Task): Promise<Inventory> {
  const check = new Check();
  for await (const entry of entriesOf(file, task)) check.take(entry);
  return check.inventory(file);
}

class Check {
  readonly #needed = new Set<string>();
  #beginning: Beginning | undefined;
  #keys = 0;
  #files = 0;
  #rows = 0;
  #contents = 0;
  #bytes = 0;
  #content: { digest: string; left: number; hash: Hash } | undefined;

  take(entry: BackupEntry): void {
    if (entry.kind === "begin") this.#beginning = entry;
    else if (entry.kind === "rows") this.#takeRows(entry.rows);
    else if (entry.kind === "content") {
      this.#endContent();
      this.#content = { digest: entry.digest, left: entry.size, hash: createHash("sha256") };
      this.#contents += 1;
    } else if (entry.kind === "bytes" && this.#content) {
      this.#content.hash.update(entry.bytes);
      this.#content.left -= entry.bytes.length;
      this.#bytes += entry.bytes.length;
    } else if (entry.kind === "end") {
      this.#endContent();
      if (entry.rows !== this.#rows || entry.contents !== this.#contents)
        throw damaged("the backup is incomplete: rows or files are missing");
    }
  }

  inventory(file: string): Inventory {
    const [lacking] = this.#needed;
    if (!this.#beginning || lacking !== undefined)
      throw damaged(`${file}: the backup is incomplete: its header or the content of a file is missing`);
    const [keys, files, contents, bytes] = [this.#keys, this.#files, this.#contents, this.#bytes];
    return { beginning: this.#beginning, keys, files, contents, bytes };
  }

  #takeRows(rows: RowPage): void {
    this.#rows += rows.length;
    for (const { key, value } of rows) {
      const name = Buffer.from(key).toString();
      const stored = decodeStored(name, value);
      if (!stored) throw damaged(`the backup has a damaged value for key ${JSON.stringify(name)}`);
      if (key[0] !== 0) this.#keys += 1;
      if (pathIn(name) === undefined) continue;
      this.#files += 1;
      const { digest, chunks } = JSON.parse(String(stored.value)) as FileRow;
      if (chunks !== undefined) this.#needed.add(digest);
    }
  }

  #endContent(): void {
    if (!this.#content) return;
    const { digest, left, hash } = this.#content;
    if (left !== 0 || hash.digest("hex") !== digest) throw damaged(`the backup has a damaged file (digest ${digest})`);
    this.#needed.delete(digest);
    this.#content = undefined;
  }
}

function damaged(detail: string): AyesError {
  return new AyesError("damaged-backup", detail);
}
