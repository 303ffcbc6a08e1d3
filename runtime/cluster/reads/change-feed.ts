/** Changes as programs see them: pages of events, each with its position. */

import type { Change, Position } from "../../../actors/transaction.js";
import type { ChangesPage, ChangesQuery, WatchEvent } from "../../api/watches.js";
import { Deadline } from "../../async/deadline.js";
import { BEGIN, positionAfter, positionAfterAll, resumptionAt } from "../../encoding/positions.js";
import { shownKey } from "../../encoding/user-keys.js";
import { decodeValue } from "../../encoding/values.js";
import { checkChanges } from "../../validation/watches.js";
import type { Reads } from "../routing/reads.js";
import type { Members } from "../routing/router.js";
import { type ChangeBatch, ChangeStream, type Question, sourceOf } from "./change-stream.js";

export class Feed {
  readonly #cluster: string;
  readonly #reads: Reads;
  readonly #stream: ChangeStream;
  #failure: Error | undefined;

  constructor(shape: Pick<Members, "cluster" | "replicas" | "membership">, reads: Reads) {
    this.#cluster = shape.cluster;
    this.#reads = reads;
    this.#stream = new ChangeStream(sourceOf(reads, shape));
  }

  async page(asked?: ChangesQuery): Promise<ChangesPage> {
    const { since, ...query } = checkChanges(asked);
    if (since === undefined) {
      // A replica may lag behind what clients were told. That must not come back as news.
      const { acknowledged } = this.#reads;
      return this.#pageOf([], Math.max((await this.#next(query)).upTo, acknowledged));
    }
    if (since === BEGIN) {
      const { changes, upTo } = await this.#next({ ...query, since });
      return this.#pageOf(changes, upTo);
    }
    const resumption = resumptionAt(this.#cluster, since);
    const deadline = new Deadline(query.deadlineMs);
    let batch = await this.#next({ ...query, since: resumption.since });
    // A replica that has not reached the position must not move the watch back.
    if (batch.upTo <= resumption.since) return { events: [], position: since };
    const unseen = resumption.unseen(batch.changes);
    if (unseen.length > 0 || batch.changes.length === 0) return this.#pageOf(unseen, batch.upTo);
    batch = await this.#next({ ...query, since: batch.upTo, deadlineMs: deadline.deadlineMs });
    return this.#pageOf(batch.changes, batch.upTo);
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

  #next(question: Question): Promise<ChangeBatch> {
    return this.#stream.next(question).catch((error: unknown) => {
      throw this.#failure ?? error;
    });
  }

  #pageOf(changes: readonly Change[], upTo: Position): ChangesPage {
    return { events: changes.map((change) => this.#eventOf(change)), position: positionAfterAll(this.#cluster, upTo) };
  }

  #eventOf(change: Change): WatchEvent {
    const changes = change.writes.map(({ key, value }) => ({ key: shownKey(key), value: value && decodeValue(value) }));
    return { position: positionAfter(this.#cluster, change), txn: change.txn, changes };
  }
}
