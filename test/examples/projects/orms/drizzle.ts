import { join, postgres } from "ayes";
import { drizzle } from "drizzle-orm/node-postgres";
import { pgTable, text } from "drizzle-orm/pg-core";
import { Pool } from "pg";

const orders = pgTable("orders", { id: text().primaryKey(), item: text().notNull() });
const pool = new Pool({ connectionString: process.env.DATABASE_URL }).on("error", console.error);
const db = drizzle(pool);
const app = await join({ db: postgres(db) });
const emails = app.queue<{ orderId: string }>("emails");

const orderId = crypto.randomUUID();
await db.transaction(async (tx) => {
  await tx.insert(orders).values({ id: orderId, item: "tea" });
  await emails.send({ orderId }, { transaction: tx });
});

emails.work(async (job) => {
  console.log(`Confirming order ${job.data.orderId}`);
});
