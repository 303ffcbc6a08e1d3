/**
 * One client writes a row in PostgreSQL and one in MariaDB: by two plain commits, both prepared by hand without any log, and by our
 * transactions. Then a row, a key and a file, with a PostgreSQL that decides and one that promises, beside the row alone and an
 * outbox written by hand.
 */

import type { PoolClient } from "pg";
import { join, mysql, open, postgres, type Transaction } from "../../../runtime/client.js";
import { type Row, ratio } from "../applications.js";
import { inTurn } from "../in-turn.js";
import { byHand, INSERT, type Pools, SEND, withDatabases } from "./servers.js";

const WARM_UP = 2000;
const PREPARED = 100;

export function storeRows(rounds: number, forMs: number): Promise<Row[]> {
  return withDatabases(PREPARED, async (pools) => {
    const { works, close } = await worksIn(pools);
    const measured = await inTurn(works, { atOnce: 1, rounds, forMs, warmUp: WARM_UP });
    await close();
    const of = (kind: keyof typeof works) => measured[kind].rate;
    return [
      ratio("PostgreSQL decides / prepared by hand, no log", of("group"), of("prepared"), 0.3),
      ratio("the cluster decides / prepared by hand, no log", of("cluster"), of("prepared"), 0.14),
      ratio("PostgreSQL decides / two plain commits", of("group"), of("plain"), 0.2),
      ratio("the cluster decides / two plain commits", of("cluster"), of("plain"), 0.09),
      ratio("row, key and file: PostgreSQL decides / promises", of("decides"), of("promises"), 0.85),
      ratio("row, key and file / the row alone", of("decides"), of("row"), 0.05),
      ratio("row, key and file / an outbox by hand", of("decides"), of("outbox"), 0.12),
    ];
  });
}

async function worksIn(pools: Pools) {
  const { pg, maria } = pools;
  const how = { temporary: true, aborts: "throw" } as const;
  const group = await join({ orders: postgres(pg, { decides: true }), stock: mysql(maria) }, { aborts: "throw" });
  const cluster = await open({ ...how, stores: { orders: postgres(pg), stock: mysql(maria) } });
  const deciding = await open({ ...how, stores: { orders: postgres(pg, { decides: true }) } });
  const bothRows = (shop: Pick<typeof group, "transaction">) => () =>
    shop.transaction(async (t) => {
      const [orders, stock] = await Promise.all([t.join("orders"), t.join("stock")]);
      await Promise.all([orders.query(INSERT), stock.query(INSERT)]);
    });
  const works = {
    plain: () => plain(pools),
    prepared: () => preparedByHand(pools),
    group: bothRows(group),
    cluster: bothRows(cluster),
    row: () => pg.query(INSERT),
    outbox: () => byHand(pg, [SEND, JSON.stringify("put sold tea; write invoice.txt")]),
    promises: () => cluster.transaction(async (t) => sell(t, await t.join("orders"))),
    decides: () => deciding.transaction(async (t) => sell(t, await t.join("orders"))),
  };
  const close = async () => {
    for (const shop of [group, cluster, deciding]) await shop.close();
  };
  return { works, close };
}

/** Writes a row, a key and a file. */
async function sell(t: Pick<Transaction, "put" | "files">, orders: PoolClient): Promise<void> {
  await orders.query(INSERT);
  t.put("sold", "tea");
  await t.files.write("invoice.txt", "1 x tea");
}

/** A crash between the two leaves one of them alone. */
async function plain({ pg, maria }: Pools): Promise<void> {
  await pg.query(INSERT);
  await maria.query(INSERT);
}

let count = 0;

/** A crash between the two last statements leaves a promise that nobody can judge. */
async function preparedByHand({ pg, maria }: Pools): Promise<void> {
  const name = `hand-${process.pid}-${++count}`;
  const [client, connection] = await Promise.all([pg.connect(), maria.getConnection()]);
  await Promise.all([
    (async () => {
      await client.query("begin");
      await client.query(INSERT);
      await client.query(`prepare transaction '${name}'`);
    })(),
    (async () => {
      await connection.query(`xa start '${name}'`);
      await connection.query(INSERT);
      await connection.query(`xa end '${name}'`);
      await connection.query(`xa prepare '${name}'`);
    })(),
  ]);
  await Promise.all([client.query(`commit prepared '${name}'`), connection.query(`xa commit '${name}'`)]);
  client.release();
  connection.release();
}
