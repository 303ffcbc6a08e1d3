/** A program that takes orders and works their jobs, until it is killed. It reports each step as soon as it is done. */

import { Pool } from "pg";
import { connect, join, open, postgres, type Store, type StoreTransaction } from "../../../runtime/client.js";
import { serve } from "../../../runtime/server/http/server.js";
import { report } from "../../crash/kill-loop.js";
import { type Place, reached, unlessAway } from "./place.js";

/** `id` is the id of the job, if a job has done the step. */
export type Line = { word: string; order: string; id: string };

/** Without a name it takes no orders. */
const [place = "", name = ""] = process.argv.slice(2);
const { databases, url, data } = JSON.parse(place) as Place;
const places = Object.entries(databases);
const stores = Object.fromEntries(places.map(([store, options]) => [store, postgres(new Pool(options))]));
const shop = await enter();
process.removeAllListeners("warning");

async function enter(): Promise<Store<typeof stores>> {
  if (url === undefined) return join(stores);
  if (data !== undefined) {
    const cluster = await open({ data, replicas: 1, stores });
    await serve(cluster, { port: Number(new URL(url).port), chaos: false });
    return cluster;
  }
  return reached(() => connect(url, { stores }));
}

function tell(word: string, order: string, id = ""): void {
  report<Line>({ word, order, id });
}

async function write(t: StoreTransaction<typeof stores>, table: string, order: string): Promise<void> {
  for (const [store] of places) await (await t.join(store)).query(`insert into ${table} values ($1)`, [order]);
}

shop.work<string>("mails", ({ id, data }) => tell("mailed", data, id), { backoffMs: 50 });
shop.work<string>(
  "bills",
  async ({ id, data, transaction }) => {
    const { outcome } = await transaction(async (t) => {
      await write(t, "bills", data);
      t.add(["bill", data], 1);
      t.send("receipts", data, { group: data.slice(-1) });
    });
    if (outcome === "committed") tell("billed", data, id);
  },
  { backoffMs: 50 },
);
shop.work<string>("receipts", ({ id, data }) => tell("receipted", data, id), { backoffMs: 50 });

for (let count = 0; name !== ""; count += 1) {
  const order = `${name}-${count}`;
  const ordering = shop.transaction(
    async (t) => {
      await write(t, "orders", order);
      t.put(["order", order], 1);
      t.send("mails", order);
      t.send("bills", order, count % 2 === 0 ? { id: order } : {});
    },
    { id: order },
  );
  if ((await ordering.catch(unlessAway))?.outcome === "committed") tell("ordered", order);
  await new Promise((resolve) => setTimeout(resolve, 20));
}
