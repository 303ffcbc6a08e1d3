/** One build with its clusters, in a process of its own: measures what `commits.ts` asks for, once for each message. */

import { fork, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { cp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { drive, KEY_PREFIX, type Load, newBoard, preload } from "../../cli/prove/bench/load.js";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import type * as Client from "../../runtime/client.js";
import { LOAD } from "./applications.js";
import { type Server, startAyes } from "./ayes-server.js";
import { hotKeyRate } from "./functions.js";
import { keyOf, repeat } from "./sizing.js";

const FILLER = new URL("./hard-end.js", import.meta.url);
/** What is measured is what comes after the code is compiled: as many puts for each build. */
const WARM_UP_PUTS = 4000;
/** On a busy machine those puts would take minutes. */
const WARM_UP_LIMIT_MS = 20_000;
const SERVED_KEYS = 20_000;

/** `rate` is per second, `p99` and `ms` are milliseconds, and `cpu` is the microseconds of processor time for one operation. */
export type Measured = { rate?: number; p99?: number; cpu?: number; ms?: number };
export type Workload =
  | ("put" | "64 puts" | "256 puts" | "three keys" | "one replica" | "hot key" | "get" | "reopen")
  | ("served put" | "64 served puts" | "served get");
export type Request = { workload: Workload; forMs: number };

/** One build with its clusters. */
class Build {
  readonly #client: string;
  readonly #clusters: ReturningCluster[] = [];
  #server: Server | undefined;
  readonly #killed = mkdtempSync(join(tmpdir(), "ayes-killed-"));

  constructor(client: string) {
    this.#client = client;
  }

  async begin(): Promise<void> {
    const { open } = await this.#module();
    for (const replicas of [3, 1]) {
      const cluster = await open({ temporary: true, replicas, aborts: "return" });
      this.#clusters.push(cluster);
      await preload(cluster, LOAD, newBoard());
      const endAt = performance.now() + WARM_UP_LIMIT_MS;
      for (let index = 0; index < WARM_UP_PUTS && performance.now() < endAt; index += 1)
        await cluster.put(`${KEY_PREFIX}${index}`, "warm");
      await drive(cluster, { ...LOAD, reads: 0.1, forMs: 3000 }, newBoard());
    }
    const server = await startAyes(join(this.#client, "../../.."), ["--no-trace"]);
    this.#server = server;
    await repeat(SERVED_KEYS, LOAD.clients, (index) => server.put(keyOf(index)));
    const filler = fork(FILLER, [this.#client, this.#killed]);
    process.prependOnceListener("exit", () => filler.kill("SIGKILL"));
    filler.once("message", () => filler.kill("SIGKILL"));
    const [code] = await once(filler, "exit");
    if (code !== null) throw new Error(`The process that fills a folder exited with code ${code}.`);
  }

  measure({ workload, forMs }: Request): Promise<Measured> {
    const [cluster, single] = this.#clusters as [ReturningCluster, ReturningCluster];
    const rate = async (of: ReturningCluster, load: Partial<Load>) => {
      const startedWith = process.cpuUsage();
      const { committed, reads, tookMs, transactionLatency } = await drive(of, { ...LOAD, forMs, ...load }, newBoard());
      const { user, system } = process.cpuUsage(startedWith);
      const done = committed + reads;
      return {
        rate: (done * 1000) / tookMs,
        p99: transactionLatency.percentile(99) / 1000,
        cpu: (user + system) / done,
      };
    };
    const served = async (call: "put" | "get", clients: number, count: number) => {
      const start = performance.now();
      const anyKey = () => keyOf(Math.floor(Math.random() * SERVED_KEYS));
      await repeat(count, clients, () => (this.#server as Server)[call](anyKey()));
      return { rate: (count * 1000) / (performance.now() - start) };
    };
    const workloads: Record<Workload, () => Promise<Measured>> = {
      put: () => rate(cluster, { clients: 1 }),
      "64 puts": () => rate(cluster, { clients: 64 }),
      "256 puts": () => rate(cluster, { clients: 256 }),
      "three keys": () => rate(cluster, { operations: 3 }),
      "one replica": () => rate(single, { clients: 1 }),
      "hot key": async () => ({ rate: await hotKeyRate(cluster, "hot", forMs) }),
      get: () => rate(cluster, { reads: 1 }),
      "served put": () => served("put", 1, 60),
      "64 served puts": () => served("put", LOAD.clients, 640),
      "served get": () => served("get", LOAD.clients, 1920),
      reopen: async () => ({ ms: await this.#reopen() }),
    };
    return workloads[workload]();
  }

  /** The temporary clusters remove their own folders when the process exits. */
  removeFolders(): void {
    for (const folder of [this.#killed, `${this.#killed}-copy`])
      rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
  }

  /** Each round opens what the first one has replayed: a copy keeps the folder as the kill has left it. */
  async #reopen(): Promise<number> {
    const copy = `${this.#killed}-copy`;
    await cp(this.#killed, copy, { recursive: true });
    // By it a copy is known, whose stores are compared first. A folder that is opened where the kill left it is none.
    rmSync(join(copy, "lock"));
    const { open } = await this.#module();
    const start = performance.now();
    const cluster = await open({ data: copy });
    const tookMs = performance.now() - start;
    await cluster.close();
    rmSync(copy, { recursive: true, force: true });
    // Else the disk would write the copy while the next build is measured.
    if (process.platform !== "win32") spawnSync("sync");
    return tookMs;
  }

  #module(): Promise<typeof Client> {
    return import(pathToFileURL(this.#client).href);
  }
}

const build = new Build(process.argv[2] ?? "");
process.on("disconnect", () => process.exit());
process.once("exit", () => build.removeFolders());
await build.begin();
process.send?.("ready");
process.on("message", async (request: Request) => process.send?.(await build.measure(request)));
