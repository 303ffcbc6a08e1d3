import { join, mysql } from "ayes";
import createKnex from "knex";
import { createPool } from "mysql2/promise";

const url = String(process.env.DATABASE_URL);
const knex = createKnex({ client: "mysql2", connection: url });
const app = await join({ db: mysql(createPool(url)) });
const emails = app.queue<{ orderId: string }>("emails");

const orderId = crypto.randomUUID();
await knex.transaction(async (trx) => {
  await trx("orders").insert({ id: orderId, item: "tea" });
  await emails.send({ orderId }, { transaction: trx });
});

emails.work(async (job) => {
  console.log(`Confirming order ${job.data.orderId}`);
});
