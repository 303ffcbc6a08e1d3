import { join, mysql } from "ayes";
import { createPool } from "mysql2/promise";
import { DataSource, EntitySchema } from "typeorm";

const url = String(process.env.DATABASE_URL);
const Order = new EntitySchema<{ id: string; item: string }>({
  name: "orders",
  columns: { id: { type: "varchar", primary: true }, item: { type: "varchar" } },
});
const source = await new DataSource({ type: "mysql", url, entities: [Order] }).initialize();
const app = await join({ db: mysql(createPool(url)) });
const emails = app.queue<{ orderId: string }>("emails");

const orderId = crypto.randomUUID();
await source.transaction(async (manager) => {
  await manager.getRepository(Order).insert({ id: orderId, item: "tea" });
  await emails.send({ orderId }, { transaction: manager });
});

emails.work(async (job) => {
  console.log(`Confirming order ${job.data.orderId}`);
});
