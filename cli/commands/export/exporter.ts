/**
 * A backup as lines of JSON, one for each key, file and constraint. What is larger than a row goes on in lines of its own; a last
 * line says that nothing is missing. Constraints come after the data, which would not pass all of them on its way in.
 */

import { constraintIn } from "../../../actors/data/constraints.js";
import { expiryIn, isExpiry } from "../../../actors/data/expiry.js";
import { type FileRow, pathIn } from "../../../actors/data/file.js";
import { isHiddenKey, isOwnKey } from "../../../actors/data/key-order.js";
import type { BackupEntry } from "../../../runtime/cluster/maintenance/backup/backup-format.js";
import { shownKey } from "../../../runtime/encoding/user-keys.js";
import { grouped } from "../../../runtime/validation/constraints.js";
import { decodeStored } from "../../../storage/codec.js";
import type { RowPage } from "../../../storage/maintenance/settled-snapshot.js";
import { base64 } from "../../statements/json.js";
import { exportLine, headerOf } from "./header.js";

type Constraint = NonNullable<ReturnType<typeof constraintIn>>;
type Waiting = { path: string; row: FileRow };

/** The lines as text. */
export async function* exported(entries: AsyncIterable<BackupEntry>): AsyncGenerator<string> {
  const exporter = new Exporter();
  for await (const entry of entries) {
    let text = "";
    for (const line of exporter.take(entry)) text += exportLine(line);
    if (text !== "") yield text;
  }
}

/** The lines without the bytes of large files, for a table. */
export async function* withoutContents(entries: AsyncIterable<BackupEntry>): AsyncGenerator<Iterable<object>> {
  const exporter = new Exporter();
  for await (const entry of entries) if (entry.kind !== "bytes") yield exporter.take(entry);
}

export class Exporter {
  readonly #constraints: Constraint[] = [];
  /** The expiries by version and key. Only for a backup of 0.2.0 or earlier, whose rows do not name their own. */
  #expiries: Map<string, number> | undefined;
  /** Keys that had expired at this date are left out. */
  #date = 0;
  /** Files whose bytes come later, by their digest. */
  readonly #waiting = new Map<string, Waiting[]>();
  #copies: object[] = [];
  #counts = { keys: 0, files: 0 };

  *take(entry: BackupEntry): Iterable<object> {
    if (entry.kind === "begin") {
      const { shape, takenAt, date } = entry;
      this.#date = date ?? takenAt;
      if (date === undefined) this.#expiries = new Map();
      yield headerOf(shape.cluster, takenAt);
    } else if (entry.kind === "rows") {
      for (const row of entry.rows) yield* this.#row(Buffer.from(row.key).toString(), row);
    } else if (entry.kind === "content") yield* this.#begun(entry.digest);
    else if (entry.kind === "bytes") yield { more: base64(entry.bytes) };
    else if (entry.kind === "end") {
      yield* this.#copies;
      for (const constraint of grouped(this.#constraints)) yield { constraint };
      yield { end: this.#counts };
    }
  }

  *#row(key: string, row: RowPage[number]): Iterable<object> {
    const { value = "", version = "" } = decodeStored(key, row.value) ?? {};
    const path = pathIn(key);
    if (path !== undefined) yield* this.#file(path, JSON.parse(String(value)) as FileRow);
    else if (isExpiry(key)) {
      const expiry = expiryIn(key);
      this.#expiries?.set(`${version}\0${expiry.key}`, expiry.at);
    } else if (isOwnKey(key) && !isHiddenKey(key))
      this.#constraints.push(...[constraintIn({ key, value })].flatMap((found) => found ?? []));
    else {
      const expiresAt = row.expiresAt ?? this.#expiries?.get(`${version}\0${key}`);
      if (expiresAt !== undefined && expiresAt <= this.#date) return;
      this.#counts.keys += 1;
      const expires = expiresAt === undefined ? {} : { expiresAt };
      const held = typeof value === "string" ? { value: JSON.parse(value) as unknown } : { bytes: base64(value) };
      yield { key: shownKey(key), ...held, ...expires };
    }
  }

  *#file(path: string, row: FileRow): Iterable<object> {
    this.#counts.files += 1;
    if (row.chunks === undefined) yield { ...headOf(path, row), bytes: row.inline ?? "" };
    else this.#waiting.getOrInsert(row.digest, []).push({ path, row });
  }

  /** Its bytes are written once; other files of the same bytes are copies of the first. */
  *#begun(digest: string): Iterable<object> {
    const [first, ...others] = this.#waiting.get(digest) ?? [];
    this.#waiting.delete(digest);
    if (!first) return;
    for (const { path, row } of others) {
      const isSame = row.type === first.row.type && row.modified === first.row.modified;
      this.#copies.push({ ...(isSame ? { file: path } : headOf(path, row)), copyOf: first.path });
    }
    yield { ...headOf(first.path, first.row), size: first.row.size, digest };
  }
}

function headOf(path: string, { type, modified }: FileRow): object {
  return { file: path, ...(type !== undefined && { type }), ...(modified !== undefined && { modifiedAt: modified }) };
}
