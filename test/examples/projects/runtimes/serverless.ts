import { join, postgres } from "ayes";
import { Pool } from "pg";

const pool = new Pool({ connectionString: process.env.DATABASE_URL, max: 2 }).on("error", console.error);
const app = await join({ db: postgres(pool) });

export async function handler({ orderId }: { orderId: string }) {
  await app.transaction(
    async (t) => {
      const db = await t.join("db");
      await db.query("insert into orders values ($1, 'tea')", [orderId]);
      t.send("emails", { orderId });
    },
    { id: `order-${orderId}` },
  );
}
