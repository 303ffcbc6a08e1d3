/** Restarts, one after the other, under load: nodes crash and are started again, and all of them end in order and come back. */

import { join } from "node:path";
import { until } from "../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import { defaultDeadlines } from "../fixture.js";
import { type Holdings, holdings } from "./holdings.js";

export type StormOptions = {
  hosts: "threads" | "processes";
  restarts: number;
  /** Empty, and all of it may go afterwards. */
  folder: string;
  progress?(done: number): void;
};

/** What was held when all had been started often enough to be warm, and at the end. */
export type Storm = { restarts: number; committed: number; early: Holdings; late: Holdings };

const NODES = ["c1", "n1", "n2"];
/** After so many crashes all nodes end in order and begin anew. */
const CRASHES_BETWEEN = 9;
const WRITERS = 4;
const KEYS = 100;
const WARM_SHARE = 0.2;

export async function storm({ hosts, restarts, folder, progress }: StormOptions): Promise<Storm> {
  const data = join(folder, "data");
  const reopen = () => defaultDeadlines.open({ data, hosts, replicas: 2, chaos: true });
  const load = new Load(await reopen());
  let early: Holdings | undefined;
  let done = 0;
  // A short storm must also reopen the cluster before its end, or there would be nothing to compare with.
  const crashesBetween = Math.min(CRASHES_BETWEEN, Math.floor(restarts / 3));
  for (let crashes = 0; done < restarts; progress?.(done)) {
    if (crashes < crashesBetween) {
      const node = NODES[done % NODES.length] ?? "";
      await load.cluster.crash(node, { restart: false });
      await load.cluster.restart(node);
      crashes += 1;
      done += 1;
    } else {
      await load.cluster.close();
      load.cluster = await reopen();
      crashes = 0;
      done += NODES.length;
      // Each time at the same point: just opened, and with load.
      if (done >= restarts * WARM_SHARE) early ??= await holdings(folder);
    }
  }
  await load.cluster.close();
  load.cluster = await reopen();
  const late = await holdings(folder);
  const committed = await load.end();
  if (!early) throw new Error(`${restarts} restarts are too few to find a leak`);
  return { restarts: done, committed, early, late };
}

/** Writes all the time, whatever becomes of it. */
class Load {
  cluster: ReturningCluster;
  #committed = 0;
  #over = false;
  readonly #writers: Promise<void>[];

  constructor(cluster: ReturningCluster) {
    this.cluster = cluster;
    this.#writers = Array.from({ length: WRITERS }, (_, writer) => this.#write(writer));
  }

  /** Resolves with how much was committed. Throws unless replicas agree. */
  async end(): Promise<number> {
    this.#over = true;
    await Promise.all(this.#writers);
    await until("all comes to its end", async () => (await this.cluster.status()).inDoubt.length === 0);
    const { whole, differences, nodes } = await this.cluster.verify();
    await this.cluster.close();
    if (!whole) throw new Error(`the replicas are not whole: ${JSON.stringify({ differences, nodes }).slice(0, 1000)}`);
    return this.#committed;
  }

  async #write(writer: number): Promise<void> {
    for (let number = 0; !this.#over; number += 1) {
      const ended = await this.cluster.put(`${writer}/${number % KEYS}`, number).catch(() => undefined);
      if (ended?.outcome === "committed") this.#committed += 1;
      else await new Promise((resolve) => setTimeout(resolve, 10));
    }
  }
}
