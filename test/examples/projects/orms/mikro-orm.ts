import { EntitySchema, MikroORM } from "@mikro-orm/postgresql";
import { join, postgres } from "ayes";
import { Pool } from "pg";

const url = String(process.env.DATABASE_URL);
const Order = new EntitySchema<{ id: string; item: string }>({
  name: "orders",
  properties: { id: { type: "text", primary: true }, item: { type: "text" } },
});
const orm = await MikroORM.init({ clientUrl: url, entities: [Order] });
const pool = new Pool({ connectionString: url });
const app = await join({ db: postgres(pool) });
const emails = app.queue<{ orderId: string }>("emails");

const orderId = crypto.randomUUID();
await orm.em.transactional(async (em) => {
  em.create(Order, { id: orderId, item: "tea" });
  // This is the `trx` of Kysely in MikroORM 7, and that of Knex in MikroORM 6.
  await emails.send({ orderId }, { transaction: em.getTransactionContext() });
});

emails.work(async (job) => {
  console.log(`Confirming order ${job.data.orderId}`);
});
