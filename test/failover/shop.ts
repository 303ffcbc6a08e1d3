/** An application over two databases. Each attempt of an order writes its name to a row in both databases, to a key and to a job. */

import { poll, until } from "../../cli/terminal/polling.js";
import type { CustomParticipant, ReturningStore } from "../../runtime/client.js";
import { defaultDeadlines } from "../fixture.js";
import type { Client, Database } from "./replicated.js";

/** `failing` is the database with the standby. With `open`, the cluster holds the keys. */
export type Roles = {
  entry: "join" | "open";
  decides: "failing" | "other" | "cluster";
  keys: "failing" | "other" | "cluster";
};
export type Databases = { failing: Database; other: Database };
export type Order = { name: string; hasIdempotencyKey: boolean };
type Ayes = ReturningStore<Record<keyof Databases, CustomParticipant<Client>>>;

const NAMES = ["failing", "other"] as const;
/** An order is retried until its deadline, so the deadline outlasts a failover on a busy machine. */
const DEADLINE_MS = 40_000;

// A failover can keep a job waiting for the commit in the other database. Every other warning still fails the test.
const printers = process.listeners("warning");
process.removeAllListeners("warning").on("warning", (warning) => {
  if (!/ is waiting for "\w+" to commit /.test(warning.message)) for (const print of printers) print(warning);
});

export class Shop {
  /** Every run of the transaction function, as `ORDER#NUMBER`. */
  readonly attempts: string[] = [];
  readonly #ayes: Ayes;
  readonly #databases: Databases;
  readonly #watch: ReturnType<Ayes["watch"]>;
  readonly #watched: string[] = [];

  private constructor(ayes: Ayes, databases: Databases) {
    this.#ayes = ayes;
    this.#databases = databases;
    this.#watch = ayes.watch({ prefix: "sold/" });
  }

  static async open(databases: Databases, { entry, decides, keys }: Roles): Promise<Shop> {
    for (const name of NAMES) await databases[name].query("create table sold (attempt varchar(100))");
    if (keys !== "cluster") {
      // The keys stay in the database that has their tables.
      await using alone = await defaultDeadlines.join({ [keys]: databases[keys].store("decides") });
      await alone.put("opened", true);
    }
    const storeOf = (name: keyof Databases) => databases[name].store(name === decides ? "decides" : "prepares");
    const stores = { failing: storeOf("failing"), other: storeOf("other") };
    // The servers do not flush, and Ayes warns of that and of every lost connection.
    const log = () => undefined;
    const ayes =
      entry === "join"
        ? await defaultDeadlines.join(stores, { log })
        : await defaultDeadlines.open({ temporary: true, stores, log });
    const shop = new Shop(ayes as Ayes, databases);
    await shop.#watch.started;
    void shop.#follow();
    return shop;
  }

  /** The text by which a proxy recognizes the connections of an order. */
  static markerOf({ name }: Order): string {
    return `insert into sold values ('${name}#`;
  }

  /** Resolves with the answer that the caller gets: `committed`, `aborted`, `unknown`, or the text of an error. */
  async place(order: Order): Promise<string> {
    const options = { deadlineMs: DEADLINE_MS, ...(order.hasIdempotencyKey && { id: order.name }) };
    const placing = this.#ayes.transaction(async (t) => {
      const attempt = `${order.name}#${this.attempts.length}`;
      this.attempts.push(attempt);
      for (const name of NAMES) await (await t.join(name)).query(`insert into sold values ('${attempt}')`);
      t.put(`sold/${attempt}`, attempt);
      t.send("mails", attempt);
    }, options);
    return placing.then(({ outcome }) => outcome, String);
  }

  /** Waits for recovery, and resolves with the transactions that are still prepared or in doubt after that. */
  async unresolved(): Promise<unknown[]> {
    const list = async () => {
      const prepared = await Promise.all(NAMES.map((name) => this.#databases[name].preparedTransactions()));
      return [...prepared.flat(), ...(await this.#ayes.doubt.list())];
    };
    return poll(list, (left) => left.length === 0, DEADLINE_MS);
  }

  /** The attempts that each store holds. It runs the jobs, so it can be called only once. */
  async contents(): Promise<Record<"failing" | "other" | "keys" | "jobs" | "watch", string[]>> {
    const rowsOf = async (name: keyof Databases) =>
      (await this.#databases[name].query("select attempt from sold")).map(({ attempt }) => String(attempt));
    const valuesOf = async (prefix: string) =>
      (await this.#ayes.scan({ prefix, limit: 1000 })).entries.map(({ value }) => String(value));
    const keys = await valuesOf("sold/");
    // A handler may run twice, but `job.transaction` commits once. So each job leaves exactly one key.
    const worker = this.#ayes.work<string>("mails", (job) =>
      job.transaction((t) => t.put(`mailed/${job.id}/${job.attempt}`, job.data)),
    );
    await until(
      "every key has its job and its change",
      async () => (await valuesOf("mailed/")).length >= keys.length && this.#watched.length >= keys.length,
      DEADLINE_MS,
    );
    await worker.close();
    const jobs = await valuesOf("mailed/");
    return { failing: await rowsOf("failing"), other: await rowsOf("other"), keys, jobs, watch: this.#watched };
  }

  async close(): Promise<void> {
    await this.#watch.return();
    await this.#ayes.close();
  }

  /** An error that ends the watch is recorded like a change, so that the comparison shows it. */
  async #follow(): Promise<void> {
    try {
      for await (const { changes } of this.#watch) this.#watched.push(...changes.map(({ value }) => String(value)));
    } catch (error) {
      this.#watched.push(String(error));
    }
  }
}
