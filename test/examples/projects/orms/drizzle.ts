import { join, postgres } from "ayes";
import { drizzle } from "drizzle-orm/node-postgres";
import { pgTable, text } from "drizzle-orm/pg-core";
import { Pool } from "pg";

const orders = pgTable("orders", { id: text().primaryKey(), item: text().notNull() });
const pool = new Pool({ connectionString: process.env.DATABASE_URL }).on("error", console.error);
const app = await join({ db: postgres(drizzle(pool)) }, { aborts: "throw" });

const orderId = crypto.randomUUID();
await app.transaction(async (t) => {
  const db = await t.join("db");
  await db.insert(orders).values({ id: orderId, item: "tea" });
  t.send("emails", { orderId });
});

app.work<{ orderId: string }>("emails", async (job) => {
  console.log(`Confirming order ${job.data.orderId}`);
});
