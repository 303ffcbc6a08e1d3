import { connect } from "ayes";
import { z } from "zod";

const Order = z.union([
  z.object({ item: z.string(), count: z.int() }),
  z.object({ item: z.string(), amount: z.int() }).transform(({ item, amount }) => ({ item, count: amount })),
]);
const shop = await connect(process.env.AYES_URL ?? "http://127.0.0.1:7411");
const orders = shop.collection("orders", Order);

for await (const { id } of orders.scanAll()) {
  await shop.transaction(async (t) => {
    const { value } = await t.collection(orders).get(id);
    if (value) t.collection(orders).put(id, value);
  });
}
await shop.close();
