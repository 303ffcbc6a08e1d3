/** Changes as programs see them: pages of events, each with its position. */

import type { Change } from "../../../actors/transaction.js";
import type { Value } from "../../api/operations.js";
import type { ChangesPage, ChangesQuery, WatchEvent } from "../../api/watches.js";
import { BEGIN, positionIn, positionText } from "../../encoding/positions.js";
import { shownKey } from "../../encoding/user-keys.js";
import { decodeValue, holdsBytes } from "../../encoding/values.js";
import { checkChanges } from "../../validation/watches.js";
import type { Reads } from "../routing/reads.js";
import type { Members } from "../routing/router.js";
import { type ChangeBatch, ChangeStream, sourceOf } from "./change-stream.js";

export class Feed {
  readonly #cluster: string;
  readonly #reads: Reads;
  readonly #stream: ChangeStream;
  /** Watchers that are up to date get the same batches: each of those is decoded once. */
  readonly #pages = new WeakMap<ChangeBatch, ChangesPage>();
  #failure: Error | undefined;

  constructor(shape: Pick<Members, "cluster" | "replicas" | "membership">, reads: Reads) {
    this.#cluster = shape.cluster;
    this.#reads = reads;
    this.#stream = new ChangeStream(sourceOf(reads, shape));
  }

  async page(asked?: ChangesQuery): Promise<ChangesPage> {
    const { since, ...query } = checkChanges(asked);
    const from = since === undefined || since === BEGIN ? since : positionIn(this.#cluster, since);
    // A replica may lag behind what clients were told. That must not come back as news.
    const { acknowledged } = this.#reads;
    const stretch = await this.#stream.next({ ...query, since: from }).catch((error: unknown) => {
      throw this.#failure ?? error;
    });
    if (from !== undefined) return this.#pageOf(stretch);
    return { events: [], position: positionText(this.#cluster, Math.max(stretch.upTo, acknowledged)) };
  }

  /** Questions to replicas that wait for changes. */
  get asking(): number {
    return this.#stream.asking;
  }

  /** Watches end with `failure`, or else with `closed`. */
  close(failure?: Error): void {
    this.#failure = failure;
    this.#stream.close();
  }

  #pageOf(stretch: ChangeBatch): ChangesPage {
    const known = this.#pages.get(stretch);
    if (known) return known;
    const { changes, upTo } = stretch;
    const events = Object.freeze(changes.map((change) => this.#eventOf(change)));
    const page = Object.freeze({ events, position: positionText(this.#cluster, upTo) });
    // Bytes cannot be frozen, so each consumer gets its own.
    const hasBytes = changes.some(({ writes }) => writes.some(({ value }) => value !== undefined && holdsBytes(value)));
    if (!hasBytes) this.#pages.set(stretch, page);
    return page;
  }

  #eventOf({ position, txn, writes }: Change): WatchEvent {
    const changes = writes.map(({ key, value }) => {
      return Object.freeze({ key: frozen(shownKey(key)), value: value && frozen(decodeValue(value)) });
    });
    return Object.freeze({ position: positionText(this.#cluster, position), txn, changes: Object.freeze(changes) });
  }
}

/** Freezes a value with all that is in it. */
function frozen<Part extends Value | undefined>(part: Part): Part {
  if (typeof part !== "object" || part === null || part instanceof Uint8Array) return part;
  for (const inner of Object.values(part)) frozen(inner);
  return Object.freeze(part);
}
