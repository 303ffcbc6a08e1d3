/** One lane of the kill loops: stores of its own, and one program after the other that writes to them until it is struck. */

import { mkdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { EtcdJudge } from "../../../runtime/addons/etcd/decision-log.js";
import type { Judge, Stores } from "../../../runtime/client.js";
import { isEtcd } from "../../../runtime/network/etcd/address.js";
import { EtcdClient } from "../../../runtime/network/etcd/client.js";
import { compact } from "../../../runtime/support/defined-properties.js";
import { startAyes } from "../../cli/ayes.js";
import { freePorts } from "../../contract/ports.js";
import { defaultDeadlines } from "../../fixture.js";
import { nextRandom } from "../../random.js";
import { newPgliteFolder } from "../../servers/pglite-folder.js";
import { Child } from "../kill-loop.js";
import { StoreJudge } from "./store-judge.js";
import { openStores, type Places } from "./store-load.js";
import type { Life, Line } from "./store-program.js";
import type { Step } from "./store-steps.js";

type Found = Parameters<StoreJudge["judge"]>[0];

const PROGRAM = new URL("./store-program.js", import.meta.url);
const TRANSACTIONS = 8;
/** A program that is killed at any moment is so within this time. */
const LONGEST_MS = 300;
/** A stopped program is woken again and again: its own signal to stop may come late. */
const WAKE_MS = 100;
/** Delays of a step reach into what comes after it, such as the decision of a cluster. */
const DELAY_MS = 15;
/** Longer than others leave the promises of a stopped program alone. */
const OUTLASTED_MS = 20_000;

/**
 * A cluster of the program with databases or with a PGlite, a cluster behind a connection, a database, a file of SQLite, or etcd.
 * `keys-`: the store decides for a cluster, too.
 */
export type Decider =
  | "embedded"
  | "local"
  | "connected"
  | "etcd"
  | "orders"
  | "stock"
  | "till"
  | "keys-orders"
  | "keys-notes"
  | "keys-till";

const OWN_CLUSTER: readonly Decider[] = ["embedded", "local", "keys-notes", "keys-till"];
const CONNECTED: readonly Decider[] = ["connected", "keys-orders"];
/** Another program can overrule one that is stopped. */
const SHARED: readonly Decider[] = ["connected", "orders", "stock", "etcd", "keys-orders"];
/** Lanes that need no server. */
export const SERVERLESS: readonly Decider[] = ["local", "keys-notes"];

/** What happens to a program. */
export type Fate =
  | "killed at a step"
  | "killed at any moment"
  | "stopped and overruled"
  | "stopped for long"
  | "stopped for a while"
  | Quiet;
/** It does its work, or only judges what others have left. */
type Quiet = "unharmed" | "judged";

export type LanePlaces = Pick<Places, "orders" | "stock"> & { etcd?: string };

export class StoreLane {
  readonly judge = new StoreJudge();
  /** What has happened to programs, and how many promises of stopped ones were ended by others. */
  readonly fates = { killed: 0, stopped: 0, overruled: 0 };
  readonly #decider: Decider;
  readonly #home: string;
  readonly #places: Places;
  #cluster: Life["cluster"];
  #server: Awaited<ReturnType<typeof startAyes>> | undefined;
  readonly #children = new Set<Child<Line>>();
  /** The first transaction that no life has judged, and the next one. */
  #since = 0;
  #next = 0;

  /** `etcd` is its address, for a lane whose decisions are there. */
  constructor(home: string, decider: Decider, { etcd, ...databases }: LanePlaces) {
    const pictures = join(home, "pictures");
    const folder = join(home, "folder");
    for (const dir of [pictures, folder]) mkdirSync(dir, { recursive: true });
    this.#home = home;
    this.#decider = decider;
    this.#places = placesOf(home, decider, { ...databases, pictures });
    if (etcd !== undefined) this.#cluster = { url: etcd };
    if (OWN_CLUSTER.includes(decider)) this.#cluster = { data: join(home, "data"), folder };
  }

  /** Whether another program can overrule one that is stopped. */
  get isShared(): boolean {
    return SHARED.includes(this.#decider);
  }

  get isInEtcd(): boolean {
    return this.#decider === "etcd";
  }

  async begin(): Promise<void> {
    const { notes } = this.#places;
    if (notes !== undefined) renameSync(await newPgliteFolder(), notes);
    await this.serve();
  }

  /** Starts the cluster that programs connect to, or restarts it. */
  async serve(): Promise<void> {
    if (!CONNECTED.includes(this.#decider)) return;
    await this.#server?.kill();
    const known = this.#cluster && "url" in this.#cluster ? new URL(this.#cluster.url).port : undefined;
    const port = known ?? String((await freePorts(1))[0]);
    this.#server = await startAyes(this.#home, ["up", "--data", "data", "--replicas", "2", "--port", port]);
    this.#cluster = { url: `http://127.0.0.1:${port}` };
  }

  /** Ends programs that still run because another lane has failed. */
  async close(): Promise<void> {
    await Promise.allSettled([...this.#children].map((child) => child.kill()));
    await this.#server?.stop();
  }

  /** Runs one program, which first judges what those before it have left. */
  async live(fate: Fate): Promise<void> {
    const life = this.#lifeFor(fate);
    await this.#run(life, fate, (found) => {
      this.judge.judge(found);
      this.#since = life.from;
    });
  }

  /** Runs one program while others run. The next life without a seat judges them all. */
  async liveAmong(seat: number, fate: Fate): Promise<void> {
    await this.#run({ ...this.#lifeFor(fate), seat }, fate, () => undefined);
  }

  #lifeFor(fate: Fate): Life {
    const from = this.#next;
    if (fate !== "judged") this.#next += TRANSACTIONS;
    const isStopped = fate.startsWith("stopped");
    const strike = fate === "killed at a step" ? "kill" : isStopped ? "stop" : "nothing";
    const step = stepOf(this.#places);
    const cluster = this.#cluster && { cluster: this.#cluster };
    return { places: this.#places, ...cluster, since: this.#since, from, to: this.#next, step, strike };
  }

  /** Resolves when it has ended. `hearFound` gets what it found at its start. */
  async #run(life: Life, fate: Fate, hearFound: (found: Found) => void): Promise<void> {
    let waking: NodeJS.Timeout | undefined;
    const child: Child<Line> = new Child(PROGRAM, [JSON.stringify(life)], {
      capturesStderr: true,
      killWhen: () => fate === "killed at any moment",
      killDelay: () => sleep(nextRandom() * LONGEST_MS),
      onLine: async (line) => {
        this.judge.hear(line);
        if ("found" in line) hearFound(line.found);
        if (!("stopped" in line)) return;
        this.fates.stopped += 1;
        await this.#outlast(fate);
        waking = setInterval(() => child.signal("SIGCONT"), WAKE_MS);
      },
    });
    this.#children.add(child);
    const { code, signal, stderr } = await child.exited;
    this.#children.delete(child);
    clearInterval(waking);
    if (signal === "SIGKILL") this.fates.killed += 1;
    else if (code !== 0) this.judge.flaws.push(`a program ended by ${signal ?? code}: ${stderr}`);
  }

  /** Resolves when a stopped program may be woken. */
  async #outlast(fate: Fate): Promise<void> {
    // Only recovery asks the database for the cluster.
    if (fate === "stopped for long" || (fate === "stopped and overruled" && this.#decider === "keys-orders")) {
      return this.#succeed();
    }
    if (fate === "stopped and overruled") return this.#overrule();
    await sleep(nextRandom() * OUTLASTED_MS);
  }

  /** Another program comes, and waits until it may end what the stopped one has promised. */
  #succeed(): Promise<void> {
    return this.#run(this.#lifeFor("unharmed"), "unharmed", (found) => this.judge.requireAgreement(found));
  }

  /** Ends by hand, at once, what the stopped program has promised; again when a database is just being restarted. */
  async #overrule(): Promise<void> {
    for (let tries = 1; ; tries += 1) {
      const stores = await openStores(this.#places);
      try {
        return await this.#endAll([...stores.values()].map(({ store }) => store));
      } catch (error) {
        if (tries === OVERRULES_MOST) throw error;
        await sleep(OVERRULED_AGAIN_MS);
      } finally {
        for (const { close } of stores.values()) await close();
      }
    }
  }

  async #endAll(all: readonly Stores[string][]): Promise<void> {
    const { judge, scope, close } = await this.#judgeOf(all);
    try {
      for (const store of all) {
        if ("decides" in store) continue;
        for (const branch of await store.prepared(scope)) {
          await store.end(branch, await judge.verdict(branch.txn));
          this.fates.overruled += 1;
        }
      }
    } finally {
      await close();
    }
  }

  async #judgeOf(all: readonly Stores[string][]): Promise<{ judge: Judge; scope: string; close(): Promise<void> }> {
    const decider = all.find((store) => "decides" in store);
    if (decider) return { judge: decider, scope: await decider.scope(), close: async () => undefined };
    const url = this.#cluster && "url" in this.#cluster ? this.#cluster.url : "";
    if (isEtcd(url)) {
      const etcd = new EtcdClient(url);
      const judge = new EtcdJudge(etcd);
      return { judge, scope: await judge.scope(), close: async () => etcd.close() };
    }
    const cluster = await defaultDeadlines.connect(url);
    return { judge: cluster.decisions, scope: (await cluster.status()).cluster, close: () => cluster.close() };
  }
}

/** The stores of a lane, and which of them decides. */
function placesOf(home: string, decider: Decider, { orders, stock, pictures }: Places): Places {
  const notes = join(home, "notes");
  switch (decider) {
    case "local":
      return compact({ notes, pictures });
    case "keys-notes":
      return compact({ notes, pictures, decides: "notes" as const });
    case "till":
    case "keys-till":
      // Recovery leaves alone for a while what objects have promised. A server knows when a program is gone.
      return compact({ orders, till: join(home, "till.db"), decides: "till" as const });
    case "orders":
    case "keys-orders":
      return compact({ orders, stock, pictures, decides: "orders" as const });
    case "stock":
      return compact({ orders, stock, pictures, decides: "stock" as const });
    default:
      return compact({ orders, stock, pictures });
  }
}

const OVERRULES_MOST = 20;
const OVERRULED_AGAIN_MS = 500;

/** Any step of the commits. */
function stepOf({ decides, ...places }: Places): Step {
  const calls = decides ? (["prepare", "end", "commit"] as const) : (["prepare", "end"] as const);
  const stores = Object.keys(places).filter((name) => name !== decides);
  const call = pick(calls);
  return {
    when: pick(["before", "after"]),
    call,
    ...(call !== "commit" && nextRandom() < 0.5 && { store: pick(stores) }),
    hit: 1 + Math.floor(nextRandom() * TRANSACTIONS),
    delayMs: nextRandom() < 0.5 ? 0 : nextRandom() * DELAY_MS,
  };
}

function pick<T>(from: readonly T[]): T {
  return from[Math.floor(nextRandom() * from.length)] as T;
}
