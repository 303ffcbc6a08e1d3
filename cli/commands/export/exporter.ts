/**
 * A backup as lines of JSON, one for each key, file and constraint. What is larger than a row goes on in lines of its own; a last
 * line says that nothing is missing. Constraints come after the data, which would not pass all of them on its way in.
 */

import { constraintIn } from "../../../actors/data/constraints.js";
import { expiryIn, isExpiry } from "../../../actors/data/expiry.js";
import { type FileRow, pathIn } from "../../../actors/data/file.js";
import { isHiddenKey, isOwnKey } from "../../../actors/data/key-order.js";
import { shownKey } from "../../../runtime/encoding/user-keys.js";
import type { BackupEntry } from "../../../runtime/engines/cluster/maintenance/backup/backup-format.js";
import { grouped } from "../../../runtime/validation/constraints.js";
import { decodeStored } from "../../../storage/codec.js";
import { base64 } from "../../statements/json.js";

/** Raised when an older `import` could not read it. */
export const EXPORT_FORMAT = 1;

type Constraint = NonNullable<ReturnType<typeof constraintIn>>;
type Waiting = { path: string; row: FileRow };

/** The lines as text. */
export async function* exported(entries: AsyncIterable<BackupEntry>): AsyncGenerator<string> {
  const exporter = new Exporter();
  for await (const entry of entries) {
    let text = "";
    for (const line of exporter.take(entry)) text += `${JSON.stringify(line)}\n`;
    if (text !== "") yield text;
  }
}

export class Exporter {
  readonly #constraints: Constraint[] = [];
  /** When keys expire, by the version that does. */
  readonly #expiries = new Map<string, { at: number; version: string }>();
  /** Files whose bytes come later, by their digest. */
  readonly #waiting = new Map<string, Waiting[]>();
  #copies: object[] = [];
  #counts = { keys: 0, files: 0 };

  *take(entry: BackupEntry): Iterable<object> {
    if (entry.kind === "begin") {
      const { shape, takenAt } = entry;
      yield { export: { format: EXPORT_FORMAT, cluster: shape.cluster, takenAt: new Date(takenAt).toISOString() } };
    } else if (entry.kind === "rows") {
      for (const { key, value } of entry.rows) yield* this.#row(Buffer.from(key).toString(), value);
    } else if (entry.kind === "content") yield* this.#begun(entry.digest);
    else if (entry.kind === "bytes") yield { more: base64(entry.bytes) };
    else if (entry.kind === "end") {
      yield* this.#copies;
      for (const constraint of grouped(this.#constraints)) yield { constraint };
      yield { end: this.#counts };
    }
  }

  *#row(key: string, sealed: Uint8Array): Iterable<object> {
    const { value = "", version = "" } = decodeStored(key, sealed) ?? {};
    const path = pathIn(key);
    if (path !== undefined) yield* this.#file(path, JSON.parse(String(value)) as FileRow);
    else if (isExpiry(key)) {
      const expiry = expiryIn(key);
      this.#expiries.set(expiry.key, { at: expiry.at, version });
    } else if (isOwnKey(key) && !isHiddenKey(key))
      this.#constraints.push(...[constraintIn({ key, value })].flatMap((found) => found ?? []));
    else {
      this.#counts.keys += 1;
      const expiry = this.#expiries.get(key);
      // One that was written again does not expire any more.
      const expires = expiry?.version === version ? { expiresAt: expiry.at } : {};
      const held = typeof value === "string" ? { value: JSON.parse(value) as unknown } : { bytes: base64(value) };
      yield { key: shownKey(key), ...held, ...expires };
    }
  }

  *#file(path: string, row: FileRow): Iterable<object> {
    this.#counts.files += 1;
    if (row.chunks === undefined) yield { ...headOf(path, row), bytes: row.inline ?? "" };
    else if (this.#waiting.has(row.digest)) this.#waiting.get(row.digest)?.push({ path, row });
    else this.#waiting.set(row.digest, [{ path, row }]);
  }

  /** Its bytes are written once; other files of the same bytes are copies of the first. */
  *#begun(digest: string): Iterable<object> {
    const [first, ...others] = this.#waiting.get(digest) ?? [];
    this.#waiting.delete(digest);
    if (!first) return;
    for (const { path } of others) this.#copies.push({ file: path, copyOf: first.path });
    yield { ...headOf(first.path, first.row), size: first.row.size, digest };
  }
}

function headOf(path: string, { type, modified }: FileRow): object {
  return { file: path, ...(type !== undefined && { type }), ...(modified !== undefined && { modifiedAt: modified }) };
}
