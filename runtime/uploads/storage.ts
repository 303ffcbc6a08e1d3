/** What `s3` and `disk` implement, the keys that they take, and the errors that their failures become. */

import { AyesError } from "../api/errors.js";
import type { UploadStorage } from "../api/uploads/uploads.js";
import { unlessAborted } from "../async/abort-signals.js";
import { withinOrThrow } from "../async/deadline.js";
import { isWellFormed } from "../support/json-shape.js";
import { messageOf, propertyOf } from "../support/thrown-values.js";
import { mustBe } from "../validation/expectations.js";

const KEY_BYTES = 1024;
const SEGMENT_BYTES = 255;
/** The AWS SDK has no timeout by default. */
const REQUEST_MS = 30_000;

export type Content = { chunks: AsyncIterable<Uint8Array>; type: string | undefined };

export abstract class Storage implements UploadStorage {
  abstract readonly label: string;
  /** Throws `invalid` unless a file of this storage can have the key. */
  abstract checkKey(key: unknown): string;
  /** The file appears as a whole, and is durable when this resolves. After a failure, `delete` removes what is left. */
  abstract write(key: string, content: Content, signal: AbortSignal): Promise<void>;
  /** Resolves with whether the file exists. An existing file is then durable, even if another library wrote it. */
  abstract confirm(key: string, signal: AbortSignal): Promise<boolean>;
  /** The same for a synchronous transaction. Throws `invalid` if only a request could tell. */
  abstract confirmNow(key: string): boolean;
  /** Succeeds if the file is missing. With `mayBePartial`, it also removes what an unfinished write has left. */
  abstract delete(key: string, mayBePartial: boolean, signal: AbortSignal): Promise<void>;
}

/**
 * Proxies and servers resolve `..` in a URL, so such a key could name another file, even in another bucket. SeaweedFS also reads a
 * backslash as a slash, and ignores a slash at the end.
 */
export function checkObjectKey(key: unknown): string {
  const isText = typeof key === "string" && key !== "" && isWellFormed(key) && Buffer.byteLength(key) <= KEY_BYTES;
  const segments = isText ? key.split(/[/\\]/) : [];
  if (isText && segments.at(-1) && !segments.some((segment) => segment === "." || segment === "..")) return key;
  const form = `a string of 1 to ${KEY_BYTES} bytes without a segment "." or "..", and without a slash or backslash at its end`;
  throw mustBe("the key of a file", form, key);
}

/** Every storage can hold such a key, and no other key names the same file. */
export function checkPortableKey(given: unknown): string {
  const key = checkObjectKey(given);
  const fits = (segment: string): boolean => segment !== "" && Buffer.byteLength(segment) <= SEGMENT_BYTES;
  if (key.split("/").every(fits) && !/[\\\p{Cc}]/u.test(key)) return key;
  const form = `a relative path with segments of 1 to ${SEGMENT_BYTES} bytes, and no backslash or control character`;
  throw mustBe("the key of a file", form, key);
}

/** Limits the time of a request. It also ends when `stop` is aborted. */
export function inTime<T>(request: (signal: AbortSignal) => Promise<T>, stop?: AbortSignal): Promise<T> {
  const controller = new AbortController();
  const late = (): Error => new Error(`no response within ${REQUEST_MS} ms`);
  return withinOrThrow(REQUEST_MS, untilAborted(stop, request(controller.signal)), late).catch((error: unknown) => {
    controller.abort();
    throw error;
  });
}

/** Rejects with the reason of the signal, even if the work ignores that signal. */
export function untilAborted<T>(signal: AbortSignal | undefined, work: Promise<T>): Promise<T> {
  return unlessAborted(signal, work, () => {
    throw signal?.reason;
  });
}

/** The HTTP status of an error of the AWS SDK. */
export function statusOf(error: unknown): unknown {
  return propertyOf(propertyOf(error, "$metadata"), "httpStatusCode");
}

export function storageFailure({ label }: Storage, action: string, key: string, cause: unknown): AyesError {
  if (cause instanceof AyesError) return cause;
  const isRefused = /^(?:301|40[0-7]|EACCES|EPERM|EROFS)$/.test(String(statusOf(cause) ?? propertyOf(cause, "code")));
  const code = propertyOf(cause, "code") === "ENOSPC" ? "disk-full" : isRefused ? "store-refused" : "store-away";
  const detail = `cannot ${action} the file ${JSON.stringify(key)} in ${label}: ${messageOf(cause)}`;
  const next = "check that the storage is reachable and has room, and that the application may use it";
  return Object.assign(new AyesError(code, detail, { next }), { cause });
}
