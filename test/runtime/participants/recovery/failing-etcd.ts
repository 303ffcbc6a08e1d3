/**
 * Keys in etcd that commit together with a PostgreSQL, while etcd, or the way to it, fails at a chosen step of the conversation.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { Pool } from "pg";
import { until } from "../../../../cli/terminal/polling.js";
import { postgres } from "../../../../runtime/client.js";
import { defaultDeadlines, GENEROUS } from "../../../fixture.js";
import { EtcdProxy, type EtcdRequest, TROUBLES, type Trouble } from "../../../servers/etcd-proxy.js";
import { EtcdServer } from "../../../servers/etcd-server.js";
import { PostgresServer } from "../../../servers/postgres-server.js";
import { CAN_FAIL_FLUSHES, CAN_FILL_DISKS, failFlushes, fillDisk } from "../../../servers/server-faults.js";

/** What is asked in each step. `isCut`: commits do not arrive for as long as an order lasts, so that the step is reached. */
const STEPS = {
  read: { has: ({ steps }: EtcdRequest) => steps.includes("get data/sold") },
  lease: { has: ({ path }: EtcdRequest) => path === "/v3/lease/grant" },
  commit: { has: isCommit },
  question: {
    has: ({ steps }: EtcdRequest) => /^get decisions/.test(steps[0] ?? "") && steps.length === 2,
    isCut: true,
  },
  verdict: {
    has: ({ steps }: EtcdRequest) => steps.length === 1 && /^put decisions/.test(steps[0] ?? ""),
    isCut: true,
  },
  forgetting: { has: ({ steps }: EtcdRequest) => /^remove decisions/.test(steps[0] ?? "") },
  "sign of life": { has: ({ path }: EtcdRequest) => path === "/v3/lease/keepalive" },
} as const satisfies Record<string, Trap>;

type Trap = { has(asked: EtcdRequest): boolean; isCut?: boolean };
type Step = keyof typeof STEPS;
/** `lasts`: it happens to every request of this kind for as long as the order lasts. */
export type Case = {
  step: Step;
  trouble: Trouble | "killed" | "disk full" | "flush fails";
  isLate?: boolean;
  lasts?: boolean;
};

export const CASES: readonly Case[] = (Object.keys(STEPS) as Step[]).flatMap((step) => [
  ...TROUBLES.flatMap((trouble) =>
    [false, true].flatMap((isLate) => [false, true].map((lasts) => ({ step, trouble, isLate, lasts }))),
  ),
  { step, trouble: "killed" },
  { step, trouble: "killed", isLate: true },
  ...(CAN_FILL_DISKS ? [{ step, trouble: "disk full" } as const] : []),
  ...(CAN_FAIL_FLUSHES ? [{ step, trouble: "flush fails" } as const] : []),
]);

const DEADLINE_MS = 3000;
/** Holds a log of etcd, the next one, and data. */
const DISK_MB = 200;
/** How long the disk is broken. */
const BROKEN_MS = 1500;

function isCommit({ steps }: EtcdRequest): boolean {
  return steps.some((step) => step.startsWith("put data/paid"));
}

/** Both, a shop that reaches etcd through a proxy, and another program. */
async function start() {
  const diskMb = CAN_FILL_DISKS ? DISK_MB : undefined;
  const [etcd, database] = [await EtcdServer.start(1, { flushes: true, diskMb }), await PostgresServer.start()];
  const { proxy, url } = await EtcdProxy.before(etcd.url());
  const pool = new Pool(database.options);
  await pool.query("create table orders (id int); create table shelf (n int); insert into shelf values (0)");
  const shop = await defaultDeadlines.connect(url, { stores: { orders: postgres(pool) } });
  return { etcd, database, proxy, pool, shop, other: await defaultDeadlines.connect(etcd.url()) };
}

export class FailingEtcd {
  readonly #parts: Awaited<ReturnType<typeof start>>;
  #orders = 0;
  #sold = 0;
  #relief: Promise<unknown> | undefined;

  private constructor(parts: Awaited<ReturnType<typeof start>>) {
    this.#parts = parts;
  }

  static async start(): Promise<FailingEtcd> {
    return new FailingEtcd(await start());
  }

  /** Sells something while etcd fails. Resolves with what is wrong afterwards; with nothing if all is well. */
  async sell({ step, trouble, isLate = false, lasts = false }: Case): Promise<string> {
    const { has, isCut = false }: Trap = STEPS[step];
    const { proxy } = this.#parts;
    let hits = 0;
    proxy.fault = (asked) => {
      if (has(asked) && (lasts || hits === 0)) {
        hits += 1;
        if (trouble === "disk full" || trouble === "flush fails") return this.#breakDisk(trouble);
        return trouble === "killed" ? { trouble: "cut", isLate, meanwhile: () => this.#kill() } : { trouble, isLate };
      }
      return isCut && isCommit(asked) ? { trouble: "504", isLate: false } : undefined;
    };
    const outcome = await this.#order();
    await until(`${step} has come`, () => hits > 0);
    proxy.fault = () => undefined;
    await this.#relief;
    return this.#compare(outcome);
  }

  async close(): Promise<void> {
    const { etcd, database, proxy, pool, shop, other } = this.#parts;
    await Promise.all([shop.close(), other.close()]);
    proxy.close();
    await pool.end();
    await Promise.all([etcd.stop(), database.stop()]);
  }

  #kill(): void {
    this.#relief = this.#parts.etcd.members[0]?.restart();
  }

  /** Etcd goes on for a moment, and ends. */
  async #breakDisk(how: "disk full" | "flush fails"): Promise<undefined> {
    const [member] = this.#parts.etcd.members;
    if (!member) return;
    const mend = how === "disk full" ? fillDisk(member.folder) : await failFlushes(member.processes);
    this.#relief = sleep(BROKEN_MS).then(() => {
      mend();
      return member.restart();
    });
  }

  async #order(): Promise<string> {
    const id = ++this.#orders;
    const { outcome } = await this.#parts.shop.transaction(
      async (t) => {
        const client = await t.join("orders");
        await client.query("insert into orders values ($1)", [id]);
        await client.query("update shelf set n = n + 1");
        const { value = 0 } = await t.get<number>("sold");
        t.put("sold", value + 1);
        t.put(`paid/${id}`, id, { ttlMs: 3_600_000 });
      },
      { deadlineMs: DEADLINE_MS },
    );
    return outcome;
  }

  async #compare(outcome: string): Promise<string> {
    const { pool, other } = this.#parts;
    await until("nothing is promised any more", async () => {
      return (await pool.query("select from pg_prepared_xacts")).rowCount === 0;
    });
    const { rowCount } = await pool.query("select from orders where id = $1", [this.#orders]);
    const isPaid = (await other.get(`paid/${this.#orders}`, GENEROUS)).value === this.#orders;
    if (isPaid) this.#sold += 1;
    const sum = (await other.get("sold", GENEROUS)).value ?? 0;
    const isRight = isPaid === (rowCount === 1) && sum === this.#sold;
    if (isRight && (outcome === "unknown" || isPaid === (outcome === "committed"))) return "";
    return `told ${outcome}: rows ${rowCount}, ${isPaid ? "paid" : "not paid"}, ${sum} sold in place of ${this.#sold}`;
  }
}
