/**
 * Lets other threads of a program read its cluster: the main thread tells them which replicas they can read, and asks a
 * replica for them if need be.
 */

import { MessageChannel, type MessagePort } from "node:worker_threads";
import { countIn, type RangeQuery } from "../../../actors/data/key-order.js";
import type { Page } from "../../../actors/message.js";
import type { NodeId } from "../../../actors/transaction.js";
import type { SharedCluster } from "../../api/cluster/sharing.js";
import { AyesError, asAyesError, type Why } from "../../api/errors.js";
import { DEFAULT_DEADLINE_MS } from "../../api/limits.js";
import type { Key } from "../../api/operations.js";
import type { ReadOptions, Snapshot, SnapshotQuery } from "../../api/reads.js";
import { Admission } from "../../async/admission.js";
import { Deadline } from "../../async/deadline.js";
import { placeAfterAll } from "../../encoding/positions.js";
import { type ReadAnswer, refuse } from "../../encoding/results.js";
import { shownKey } from "../../encoding/user-keys.js";
import type { StartHost } from "../../nodes/hosts/host.js";
import { Signals } from "../../nodes/state/signals.js";
import { shareOfMemory } from "../../support/machine-memory.js";
import type { ReadQuestion } from "../../validation/reads.js";
import { checkPrefixes, checkSnapshot, snapshotOf } from "../../validation/reads.js";
import { checkLimit, checkReadOptions } from "../../validation/requests.js";
import type { ExpiryClock } from "../expiry/clock.js";
import { DirectReads } from "./direct-reads.js";
import type { Readable } from "./replica-view.js";

export type SharedRequest = { request: number; query: SnapshotQuery; options: ReadOptions | undefined };

export type SharedReply =
  { add: Readable } | { remove: NodeId } | { request: number; snapshot: Snapshot } | { request: number; error: Why };

/** The keys that a replica counts in one turn, during which it does nothing else. */
const COUNTED_AT_ONCE = 2000;
/** The default deadline of a count whose first page has shown that it is large. */
const LARGE_COUNT_MS = 60_000;
/** A replica builds the pages for all scans of a turn before it sends any, and a page has up to 4 MiB. */
const SCAN_SLOTS = shareOfMemory(1 / 64, 8, 32);

export class Sharing {
  readonly #cluster: string;
  readonly #ask: (question: ReadQuestion) => Promise<ReadAnswer>;
  /** The reads of the main thread itself. */
  readonly #reads: DirectReads;
  readonly #directory: ReadableReplicas;
  readonly #ports = new Set<MessagePort>();
  readonly #scans = new Admission(SCAN_SLOTS);
  #isClosed = false;

  constructor(cluster: string, ask: (question: ReadQuestion) => Promise<ReadAnswer>, clock: ExpiryClock) {
    this.#directory = new ReadableReplicas(clock);
    this.#cluster = cluster;
    this.#ask = (question) => (question.ranges?.length ? this.#askForScan(question, ask) : ask(question));
    this.#reads = new DirectReads(cluster);
    this.#directory.listen(this.#reads);
  }

  /** Reads for the main thread, without a promise where nothing has to be awaited. Throws what is wrong with the query. */
  snapshot(query: SnapshotQuery, options: ReadOptions | undefined): Snapshot | Promise<Snapshot> {
    this.#requireOpen();
    const how = checkReadOptions(options);
    const checked = checkSnapshot(query);
    return this.#reads.snapshot(checked, how, async (question) => {
      return snapshotOf(checked, await this.#ask(question), { ...how, cluster: placeAfterAll(this.#cluster) });
    });
  }

  /** A replica counts the keys, since this thread would be busy for long. */
  async count(prefix: Key | undefined, options: ReadOptions | undefined): Promise<number> {
    this.#requireOpen();
    const { read: consistency, replica, deadlineMs } = checkReadOptions(options);
    const query = { limit: COUNTED_AT_ONCE, reverse: false, counted: true };
    const how = { consistency, replica, deadlineMs };
    if (options?.deadlineMs === undefined) {
      const ranges = checkPrefixes(prefix).map((range) => ({ ...query, range }));
      const { pages } = await this.#ask({ keys: [], ranges, ...how });
      if (!pages.some(({ more }) => more)) return keysIn(pages);
      how.deadlineMs = LARGE_COUNT_MS;
    }
    return this.#wholePages(prefix, query, how).then(keysIn, (error: unknown) => {
      if (!(error instanceof AyesError) || error.code !== "timeout") throw error;
      const next = "raise deadlineMs if there are many keys, or check that the replicas respond";
      throw new AyesError("timeout", `the keys were not counted within ${how.deadlineMs} ms`, { next });
    });
  }

  async keys(prefix?: Key, limit?: number, deadlineMs: number = DEFAULT_DEADLINE_MS): Promise<Key[]> {
    const query = { limit: checkLimit(limit), reverse: false, bare: true };
    const pages = await this.#wholePages(prefix, query, {
      consistency: "linearizable",
      replica: undefined,
      deadlineMs,
    });
    return pages.flatMap(({ entries }) => entries.map(({ key }) => shownKey(key))).slice(0, query.limit);
  }

  async #wholePages(
    prefix: unknown,
    query: Omit<RangeQuery, "range">,
    how: Omit<ReadQuestion, "keys">,
  ): Promise<Page[]> {
    this.#requireOpen();
    const ranges = checkPrefixes(prefix).map((range) => ({ ...query, range, whole: true }));
    return (await this.#ask({ keys: [], ranges, ...how })).pages;
  }

  /** Wraps `start` so that replicas in threads can be read. */
  announcing(start: StartHost): StartHost {
    return this.#directory.announcing(start);
  }

  /** Makes the port for one other thread. */
  share(): SharedCluster {
    this.#requireOpen();
    const { port1: near, port2: far } = new MessageChannel();
    const tell = (told: SharedReply) => near.postMessage(told);
    const stop = this.#directory.listen({
      add: (readable) => tell({ add: readable }),
      remove: (node) => tell({ remove: node }),
    });
    near.on("message", (asked: SharedRequest) => void this.#answer(asked, tell));
    near.on("close", () => {
      stop();
      this.#ports.delete(near);
    });
    near.unref();
    this.#ports.add(near);
    return { cluster: this.#cluster, port: far };
  }

  close(): void {
    this.#isClosed = true;
    this.#scans.close();
    this.#reads.close();
    for (const port of this.#ports) port.close();
  }

  #askForScan(question: ReadQuestion, ask: (question: ReadQuestion) => Promise<ReadAnswer>): Promise<ReadAnswer> {
    const deadline = new Deadline(question.deadlineMs);
    return this.#scans.run(deadline, {
      send: () => ask({ ...question, deadlineMs: deadline.deadlineMs }),
      refuse: () =>
        refuse(this.#isClosed ? new AyesError("closed") : new AyesError("overloaded", "too many scans are waiting")),
      isServed: () => true,
    });
  }

  #requireOpen(): void {
    if (this.#isClosed) throw new AyesError("closed");
  }

  async #answer({ request, query, options }: SharedRequest, tell: (told: SharedReply) => void): Promise<void> {
    try {
      tell({ request, snapshot: await this.snapshot(query, options) });
    } catch (error) {
      tell({ request, error: asAyesError(error).why });
    }
  }
}

function keysIn(pages: readonly Page[]): number {
  return pages.reduce((sum, { version }) => sum + countIn(version), 0);
}

/** Called for every replica that starts or ends. */
export type ReplicaListener = {
  add(readable: Readable): void;
  remove(node: NodeId): void;
};

/** The replicas that threads of this program can read. */
export class ReadableReplicas {
  readonly #audiences = new Set<ReplicaListener>();
  readonly #readables = new Map<NodeId, Readable>();
  readonly #clock: ExpiryClock;

  constructor(clock: ExpiryClock) {
    this.#clock = clock;
  }

  /**
   * Starts nodes as `start` does, and gives replicas signals. Those of a dead replica say so before its exit is
   * reported.
   */
  announcing(start: StartHost): StartHost {
    return (spec, events) => {
      const { self: node, folder } = spec;
      if (!spec.replicas.includes(node)) return start(spec, events);
      const signals = new Signals();
      const { shared } = signals;
      return start(
        { ...spec, signals: shared },
        {
          ...events,
          ready: (epoch) => {
            this.#add({ node, folder, signals: shared, clock: this.#clock.shared });
            events.ready(epoch);
          },
          exit: (exit) => {
            signals.end();
            this.#remove(node);
            events.exit(exit);
          },
        },
      );
    };
  }

  /** Reports all replicas, and from then on every change. Returns how to stop that. */
  listen(audience: ReplicaListener): () => void {
    for (const readable of this.#readables.values()) audience.add(readable);
    this.#audiences.add(audience);
    return () => this.#audiences.delete(audience);
  }

  #add(readable: Readable): void {
    this.#readables.set(readable.node, readable);
    for (const audience of this.#audiences) audience.add(readable);
  }

  #remove(node: NodeId): void {
    this.#readables.delete(node);
    for (const audience of this.#audiences) audience.remove(node);
  }
}
