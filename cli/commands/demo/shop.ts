/** The shop of the demonstration: orders in PGlite, the stock as a key, invoices as files, and one commit for all. */

import { join } from "node:path";
import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import type { CustomParticipant } from "../../../runtime/api/participants.js";
import { open, pglite } from "../../../runtime/client.js";
import type { Vote } from "../../../runtime/participants/vote.js";
import { openPglite, type Pglite, type Tx } from "./pglite.js";

/** The moment at which the program kills itself: after PGlite has promised, or after the cluster has decided. */
export type Moment = "promised" | "decided";

export const ITEM = "tea";
export const STOCK = 10;

type Stores = { orders: CustomParticipant<Tx> };

export type Seen = { orders: string[]; stock: number; invoices: string[] };

export class Shop {
  readonly #db: Pglite;
  readonly cluster: ReturningCluster<Stores>;

  private constructor(db: Pglite, cluster: ReturningCluster<Stores>) {
    this.#db = db;
    this.cluster = cluster;
  }

  /** Opens the shop in a folder. What a killed program has left behind there is ended by that. */
  static async open(folder: string, moment?: Moment): Promise<Shop> {
    const db = await openPglite(join(folder, "pglite"), folder);
    const orders = moment ? dying(pglite(db), moment) : pglite(db);
    const cluster = await open({ data: join(folder, "cluster"), trace: true, stores: { orders }, aborts: "return" });
    await db.exec("create table if not exists orders (id int primary key, item text, count int)");
    return new Shop(db, cluster);
  }

  /** Resolves with the id of the transaction. */
  async sell(id: number, count: number): Promise<string> {
    const { outcome, txn = "" } = await this.cluster.transaction(
      async (t) => {
        const orders = await t.join("orders");
        await orders.query("insert into orders values ($1, $2, $3)", [id, ITEM, count]);
        const { value: stock = STOCK } = await t.get<number>(["stock", ITEM]);
        t.put(["stock", ITEM], stock - count);
        await t.files.write(`invoices/${id}.txt`, `Invoice ${id}: ${count} x ${ITEM}\n`);
      },
      { protocol: "2pc" },
    );
    if (outcome !== "committed") throw new Error(`order ${id} did not commit: its outcome is ${outcome}`);
    return txn;
  }

  async look(): Promise<Seen> {
    const [found] = await this.#db.exec("select id, count from orders order by id");
    const { value: stock = STOCK } = await this.cluster.get<number>(["stock", ITEM]);
    const invoices = await Array.fromAsync(this.cluster.files.listAll({ prefix: "invoices/" }), ({ path }) => path);
    return { orders: (found?.rows ?? []).map(({ id, count }) => `${id}: ${count} x ${ITEM}`), stock, invoices };
  }

  async close(): Promise<void> {
    await this.cluster.close();
    await this.#db.close();
  }
}

/** A store whose program dies at this moment, as by `kill -9`. */
function dying(store: CustomParticipant<Tx>, moment: Moment): CustomParticipant<Tx> {
  const die = (): Promise<never> => {
    process.kill(process.pid, "SIGKILL");
    return new Promise(() => undefined);
  };
  return {
    begin: async (id, options) => {
      const branch = await store.begin(id, options);
      const prepare = (): Promise<Vote> => branch.prepare().then((vote) => (moment === "promised" ? die() : vote));
      return { handle: branch.handle, prepare, end: () => die() };
    },
    prepared: (scope) => store.prepared(scope),
    end: (id, ending) => store.end(id, ending),
    check: () => store.check(),
  };
}
