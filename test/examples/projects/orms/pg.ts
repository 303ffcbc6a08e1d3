import { join, postgres } from "ayes";
import { Pool } from "pg";

const pool = new Pool({ connectionString: process.env.DATABASE_URL });
const app = await join({ db: postgres(pool) });
const emails = app.queue<{ orderId: string }>("emails");

const orderId = crypto.randomUUID();
const client = await pool.connect();
try {
  await client.query("begin");
  await client.query("insert into orders values ($1, 'tea')", [orderId]);
  await emails.send({ orderId }, { transaction: client });
  await client.query("commit");
} catch (error) {
  await client.query("rollback");
  throw error;
} finally {
  client.release();
}

emails.work(async (job) => {
  console.log(`Confirming order ${job.data.orderId}`);
});
