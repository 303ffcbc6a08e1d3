import { join, postgres } from "ayes";
import { DataSource, EntitySchema } from "typeorm";

const Order = new EntitySchema<{ id: string; item: string }>({
  name: "orders",
  columns: { id: { type: "text", primary: true }, item: { type: "text" } },
});
const source = new DataSource({ type: "postgres", url: process.env.DATABASE_URL, entities: [Order] });
const app = await join({ db: postgres(await source.initialize()) }, { aborts: "throw" });

const orderId = crypto.randomUUID();
await app.transaction(async (t) => {
  const db = await t.join("db");
  await db.getRepository(Order).insert({ id: orderId, item: "tea" });
  t.send("emails", { orderId });
});

app.work<{ orderId: string }>("emails", async (job) => {
  console.log(`Confirming order ${job.data.orderId}`);
});
