import { join, postgres } from "ayes";
import createKnex from "knex";

const knex = createKnex({ client: "pg", connection: process.env.DATABASE_URL });
const app = await join({ db: postgres(knex) });
const emails = app.queue<{ orderId: string }>("emails");

const orderId = crypto.randomUUID();
await knex.transaction(async (trx) => {
  await trx("orders").insert({ id: orderId, item: "tea" });
  await emails.send({ orderId }, { transaction: trx });
});

emails.work(async (job) => {
  console.log(`Confirming order ${job.data.orderId}`);
});
