import { join, postgres } from "ayes";
import createKnex from "knex";

const knex = createKnex({ client: "pg", connection: process.env.DATABASE_URL });
const app = await join({ db: postgres(knex) }, { aborts: "throw" });

const orderId = crypto.randomUUID();
await app.transaction(async (t) => {
  const db = await t.join("db");
  await db("orders").insert({ id: orderId, item: "tea" });
  t.send("emails", { orderId });
});

app.work<{ orderId: string }>("emails", async (job) => {
  console.log(`Confirming order ${job.data.orderId}`);
});
