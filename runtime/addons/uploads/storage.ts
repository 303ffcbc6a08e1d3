/** What `s3`, `disk` and `customStorage` implement, the keys that they take, and the errors that their failures become. */

import { AyesError } from "../../api/errors.js";
import type { UploadStorage } from "../../api/uploads.js";
import { unlessAborted } from "../../async/abort-signals.js";
import { withinOrThrow } from "../../async/deadline.js";
import { Bounded } from "../../support/bounded-map.js";
import { isDiskFull, messageOf, propertyOf } from "../../support/thrown-values.js";
import { mustBe } from "../../validation/expectations.js";

const KEY_BYTES = 1024;
const SEGMENT_BYTES = 255;
/** The AWS SDK has no timeout by default. */
const REQUEST_MS = 30_000;
const REMEMBERED_WRITES = 2000;
const ID_CHARACTERS = 300;

/** `ownType` is the type of a `Blob`, which applies unless the application has set another. */
export type Headers = { type: string | undefined; ownType: string | undefined; parameters: object };
export type Content = Headers & { chunks: AsyncIterable<Uint8Array> };

/** The file that a deletion is meant for: its version, or the time of the request if the storage could not be asked. No file has the version "". */
export type Meant = string | number;

export function isMeant(meant: Meant | undefined, version: string, modifiedAt: number): boolean {
  if (typeof meant !== "string") return meant === undefined || modifiedAt <= meant;
  return meant.endsWith("@") ? version.startsWith(meant) : version === meant;
}

/** A version has its time after an "@". A file that was copied to another storage has a new time, so only the rest can be compared. */
export function meantAfterMove(meant: Meant | undefined): Meant | undefined {
  return typeof meant === "string" ? meant.replace(/@[^@]*$/, "@") : meant;
}

export abstract class Storage implements UploadStorage {
  abstract readonly label: string;
  /** What a deletion stores, so that it runs only in this storage. It can be undefined until `identify` has resolved. */
  abstract readonly id: string | undefined;
  /** The sizes of the latest files that were written through this object. */
  readonly written: Bounded<number> = new Bounded(REMEMBERED_WRITES);

  /** Returns a promise unless `id` is known. */
  identify(): Promise<unknown> | undefined {
    return undefined;
  }

  /** Whether the deletions with this id are meant for this storage. */
  answersTo(id: string): boolean {
    return id === this.id;
  }

  /** The storage to use when the application passes `next` under the same name and label. */
  followedBy(next: Storage): Storage {
    return next;
  }

  /** Throws `invalid` if `write` cannot be called with these parameters. */
  checkWrite?(parameters: object): void;
  /** Makes the place for a file that something else is going to write. */
  prepare?(key: string): Promise<void>;
  /** Throws `invalid` unless a file of this storage can have the key. */
  abstract checkKey(key: unknown): string;
  /** The file appears as a whole, and is durable when this resolves. After a failure, `delete` removes what is left. */
  abstract write(key: string, content: Content, signal: AbortSignal): Promise<void>;
  /** Resolves with the size of the file, or with undefined if it is missing. The file is then durable, even if another library wrote it. */
  abstract confirm(key: string, signal: AbortSignal): Promise<number | undefined>;

  /** The same for a synchronous transaction. Throws `invalid` if only a request could tell. */
  confirmNow(key: string): number | undefined {
    const size = this.written.get(key);
    if (size !== undefined) return size;
    const detail = `a synchronous SQLite transaction cannot wait for ${this.label}, so it can keep only a file that this process has just written. Nothing was written`;
    throw new AyesError("invalid", detail, { next: "use app.transaction(), and pass its `t` as the transaction" });
  }

  /** What tells the file from a later file with the same key. */
  versionOf?(key: string, signal: AbortSignal): string | Promise<string>;
  /** `versionOf` returns no promise. */
  readonly isLocal: boolean = false;

  /** Succeeds if the file is missing, or is not the one that is `meant`. With `mayBePartial`, it also removes what an unfinished write has left. */
  abstract delete(key: string, mayBePartial: boolean, signal: AbortSignal, meant?: Meant): Promise<void>;
}

export function checkStorageId(id: unknown): string {
  if (typeof id === "string" && id !== "" && id.length <= ID_CHARACTERS && id.isWellFormed()) return id;
  throw mustBe("the id of a storage", `a string of 1 to ${ID_CHARACTERS} characters`, id);
}

export function tooLarge(key: string, maxBytes: number): AyesError {
  const detail = `the file ${JSON.stringify(key)} is larger than its limit of ${maxBytes} bytes, so it cannot be kept`;
  return new AyesError("too-large", detail, { next: "upload a smaller file, or raise maxBytes" });
}

/**
 * Proxies and servers resolve `..` in a URL, so such a key could name another file, even in another bucket. SeaweedFS also reads a
 * backslash as a slash, and ignores a slash at the end.
 */
export function checkObjectKey(key: unknown): string {
  const isText = typeof key === "string" && key !== "" && key.isWellFormed() && Buffer.byteLength(key) <= KEY_BYTES;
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
  const code = isDiskFull(cause) ? "disk-full" : isRefused ? "store-refused" : "store-away";
  const detail = `cannot ${action} the file ${JSON.stringify(key)} in ${label}: ${messageOf(cause)}`;
  const next = "check that the storage is reachable and has room, and that the application may use it";
  return Object.assign(new AyesError(code, detail, { next }), { cause });
}
