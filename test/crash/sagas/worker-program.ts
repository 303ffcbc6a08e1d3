/** A worker of the sagas' kill loop. Each effect is a counter among the keys, and a row in each database. */

import { count, workCheckouts } from "../../../cli/commands/demo/saga/checkout.js";
import type { ReturningStore } from "../../../runtime/client.js";
import { defaultDeadlines, serve } from "../../fixture.js";
import { connectTo, type Place, reached } from "./place.js";

const [json = "", paymentsUrl = ""] = process.argv.slice(2);
const place: Place = JSON.parse(json);
const { stores } = connectTo(place);

async function opened({ url, data }: Place): Promise<unknown> {
  if (url === undefined) return defaultDeadlines.join(stores);
  if (data === undefined) return reached(() => defaultDeadlines.connect(url, { stores }));
  const cluster = await defaultDeadlines.open({ data, replicas: 1, stores });
  await serve(cluster, { port: Number(new URL(url).port), chaos: false });
  return cluster;
}

workCheckouts((await opened(place)) as ReturningStore, paymentsUrl, async (t, order, effect) => {
  count(t, order, effect);
  for (const name of Object.keys(stores)) {
    const db: { query(text: string, values: string[]): unknown } = await t.join(name as never);
    await db.query("insert into orders values ($1)", [`${order} ${effect}`]);
  }
});
