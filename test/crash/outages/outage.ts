/**
 * One long outage under load. While it lasts, memory, open transactions and queued bytes must stay bounded. Afterwards every
 * transaction must have ended alike at all replicas, and the cluster must work.
 */

import { renameSync, rmSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../cli/terminal/polling.js";
import type { CrashPoint, ReturningCluster, TransactOptions } from "../../../runtime/client.js";
import { connect, settled } from "../../fixture.js";
import type { ServerProcess } from "../../servers/server-process.js";
import type { Test } from "../../tap.js";
import { medianOf, megabytesOf, queuesOf } from "./gauge.js";
import { interruptOrder, type Order } from "./orders.js";
import type { Site } from "./sites.js";

export type Fault = "crash" | "crash point" | "freeze" | "cut" | "no disk";

export type Outage = {
  fault: Fault;
  victims: string[];
  point: CrashPoint;
  /** When the whole cluster is killed, compared with the outage. A disk goes and returns only while it is down. */
  killed: "before" | "after" | "never";
  /** How many writes are sent during the outage. */
  writes: number;
  /** The options of the transfers, which select the variant. */
  options?: (name: string) => TransactOptions;
  /** Half of the clients also write one key. */
  isContested?: boolean;
  order?: Order;
  /** The size of the values that are written during the outage. */
  valueBytes?: number;
  /** The etcd of the register fails first, and returns last. */
  register?: { etcd: ServerProcess; fault: "crash" | "freeze" };
};

type Book = Record<"committed" | "aborted" | "unknown", number>;

const CLIENTS = 8;
/** The documented limits: 2,048 writes in a backlog, and 32 MiB. One more write can be on its way, and a slow disk gets up to 8 backlogs. */
const MOST = { locks: 2048 + 3 * CLIENTS, bytes: 33 * 2 ** 20, growthMb: 60 };
const QUIET = { log: () => undefined };

export class Trial {
  readonly #site: Site;
  readonly #outage: Outage;
  readonly #books: Book[] = Array.from({ length: CLIENTS }, () => ({ committed: 0, aborted: 0, unknown: 0 }));
  /** Why the writes during the outage have failed. */
  readonly #reasons = new Set<string>();
  #app!: ReturningCluster;
  #nodes: string[] = [];
  #visits = 0;
  #isOver = false;

  constructor(site: Site, outage: Outage) {
    this.#site = site;
    this.#outage = outage;
  }

  async run(t: Test): Promise<void> {
    const { order, killed, fault, register } = this.#outage;
    t.teardown(async () => {
      this.#isOver = true;
      await this.#app?.close();
      await this.#site.kill();
    });
    await this.#start();
    const endOrder = order && (await interruptOrder(t, this.#site.url, order));
    const load = Promise.all(this.#books.map((book, client) => this.#transfer(book, client)));
    await until("every client has committed", () => this.#books.every(({ committed }) => committed >= 3));
    if (killed === "before" || fault === "no disk") await this.#reboot((disk) => renameSync(disk, `${disk}.away`));
    const { nodes } = await this.#app.status();
    const hasSlowDisk = nodes.some(({ details }) => Number(details?.slowestFlushMs) >= 400);
    if (register?.fault === "crash") await register.etcd.kill();
    else register?.etcd.pause();
    await this.#fail();
    await this.#checkBounds(t, hasSlowDisk ? 8 : 1);
    this.#isOver = true;
    await load;
    if (killed === "after" || fault === "no disk") await this.#reboot(mount);
    else await this.#heal();
    if (register?.fault === "crash") await register.etcd.restart();
    else register?.etcd.resume();
    await until("a write commits", async () => (await this.#app.put("probe", 1)).outcome === "committed");
    await endOrder?.();
    await this.#checkReplicas(t);
    await this.#checkService(t);
  }

  async #start(): Promise<void> {
    await this.#site.start();
    this.#app = await connect(this.#site.url, QUIET);
    await this.#site.survey(this.#app);
    this.#nodes = (await this.#app.status()).nodes.map(({ id }) => id);
  }

  async #reboot(moveDisk: (disk: string) => void): Promise<void> {
    const earlier = this.#app;
    await this.#site.kill();
    if (this.#outage.fault === "no disk") for (const node of this.#outage.victims) moveDisk(this.#site.diskOf(node));
    await this.#start();
    await earlier.close();
  }

  async #transfer(book: Book, client: number): Promise<void> {
    const { options, isContested } = this.#outage;
    const operations = ["from", "to"].map((side) => ({ op: "add" as const, key: `${side}/${client}`, delta: 1 }));
    const shared = isContested && client % 2 === 0 ? [{ op: "put" as const, key: "shared", value: client }] : [];
    // One client would queue its own writes of a key, so these clients have their own connections.
    const own = shared.length > 0 ? await connect(this.#site.url, QUIET) : undefined;
    for (let count = 0; !this.#isOver; count += 1) {
      const how = { deadlineMs: 2000, ...options?.(`transfer-${client}-${count}`) };
      const result = await (own ?? this.#app).transact([...operations, ...shared], how).catch(() => undefined);
      book[result?.outcome ?? "unknown"] += 1;
      if (result?.outcome !== "committed") await sleep(20);
    }
    await own?.close();
  }

  async #fail(): Promise<void> {
    const { fault, victims, point } = this.#outage;
    const [app, site] = [this.#app, this.#site];
    if (fault === "crash") await Promise.all(victims.map((node) => site.crash(app, node)));
    else if (fault === "freeze") await Promise.all(victims.map((node) => site.freeze(node)));
    else if (fault === "cut") await this.#cut(true);
    else if (fault === "crash point") {
      await app.crash(String(victims[0]), { at: point, restart: false });
      await until("the node has crashed", async () => (await app.status()).nodes.some(({ state }) => state === "held"));
    }
  }

  async #cut(isCut: boolean): Promise<void> {
    const { victims } = this.#outage;
    const others = this.#nodes.filter((node) => !victims.includes(node));
    for (const node of victims) for (const other of others) await this.#app.cut(node, other, isCut);
  }

  async #heal(): Promise<void> {
    const { fault, victims } = this.#outage;
    if (fault === "cut") await this.#cut(false);
    else if (fault === "freeze") for (const node of victims) this.#site.thaw(node);
    else await Promise.all(victims.map((node) => this.#site.restart(this.#app, node)));
    await this.#site.survey(this.#app);
  }

  /** Returns the memory after every hundredth write. */
  async #keepWriting(): Promise<number[]> {
    const megabytes: number[] = [];
    const write = async () => {
      while (this.#visits < this.#outage.writes) {
        if (this.#visits % 100 === 0) megabytes.push(megabytesOf(this.#site));
        await this.#visit(300);
      }
    };
    await Promise.all(Array.from({ length: 400 }, write));
    return megabytes;
  }

  async #visit(deadlineMs: number): Promise<void> {
    const [key, value] = [`visit/${this.#visits++}`, "x".repeat(this.#outage.valueBytes ?? 1)];
    const result = await this.#app.put(key, value, { deadlineMs, retry: false }).catch(() => undefined);
    if (result && result.outcome !== "committed")
      this.#reasons.add(String(result.why.detail).replace(/\d+ earlier/, ""));
  }

  /** On a busy machine, every write of the flood can time out before its refusal arrives. Fewer writes with more time follow then. */
  async #reasonsWith(refusal: RegExp): Promise<string> {
    const reasons = () => [...this.#reasons].join("\n");
    for (let round = 0; round < 20 && !refusal.test(reasons()); round += 1)
      await Promise.all(Array.from({ length: 50 }, () => this.#visit(2000)));
    return reasons();
  }

  async #checkBounds(t: Test, backlogs: number): Promise<void> {
    const writing = this.#keepWriting();
    const samples: { locks: number; bytes: number }[] = [];
    let megabytes: number[] | undefined;
    do {
      megabytes = await Promise.race([writing, sleep(1000, undefined)]);
      samples.push(await queuesOf(this.#site));
    } while (!megabytes);
    for (const name of ["locks", "bytes"] as const) {
      const seen = samples.map((sample) => sample[name]);
      t.ok(Math.max(...seen) <= backlogs * MOST[name], `the ${name} stay bounded: ${seen}`);
    }
    // Small writes take less memory than the retained outcomes and the garbage collector's slack.
    const { valueBytes, fault, victims, register } = this.#outage;
    if (valueBytes === undefined) return;
    const refusals = victims.map((node) => `${node} (has not read|is not responding)`);
    const refusal = new RegExp([...refusals, ...(register ? ["in etcd has not answered"] : [])].join("|"));
    if (fault === "freeze") t.match(await this.#reasonsWith(refusal), refusal, "a refusal names what is missing");
    const quarter = megabytes.length >> 2;
    const growth = medianOf(megabytes.slice(-quarter)) - medianOf(megabytes.slice(2 * quarter, 3 * quarter));
    t.ok(growth < MOST.growthMb, `the memory grows by ${growth} MB in the last quarter of the outage: ${megabytes}`);
  }

  async #checkReplicas(t: Test): Promise<void> {
    const app = this.#app;
    await until("all nodes are up", async () => (await app.status()).nodes.every(({ state }) => state === "up"));
    await settled(app);
    const replicas = (await app.status()).nodes.filter(({ role }) => role !== "coordinator").map(({ id }) => id);
    for (const [client, { committed, unknown }] of this.#books.entries()) {
      const reads = replicas.flatMap((replica) =>
        ["from", "to"].map((side) => app.get(`${side}/${client}`, { replica })),
      );
      const counts = [...new Set((await Promise.all(reads)).map(({ value }) => Number(value)))];
      const [count = 0] = counts;
      const isRight = counts.length === 1 && count >= committed && count <= committed + unknown;
      t.ok(isRight, `${committed} transfers committed and ${unknown} are unknown, and the replicas show ${counts}`);
    }
  }

  async #checkService(t: Test): Promise<void> {
    const app = this.#app;
    const before = await app.transact(this.#books.map((_, client) => ({ op: "del" as const, key: `to/${client}` })));
    t.match(before, { outcome: "committed" }, "no key is still locked");
    const { txn } = await app.put("watched", 1);
    const since = String(Object(before).position);
    await until("a watch gets a new commit", async () =>
      (await app.changes({ since })).events.some((event) => event.txn === txn),
    );
    let bytes = 0;
    for await (const piece of app.backup()) bytes += piece.length;
    t.ok(bytes > 0, "a backup finishes");
    const queue = app.queue<number>("doubles");
    queue.work(({ data }) => data * 2);
    t.equal(await queue.result(Object(await queue.send(21)).value), 42, "a job runs");
  }
}

function mount(disk: string): void {
  rmSync(disk, { recursive: true, force: true });
  renameSync(`${disk}.away`, disk);
}
