/** Commits a row, a key and a job through `join`, `connect` or `open`. As a program, it uses the call that `ENTRY` names. */

import { Readable } from "node:stream";
import { connect, join, open, postgres } from "ayes";
import { Pool } from "pg";

/** Resolves with the row and the key, after a worker has received the job. */
export async function check(entry: string): Promise<string> {
  const pool = new Pool({ connectionString: process.env.DATABASE_URL });
  const stores = { db: postgres(pool) };
  const options = { stores };
  const app = await (entry === "join"
    ? join(stores)
    : entry === "connect"
      ? connect(process.env.AYES_URL ?? "", options)
      : open({ temporary: true, ...options }));
  const id = crypto.randomUUID();
  await app.transaction(async (t) => {
    const db = await t.join("db");
    await db.query("insert into orders values ($1, 'tea')", [id]);
    t.put(id, "paid");
    t.send(id, null);
  });
  await new Promise((resolve) => app.work(id, resolve));
  const { rows } = await pool.query("select item from orders where id = $1", [id]);
  const { value } = await app.get(id);
  // A stream passes a surplus argument. Ayes tells that from a mistake by the stack, which each runtime formats in its own way.
  const store: { queue(name: string): { get(id: string): unknown } } = app;
  await Readable.from([id]).map(store.queue(id).get).toArray();
  await app.close();
  await pool.end();
  return `${rows[0]?.item} ${value}`;
}

if (process.env.ENTRY) {
  check(process.env.ENTRY).then(console.log, (error) => {
    console.error(`failed with ${error.code}`, error);
    process.exit(1);
  });
}
