/** The form of a history: requests of clients and their answers, one JSON object a line. Also records one. */

import { closeSync, openSync, writeFileSync } from "node:fs";
import { jsonLine } from "../../statements/json.js";

/**
 * One step of a transaction. A scan reads all keys with a prefix, as a list of [KEY, VALUE]. `null` is what a read gives for a key that does not exist (or a list without an append),
 * and what stands in place of its value before it is known.
 */
export type Micro =
  ["r", string, unknown] | ["scan", string, unknown] | ["w", string, unknown] | ["append", string, unknown];

/** The request of a client. */
export type Request =
  | { f: "get"; key: string }
  | { f: "put"; key: string; value: unknown; ttlMs?: number }
  | { f: "delete"; key: string }
  | { f: "txn"; value: readonly Micro[] };

/**
 * One line. Each process has at most one request under way: an `invoke`, then one of `ok` (it happened), `fail` (it
 * certainly did not and never will) and `info` (unknown: it may take effect at any later time, or never). The
 * value of an `ok` holds what was read. Real time is the order of the lines; `time` may not go back. Only expiry is judged by it.
 */
export type HistoryEvent = {
  process: number;
  type: "invoke" | "ok" | "fail" | "info";
  f: Request["f"];
  /** Not for `txn`, whose steps name their keys. */
  key?: string;
  value?: unknown;
  /** The time to live of a `put`. `time` must then be in milliseconds. */
  ttlMs?: number;
  time: number;
};

const BUFFER_CHARACTERS = 64 * 1024;

/**
 * Writes a history to a file. Call `invoke` before the request leaves, and the others after its answer came: then what
 * overlaps in the file overlapped in truth.
 */
export class HistoryRecorder {
  readonly #file: number;
  readonly #origin: bigint;
  readonly #open = new Map<number, Request>();
  #buffer = "";

  /** `time` is in milliseconds since `origin`, on the clock of the machine: recorders of one machine can share it. */
  constructor(file: string, origin: bigint = process.hrtime.bigint()) {
    this.#file = openSync(file, "w");
    this.#origin = origin;
  }

  invoke(process: number, request: Request): void {
    if (this.#open.has(process)) throw new Error(`process ${process} already has a pending operation`);
    this.#open.set(process, request);
    this.#write(process, "invoke", request);
  }

  /** Records success. `read` is the value of a `get` (none or null: no such key), or the steps of a `txn` as read. */
  ok(process: number, read?: unknown): void {
    const request = this.#answered(process);
    if (request.f === "get") this.#write(process, "ok", { ...request, value: read ?? null });
    else if (request.f === "txn" && read !== undefined) this.#write(process, "ok", { f: "txn", value: read });
    else this.#write(process, "ok", request);
  }

  /** Records a certain failure: the request had no effect and never will. */
  fail(process: number): void {
    this.#write(process, "fail", this.#answered(process));
  }

  /** Records an unknown outcome: the request may have taken effect, or still may. */
  info(process: number): void {
    this.#write(process, "info", this.#answered(process));
  }

  /** Hands what is buffered to the operating system. */
  flush(): void {
    if (this.#buffer !== "") writeFileSync(this.#file, this.#buffer);
    this.#buffer = "";
  }

  close(): void {
    this.flush();
    closeSync(this.#file);
  }

  #answered(process: number): Request {
    const request = this.#open.get(process);
    if (!request) throw new Error(`process ${process} has no pending operation`);
    this.#open.delete(process);
    return request;
  }

  #write(client: number, type: HistoryEvent["type"], what: { f: Request["f"]; key?: string; value?: unknown }): void {
    const time = Number(process.hrtime.bigint() - this.#origin) / 1e6;
    this.#buffer += `${jsonLine({ process: client, type, ...what, time } satisfies HistoryEvent)}\n`;
    if (this.#buffer.length >= BUFFER_CHARACTERS) this.flush();
  }
}
