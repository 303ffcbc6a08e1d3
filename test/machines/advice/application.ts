/** A client that writes and watches through every failure, and remembers what it was told. */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";

const PAUSE_MS = 500;

export class Application {
  readonly cluster: ReturningCluster;
  /** The numbers of the acknowledged writes. */
  readonly acknowledged: number[] = [];
  readonly #watched = new Set<unknown>();
  readonly #ending = new AbortController();
  readonly #writer: Promise<void>;
  #isWriting = true;
  #begun = 0;
  #watchError: unknown;

  constructor(cluster: ReturningCluster, since: string) {
    this.cluster = cluster;
    this.#writer = this.#keepWriting();
    void this.#watch(since);
  }

  /** Returns a check of whether a write that begins after this call has committed. */
  fromNow(): () => boolean {
    const begun = this.#begun;
    return () => this.acknowledged.some((number) => number > begun);
  }

  /** Resolves when a new commit is on the disk of every machine. The vote on the second write flushes the first. */
  async commit(): Promise<void> {
    if (!(await this.write())) await until("a write commits", this.fromNow());
    if (!(await this.write())) await until("another write commits", this.fromNow());
  }

  /** Resolves with whether the write was acknowledged. */
  async write(): Promise<boolean> {
    const number = ++this.#begun;
    const how = { retry: false, deadlineMs: 5000, signal: this.#ending.signal };
    const result = await this.cluster.put(`write/${number}`, number, how).catch(() => undefined);
    if (result?.outcome === "committed") this.acknowledged.push(number);
    return result?.outcome === "committed";
  }

  /** Resolves while writes follow each other without a pause, so that a failure often finds one in doubt. */
  async rush(): Promise<void> {
    const writeSome = async (): Promise<void> => {
      for (let left = 5; left > 0 && (await this.write()); left -= 1);
    };
    void writeSome();
    await this.write();
    void writeSome();
    await this.write();
  }

  /** Stops writing, and waits until the watch has shown every acknowledged write. */
  async finish(): Promise<void> {
    this.#isWriting = false;
    await this.#writer;
    const missed = (): number[] => this.acknowledged.filter((number) => !this.#watched.has(number));
    await until("the watch is complete", () => missed().length === 0).catch(() => {
      throw new Error(`the watch has missed the writes ${missed()}. Its last error: ${this.#watchError}`);
    });
  }

  async close(): Promise<void> {
    this.#isWriting = false;
    this.#ending.abort();
    await this.cluster.close();
  }

  async #keepWriting(): Promise<void> {
    for (; this.#isWriting; await sleep(PAUSE_MS)) await this.write();
  }

  /** A watch ends when its coordinator is found outdated, so the application resumes it from its last position. */
  async #watch(first: string): Promise<void> {
    for (let since = first; !this.#ending.signal.aborted; await sleep(PAUSE_MS)) {
      try {
        for await (const { position, changes } of this.cluster.watch({ since, onInterruption: () => undefined })) {
          for (const { value } of changes) this.#watched.add(value);
          since = position;
        }
      } catch (error) {
        this.#watchError = error;
      }
    }
  }
}

/** Those of the writes that a cluster, or one of its replicas, does not have. */
export async function missingIn(
  cluster: ReturningCluster,
  writes: readonly number[],
  replica?: string,
): Promise<number[]> {
  const found = new Set<unknown>();
  for await (const { value } of cluster.scanAll({ prefix: "write/" }, replica ? { replica } : {})) found.add(value);
  return writes.filter((number) => !found.has(number));
}
