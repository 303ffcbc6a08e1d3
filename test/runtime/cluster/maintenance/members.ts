/** Clients that go on writing while members come and go, and what they were told. */

import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import { GENEROUS } from "../../../fixture.js";

const CLIENTS = 4;
const KEYS = 40;

export class Writers {
  /** The last value of each key that was acknowledged; each key has one writer. */
  readonly acknowledged = new Map<string, number>();
  /** Why transactions were refused, if any were. */
  readonly refused = new Set<string>();
  readonly #cluster: ReturningCluster;
  readonly #done: Promise<unknown>;
  #stopped = false;
  count = 0;

  constructor(cluster: ReturningCluster) {
    this.#cluster = cluster;
    this.#done = Promise.all(Array.from({ length: CLIENTS }, (_, client) => this.#write(client)));
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#done;
  }

  /** Keys that a replica does not hold as they were acknowledged. Only when they have stopped. */
  async wrongAt(replica: string): Promise<string[]> {
    const keys = [...this.acknowledged.keys()];
    const read = await Promise.all(keys.map((key) => this.#cluster.get(key, { replica })));
    return keys.filter((key, index) => read[index]?.value !== this.acknowledged.get(key));
  }

  async #write(client: number): Promise<void> {
    for (let round = 1; !this.#stopped; round += 1) {
      const key = `${client}/${round % KEYS}`;
      const result = await this.#cluster.put(key, round, GENEROUS);
      this.count += 1;
      if (result.outcome === "committed") this.acknowledged.set(key, round);
      else this.refused.add(`${result.outcome} ${result.why.code} ${result.why.detail}`);
    }
  }
}
