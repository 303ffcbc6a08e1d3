/** An application that writes one order to a cluster and to PostgreSQL, and then runs until it is killed. */

import pg from "pg";
import { postgres } from "../../../runtime/client.js";
import { connect } from "../../fixture.js";
import { report } from "../kill-loop.js";

const [url, database] = process.argv.slice(2);
if (url === undefined || database === undefined) process.exit(0);

const pool = new pg.Pool(JSON.parse(database)).on("error", () => undefined);
const app = await connect(url, { stores: { orders: postgres(pool) }, log: () => undefined });
setInterval(() => undefined, 1000);
const result = await app.transaction(async (t) => {
  await (await t.join("orders")).query("insert into orders values ('tea')");
  t.put("order", "tea");
});
report(result.outcome);
