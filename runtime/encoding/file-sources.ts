/** Sends the bytes of a source to the cluster: small ones go with the operation, others are staged first. */

import { isUint8Array } from "node:util/types";
import { AyesError } from "../api/errors.js";
import type { FileSource, FileTraffic, StagedContent, UploadOptions, WriteFileOptions } from "../api/files.js";
import { LIMITS } from "../api/limits.js";
import { compact } from "../support/defined-properties.js";
import { describe, isWellFormed } from "../support/json-shape.js";
import { CHUNK_BYTES, checkDigest, sha256 } from "./file-contents.js";

export type Sent = Uint8Array | StagedContent;

type StageOptions = Pick<UploadOptions, "inline"> & {
  [Name in "digest" | "size" | "onProgress"]?: WriteFileOptions[Name] | undefined;
};

/** Takes the whole source. Rejects with `invalid` when it is not what was declared. */
export async function send(traffic: FileTraffic, source: FileSource, options: StageOptions): Promise<Sent> {
  // There may be no room for it, which is known before any of it is taken.
  if ((options.size ?? 0) > LIMITS.inlineBytes) return stage(traffic, source, options);
  const pieces = piecesOf(source)[Symbol.asyncIterator]();
  const first: Uint8Array[] = [];
  let size = 0;
  while (size <= LIMITS.inlineBytes) {
    const { done, value } = await pieces.next();
    if (done) return whole(Buffer.concat(first), options);
    first.push(value);
    size += value.length;
  }
  return stageAll(traffic, chain(first, pieces), options);
}

/** Stages the whole source, also a small one. */
export function stage(traffic: FileTraffic, source: FileSource, options: StageOptions): Promise<StagedContent> {
  return stageAll(traffic, piecesOf(source), options);
}

async function stageAll(
  traffic: FileTraffic,
  pieces: AsyncIterable<Uint8Array>,
  { size, digest, inline, onProgress }: StageOptions,
): Promise<StagedContent> {
  const id = await traffic.beginUpload(compact({ size, inline }));
  try {
    let sent = 0;
    for await (const piece of pieces) {
      await traffic.upload(id, piece);
      sent += piece.length;
      onProgress?.(sent);
    }
    return await traffic.endUpload(id, digest === undefined ? {} : { digest });
  } catch (error) {
    await traffic.dropUpload(id).catch(() => undefined);
    throw error;
  }
}

function whole(bytes: Uint8Array, { size, digest, onProgress }: StageOptions): Uint8Array {
  if (size !== undefined && size !== bytes.length) {
    throw new AyesError("invalid", `the source has ${bytes.length} bytes, but its declared size is ${size}`);
  }
  const found = digest === undefined ? undefined : sha256(bytes).toString("hex");
  if (digest !== undefined && found !== checkDigest(digest)) {
    throw new AyesError(
      "invalid",
      `the SHA-256 digest of the source is ${found}, but its declared digest is ${digest}`,
    );
  }
  onProgress?.(bytes.length);
  return bytes;
}

/** Cuts a source into pieces that can be sent at once. */
export async function* piecesOf(source: FileSource): AsyncGenerator<Uint8Array> {
  if (typeof source === "string") yield* slices(bytesIn(source));
  else if (isUint8Array(source)) yield* slices(source);
  else for await (const piece of requireIterable(source)) yield* slices(requireBytes(piece));
}

/** A text in UTF-8. Throws `invalid` for one that would become another text. */
export function bytesIn(text: string): Uint8Array {
  if (isWellFormed(text)) return Buffer.from(text);
  throw new AyesError("invalid", "the string contains a lone surrogate, so it cannot be encoded as UTF-8");
}

function* slices(bytes: Uint8Array): Iterable<Uint8Array> {
  for (let start = 0; start < bytes.length; start += CHUNK_BYTES) yield bytes.subarray(start, start + CHUNK_BYTES);
}

async function* chain(first: readonly Uint8Array[], rest: AsyncIterator<Uint8Array>): AsyncGenerator<Uint8Array> {
  try {
    yield* first;
    for (let next = await rest.next(); !next.done; next = await rest.next()) yield next.value;
  } finally {
    // Ends a source that is not read to its end.
    await rest.return?.();
  }
}

function requireIterable(source: Exclude<FileSource, string | Uint8Array>): typeof source {
  const { [Symbol.asyncIterator]: asynchronous, [Symbol.iterator]: synchronous } = Object(source);
  if (typeof asynchronous === "function" || typeof synchronous === "function") return source;
  throw new AyesError(
    "invalid",
    `the source of a file must be a string, a Uint8Array or a stream of bytes, not ${describe(source)}`,
  );
}

function requireBytes(piece: unknown): Uint8Array {
  if (isUint8Array(piece)) return piece;
  throw new AyesError("invalid", `each chunk of a stream must be a Uint8Array, not ${describe(piece)}`);
}
