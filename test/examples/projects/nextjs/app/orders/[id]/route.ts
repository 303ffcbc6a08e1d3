import { getApp } from "../../../lib/ayes";

export async function PUT(request: Request, { params }: { params: Promise<{ id: string }> }) {
  const { id: orderId } = await params;
  const { item } = await request.json();
  const app = await getApp();
  await app.transaction(
    async (t) => {
      const db = await t.join("db");
      await db.query("insert into orders values ($1, $2)", [orderId, item]);
      t.send("emails", { orderId });
    },
    { id: `order-${orderId}` },
  );
  return Response.json({ orderId });
}
