/** Sends the bytes of a source to the cluster: small ones go with the operation, others are staged first. */

import { AyesError, asAyesError } from "../api/errors.js";
import type { FileSource, FileTraffic, StagedContent, UploadOptions, WriteFileOptions } from "../api/files.js";
import { LIMITS, UPLOAD_IDLE_MS } from "../api/limits.js";
import { compact } from "../support/defined-properties.js";
import { checkDigest, sha256 } from "./file-contents.js";
import { Source } from "./source.js";

export type Sent = Uint8Array | StagedContent;

/** The transfers of a SQL database or etcd also tell the size of the largest file. */
export type LimitedTraffic = FileTraffic & { readonly maxBytes?: number | undefined };

type StageOptions = Pick<UploadOptions, "inline"> & {
  [Name in "digest" | "size" | "onProgress"]?: WriteFileOptions[Name] | undefined;
};

/** Takes the whole source. Rejects with `invalid` when it is not what was declared. */
export async function send(traffic: FileTraffic, given: FileSource, options: StageOptions): Promise<Sent> {
  const source = Source.of(given);
  // There may be no room for it, which is known before any of it is taken.
  if ((options.size ?? 0) > LIMITS.inlineBytes) return stage(traffic, source, options);
  const rest = source[Symbol.asyncIterator]();
  const first: Uint8Array[] = [];
  for (let size = 0; size <= LIMITS.inlineBytes;) {
    const { done, value } = await rest.next();
    if (done) return whole(Buffer.concat(first), options);
    first.push(value);
    size += value.length;
  }
  return upload(traffic, source, chain(Buffer.concat(first), rest), options);
}

/** Stages the whole source, also a small one. */
export function stage(traffic: FileTraffic, given: FileSource, options: StageOptions): Promise<StagedContent> {
  const source = Source.of(given);
  return upload(traffic, source, source, options);
}

async function upload(
  traffic: LimitedTraffic,
  source: Source,
  chunks: AsyncIterable<Uint8Array>,
  { size, digest, inline, onProgress }: StageOptions,
): Promise<StagedContent> {
  let id: string | undefined;
  // The cluster drops an idle upload, so a source that stalls for longer could never be stored.
  const idle = setTimeout(() => source.stop(stalled()), UPLOAD_IDLE_MS).unref();
  try {
    // The engine refuses a declared size before it stores any chunk.
    const isTooLarge = traffic.maxBytes !== undefined && source.bytesInMemory > traffic.maxBytes;
    const declared = size ?? (isTooLarge ? source.bytesInMemory : undefined);
    id = await traffic.beginUpload(compact({ size: declared, inline })).catch(uploadFailed);
    let sent = 0;
    for await (const chunk of chunks) {
      await traffic.upload(id, chunk).catch(uploadFailed);
      idle.refresh();
      sent += chunk.length;
      onProgress?.(sent);
    }
    return await traffic.endUpload(id, digest === undefined ? {} : { digest }).catch(uploadFailed);
  } catch (error) {
    if (source.state !== "new") source.stop(error);
    if (id !== undefined) await traffic.dropUpload(id).catch(() => undefined);
    throw error;
  } finally {
    clearTimeout(idle);
  }
}

/** A transfer commits nothing, so its outcome is never unknown. A server forgets the transfers of a connection that it has lost. */
export function isInterruption(error: unknown): boolean {
  return ["gateway-lost", "timeout", "not-found"].includes(asAyesError(error).code);
}

function uploadFailed(error: unknown): never {
  throw isInterruption(error) ? uploadLost(error) : error;
}

/** The error for an upload that Ayes has made for a write, and that a repeated call would make again. */
export function uploadLost(cause: unknown): AyesError {
  const detail = "the upload of a file was lost, because the connection broke or timed out. Nothing was written";
  return Object.assign(new AyesError("unavailable", detail, { next: "try again, with a new stream if any" }), {
    cause,
  });
}

function whole(bytes: Uint8Array, options: StageOptions): Uint8Array {
  requireDeclared(bytes, options);
  options.onProgress?.(bytes.length);
  return bytes;
}

/** Throws `invalid` if the content does not have the declared size or digest. */
export function requireDeclared(sent: Sent, { size, digest }: StageOptions): void {
  const actualSize = "staged" in sent ? sent.size : sent.length;
  if (size !== undefined && size !== actualSize) {
    throw new AyesError("invalid", `the source has ${actualSize} bytes, but its declared size is ${size}`);
  }
  if (digest === undefined) return;
  const found = "staged" in sent ? sent.digest : sha256(sent).toString("hex");
  if (found === checkDigest(digest)) return;
  throw new AyesError("invalid", `the SHA-256 digest of the source is ${found}, but its declared digest is ${digest}`);
}

async function* chain(first: Uint8Array, rest: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  yield first;
  yield* rest;
}

function stalled(): AyesError {
  const detail = `the source of the file delivered nothing for ${UPLOAD_IDLE_MS / 60_000} minutes. Nothing was written`;
  return new AyesError("no-content", detail);
}
