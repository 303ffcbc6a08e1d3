import { AyesError, join, postgres } from "ayes";
import { Pool } from "pg";
import { z } from "zod";

const Order = z.object({ item: z.string(), count: z.int32().positive() });
const STATUS = { conflict: 409, rule: 409, unavailable: 503, unknown: 504, request: 400, broken: 500 } as const;

const pool = new Pool({ connectionString: process.env.DATABASE_URL }).on("error", console.error);
const app = await join({ db: postgres(pool) });

function placeOrder(id: string, { item, count }: z.infer<typeof Order>) {
  return app.transaction(
    async (t) => {
      const db = await t.join("db");
      const sale = await db.query("update stock set n = n - $2 where item = $1 and n >= $2", [item, count]);
      if (sale.rowCount === 0) return t.abort(`${item} is sold out`);
      await db.query("insert into orders values ($1, $2, $3)", [id, item, count]);
      t.send("emails", { orderId: id });
      return { item, count };
    },
    { id: `order-${id}` },
  );
}

export async function putOrder(id: string, body: unknown) {
  const order = Order.safeParse(body);
  if (!order.success) return { status: 400, body: { error: z.prettifyError(order.error) } };
  try {
    return { status: 200, body: await placeOrder(id, order.data) };
  } catch (error) {
    if (!(error instanceof AyesError)) throw error;
    const status = STATUS[error.kind];
    if (error.code === "declined") return { status, body: { error: error.message } };
    console.error(error);
    return { status, body: { error: error.kind } };
  }
}

export async function close() {
  await app.close();
  await pool.end();
}
