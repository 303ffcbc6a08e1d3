/** One watch of etcd: changes of a range of entries from a revision on, in their order. */

import type { IncomingMessage } from "node:http";
import type { Interface } from "node:readline";
import { createInterface } from "node:readline";
import { AyesError } from "../../api/errors.js";
import { TIMED_OUT, within } from "../../async/deadline.js";
import type { EtcdClient } from "./client.js";
import { answerIn } from "./failures.js";
import type { EtcdEntry, WireEntry } from "./messages.js";

/** `isDeleted`: then `changed` is when that was, and there is no value. */
export type EtcdEvent = EtcdEntry & { isDeleted: boolean };
/** Whole revisions. `compacted`: what was asked for is not kept any more, and this is the first revision that is. */
export type EtcdEvents = { events: EtcdEvent[] } | { compacted: number };

type WireEvent = { type?: "DELETE"; kv: WireEntry };
type WireEvents = { canceled?: boolean; cancel_reason?: string; compact_revision?: string; events?: WireEvent[] };

/** A connection that breaks is an end like any other. */
const ENDED: IteratorResult<string, undefined> = { done: true, value: undefined };
/** How long etcd may take to begin. */
const BEGIN_MS = 5000;
/** How long a line that has begun to arrive may pause. */
const SILENCE_MS = 2000;

export class EventStream {
  /** When the stream last delivered something or was checked, by `performance.now()`. */
  confirmedAt: number = performance.now();
  readonly #etcd: EtcdClient;
  readonly #lines: Interface;
  readonly #iterator: AsyncIterator<string>;
  readonly #response: IncomingMessage;
  #next: Promise<IteratorResult<string>> | undefined;
  #pieces = 0;

  private constructor(etcd: EtcdClient, response: IncomingMessage) {
    this.#etcd = etcd;
    this.#response = response;
    this.#lines = createInterface(response);
    response.on("data", () => {
      this.#pieces += 1;
    });
    this.#iterator = this.#lines[Symbol.asyncIterator]();
  }

  /** Begins with the changes of this revision. Resolves when etcd has begun, too. */
  static async open(etcd: EtcdClient, range: { key: string; end: string }, revision: number): Promise<EventStream> {
    const { wording, gateway } = etcd;
    const about = { key: wording.key(range.key), range_end: wording.key(range.end), start_revision: String(revision) };
    for (let isAgain = false; ; isAgain = true) {
      const response = await gateway.open("/v3/watch", { create_request: about });
      // A connection that breaks ends the lines.
      response.on("error", () => undefined);
      const stream = new EventStream(etcd, response);
      const why = await stream.#refusal();
      if (why === undefined) return stream;
      stream.close();
      // The token may be too old, which is not always said.
      if (isAgain) throw new AyesError("forbidden", why);
      gateway.renewToken();
    }
  }

  /** The next changes; undefined if none have begun to arrive in this time. */
  async next(withinMs: number): Promise<EtcdEvents | undefined> {
    const until = performance.now() + withinMs;
    for (;;) {
      const page = await this.#page(until - performance.now());
      const found = page && this.#eventsIn(page);
      if (found || !page) return found;
    }
  }

  close(): void {
    this.#lines.close();
    this.#response.destroy();
  }

  async #refusal(): Promise<string | undefined> {
    const page = await this.#page(BEGIN_MS);
    if (!page) throw new AyesError("unavailable", `etcd did not start the watch within ${BEGIN_MS} ms`);
    return page.canceled ? String(page.cancel_reason) : undefined;
  }

  async #page(withinMs: number): Promise<WireEvents | undefined> {
    this.#next ??= this.#iterator.next().catch(() => ENDED);
    const pieces = this.#pieces;
    const line = await within(withinMs, this.#next);
    // On a slow link, one line can take minutes.
    if (line === TIMED_OUT) return this.#pieces === pieces ? undefined : this.#page(SILENCE_MS);
    this.#next = undefined;
    this.confirmedAt = performance.now();
    const page = line.done ? undefined : answerIn<{ result: WireEvents }>(line.value);
    if (!page) throw new AyesError("unavailable", `etcd ended the watch: ${line.value ?? "the connection was lost"}`);
    return page.result;
  }

  #eventsIn({ compact_revision: compacted, canceled, cancel_reason: why, events }: WireEvents): EtcdEvents | undefined {
    if (Number(compacted ?? 0) > 0) return { compacted: Number(compacted) };
    if (canceled) throw new AyesError("unavailable", `etcd ended the watch: ${why}`);
    if (!events) return undefined;
    const { wording } = this.#etcd;
    return { events: events.map(({ type, kv }) => ({ ...wording.entry(kv), isDeleted: type === "DELETE" })) };
  }
}
