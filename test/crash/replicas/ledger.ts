/** Clients that write at a calm pace through every failure, and a check of all that they were told. */

import { setTimeout as sleep } from "node:timers/promises";
import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import type { ScanPage, ScanQuery } from "../../../runtime/api/reads.js";
import { handled } from "../../../runtime/async/handled-promises.js";
import { GENEROUS } from "../../fixture.js";

/** The default commit, a client without retries, and a client that would wait for minutes. */
const CLIENTS = [{ deadlineMs: 2000 }, { deadlineMs: 2000 }, { deadlineMs: 2000, retry: false }, GENEROUS] as const;
const PAUSE_MS = 40;

export type Told = [key: string, outcome: string];

/** Each transaction writes a key of its own and adds 1 to `total`, so the transactions conflict and join in batches. */
export class Ledger {
  readonly told: Told[] = [];
  readonly staleReads: string[] = [];
  committed = 0;
  readonly #done: Promise<unknown>;
  #isStopped = false;

  constructor(cluster: ReturningCluster, onTold: (told: Told) => void = () => undefined) {
    const writers = CLIENTS.map(async (options, client) => {
      for (let round = 0; !this.#isStopped; round += 1) {
        const key = `entries/${client}-${round}`;
        const put = { op: "put", key, value: "x".repeat(2000) } as const;
        const { outcome } = await cluster.transact([put, { op: "add", key: "total", delta: 1 }], options);
        this.told.push([key, outcome]);
        onTold([key, outcome]);
        if (outcome === "committed") this.committed += 1;
        await sleep(PAUSE_MS);
      }
    });
    // If a test fails and closes the cluster, the clients must end without hiding that failure.
    this.#done = handled(
      Promise.all([...writers, this.#read(cluster)]).finally(() => {
        this.#isStopped = true;
      }),
    );
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#done;
  }

  async #read(cluster: ReturningCluster): Promise<void> {
    for (; !this.#isStopped; await sleep(PAUSE_MS)) {
      const least = this.committed;
      const read = await cluster.get("total", { deadlineMs: 2000 }).catch(() => undefined);
      if (read && Number(read.value ?? 0) < least) this.staleReads.push(`read ${read.value} after ${least} commits`);
    }
  }
}

/** Checks each replica: it has every acknowledged write, no aborted write, no half transaction, and what the others have. */
export async function violationsOf(cluster: ReturningCluster, told: readonly Told[]): Promise<string[]> {
  const violations: string[] = [];
  const contents = new Set<string>();
  for (const { id: replica, role } of (await cluster.status()).nodes) {
    if (role === "coordinator") continue;
    const how = { replica, ...GENEROUS };
    const keys = new Set<unknown>();
    for (let query: ScanQuery | undefined = { prefix: "entries/" }; query;) {
      const page: ScanPage = await cluster.scan(query, how);
      for (const { key } of page.entries) keys.add(key);
      query = page.next;
    }
    const wrong = told.filter(([key, outcome]) => outcome !== "unknown" && keys.has(key) !== (outcome === "committed"));
    violations.push(...wrong.map(([key, outcome]) => `${replica} contradicts that ${key} has ${outcome}`));
    const { value = 0 } = await cluster.get("total", how);
    if (value !== keys.size) violations.push(`${replica} has ${keys.size} entries, but the total ${value}`);
    contents.add([...keys].join());
  }
  return contents.size === 1 ? violations : [...violations, "the replicas differ"];
}
