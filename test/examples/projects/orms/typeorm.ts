import { join, postgres } from "ayes";
import { DataSource, EntitySchema } from "typeorm";

const Order = new EntitySchema<{ id: string; item: string }>({
  name: "orders",
  columns: { id: { type: "text", primary: true }, item: { type: "text" } },
});
const source = new DataSource({ type: "postgres", url: process.env.DATABASE_URL, entities: [Order] });
const app = await join({ db: postgres(await source.initialize()) });
const emails = app.queue<{ orderId: string }>("emails");

const orderId = crypto.randomUUID();
await source.transaction(async (manager) => {
  await manager.getRepository(Order).insert({ id: orderId, item: "tea" });
  await emails.send({ orderId }, { transaction: manager });
});

emails.work(async (job) => {
  console.log(`Confirming order ${job.data.orderId}`);
});
