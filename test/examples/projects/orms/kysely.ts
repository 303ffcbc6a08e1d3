import { join, postgres } from "ayes";
import { Kysely, PostgresDialect } from "kysely";
import { Pool } from "pg";

type Tables = { orders: { id: string; item: string } };

const pool = new Pool({ connectionString: process.env.DATABASE_URL });
const kysely = new Kysely<Tables>({ dialect: new PostgresDialect({ pool }) });
const app = await join({ db: postgres(kysely, { pool }) });
const emails = app.queue<{ orderId: string }>("emails");

const orderId = crypto.randomUUID();
await kysely.transaction().execute(async (trx) => {
  await trx.insertInto("orders").values({ id: orderId, item: "tea" }).execute();
  await emails.send({ orderId }, { transaction: trx });
});

emails.work(async (job) => {
  console.log(`Confirming order ${job.data.orderId}`);
});
