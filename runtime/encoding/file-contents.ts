/** Contents of files as their rows describe them: the bytes themselves, or digests of the chunks that replicas keep. */

import { hash } from "node:crypto";
import type { FileRow } from "../../actors/data/file.js";
import { AyesError } from "../api/errors.js";
import type { FileDescription, FileStat } from "../api/files.js";
import { compact } from "../support/defined-properties.js";
import { describe } from "../support/json-shape.js";

/** Contents are written, compared and read in pieces of this size; only the last one of a content is shorter. */
export const CHUNK_BYTES = 1024 * 1024;
const DIGEST_BYTES = 32;

type GivenDescription = { [Name in keyof FileDescription]: FileDescription[Name] | undefined };

/** The part of a row that describes the bytes. */
export type Content = Pick<FileRow, "size" | "digest" | "inline" | "chunks">;

export function sha256(bytes: Uint8Array): Buffer {
  return hash("sha256", bytes, "buffer");
}

/** Describes bytes that stand in the row itself. */
export function inlineContent(bytes: Uint8Array): Content {
  const inline = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("base64");
  return { size: bytes.length, digest: sha256(bytes).toString("hex"), inline };
}

/** The digest of each chunk. */
export function chunkDigests({ chunks = "" }: Content): Buffer[] {
  const all = Buffer.from(chunks, "base64");
  const count = Math.floor(all.length / DIGEST_BYTES);
  return Array.from({ length: count }, (_, index) => all.subarray(index * DIGEST_BYTES, (index + 1) * DIGEST_BYTES));
}

/** How many bytes a chunk has. */
export function chunkSize({ size }: Content, index: number): number {
  return Math.min(CHUNK_BYTES, size - index * CHUNK_BYTES);
}

/** The description of a file, without properties that are undefined. */
export function describedBy({ type, modifiedAt, mode }: GivenDescription): FileDescription {
  return compact({ type, modifiedAt, mode });
}

/** A row as `FileStat`. */
export function statOf(path: string, version: string, { size, digest, modified = 0, type, mode }: FileRow): FileStat {
  return { path, size, digest, version, modifiedAt: modified, ...describedBy({ type, mode }) };
}

/** SHA-256 in hexadecimal. */
export function checkDigest(digest: unknown): string {
  if (typeof digest === "string" && /^[0-9a-f]{64}$/i.test(digest)) return digest.toLowerCase();
  throw new AyesError("invalid", `the digest must be a SHA-256 hash of 64 hexadecimal digits, not ${describe(digest)}`);
}
