/**
 * Encodes and reads the bytes of a backup: a first line with the format, entries in frames, and SHA-256 of all before it.
 * Entries are plain data, so any machine reads what another one wrote. Rows keep the checksums that they have in stores.
 */

import { createHash, type Hash } from "node:crypto";
import type { Validator } from "../../../../actors/data/validator.js";
import type { Concluded, EndRecord, Forced, Horizon } from "../../../../actors/record.js";
import type { Position } from "../../../../actors/transaction.js";
import type { RowPage } from "../../../../storage/maintenance/settled-snapshot.js";
import type { Shape } from "../../../api/cluster/shape.js";
import { AyesError } from "../../../api/errors.js";
import { encodeFrame, FrameReader } from "../../../network/frames.js";

/** Raised when an older program could not restore a newer backup. */
export const BACKUP_FORMAT = 1;
const TITLE = Buffer.from("ayes backup\n");
const DIGEST_BYTES = 32;

export type Beginning = {
  kind: "begin";
  format: number;
  /** The program that wrote it. */
  version: string;
  takenAt: number;
  /** The date by the `ExpiryClock`. Backups of 0.2.0 and earlier have none, and have their expiries only in the rows of the index. */
  date?: number;
  shape: Shape;
  /** The highest position and incarnation in the cluster. */
  clock: Position;
  epoch: number;
  validators: Record<string, Validator>;
  /** Whether the server required tokens. Backups of 0.8.0 and earlier do not say. */
  requiresTokens?: boolean;
};

export type BackupEntry =
  | Beginning
  | { kind: "rows"; rows: RowPage }
  /** Ends from other logs, which complete the entry `ends` and precede it. */
  | { kind: "further-ends"; ends: EndRecord[] }
  /** Ends of transactions. Up to the horizon the cluster had forgotten them. */
  | { kind: "ends"; ends: (Concluded | Forced)[]; horizon: Horizon | null }
  /** The bytes of a file follow. */
  | { kind: "content"; digest: string; size: number }
  | { kind: "bytes"; bytes: Uint8Array }
  | { kind: "end"; rows: number; contents: number };

/** Turns entries into bytes. */
export class BackupWriter {
  readonly #hash = createHash("sha256");
  #isBegun = false;

  encode(entry: BackupEntry): Buffer {
    const frame = encodeFrame(entry);
    const bytes = this.#isBegun ? frame : Buffer.concat([TITLE, frame]);
    this.#isBegun = true;
    this.#hash.update(bytes);
    return bytes;
  }

  /** The last bytes. */
  end(): Buffer {
    return this.#hash.digest();
  }
}

/** Reads the entries of a backup. Throws `damaged-backup` when it is none, not whole, or not as it was written. */
export async function* readBackup(source: AsyncIterable<Uint8Array>): AsyncGenerator<BackupEntry> {
  const hash = createHash("sha256");
  const frames = new FrameReader();
  let last: BackupEntry | undefined;
  let isTitled = false;
  let rest: Buffer = Buffer.alloc(0);
  for await (const piece of source) {
    rest = Buffer.concat([rest, piece]);
    if (!isTitled && rest.length >= TITLE.length) {
      if (!rest.subarray(0, TITLE.length).equals(TITLE)) throw noBackup();
      hash.update(TITLE);
      rest = rest.subarray(TITLE.length);
      isTitled = true;
    }
    // The digest has no mark: it is what comes last.
    const ready = rest.subarray(0, Math.max(0, isTitled ? rest.length - DIGEST_BYTES : 0));
    rest = rest.subarray(ready.length);
    for (const entry of entriesIn(frames, ready, hash)) {
      last = entry;
      yield entry;
    }
  }
  if (!isTitled) throw noBackup();
  if (last?.kind !== "end")
    throw new AyesError("damaged-backup", "the backup is incomplete: it was truncated or never finished");
  if (!hash.digest().equals(rest))
    throw new AyesError("damaged-backup", "the backup is damaged: its checksum does not match");
}

function noBackup(): AyesError {
  const next = "nothing was written. If the file is compressed, decompress it first";
  return new AyesError("damaged-backup", "the file is not an Ayes backup", { next });
}

function* entriesIn(frames: FrameReader, bytes: Buffer, hash: Hash): Iterable<BackupEntry> {
  hash.update(bytes);
  try {
    for (const entry of frames.push(bytes)) {
      checkFormat(entry as BackupEntry);
      yield entry as BackupEntry;
    }
  } catch (error) {
    if (error instanceof AyesError) throw error;
    throw new AyesError("damaged-backup", `the backup is damaged: ${(error as Error).message}`);
  }
}

function checkFormat(entry: BackupEntry): void {
  if (entry.kind !== "begin" || entry.format <= BACKUP_FORMAT) return;
  const detail = `the backup has format ${entry.format} and was written by Ayes ${entry.version}. Restore it with that version or a newer one`;
  throw new AyesError("other-version", detail);
}
