/** Checks that every order has its invoice, and then places orders until it is killed. It reports `right` at every start. */

import { open } from "ayes";

const app = await open({ data: "./shop-data" });
const path = (order: unknown) => `invoices/${order}.txt`;
const invoice = (order: unknown) => `Invoice ${order}\n${"something that was sold\n".repeat(8000)}`;

let orders = 0;
for await (const { key } of app.scanAll({ prefix: ["orders"] })) {
  const file = await app.files.read(path(key[1]));
  if ((await file.text()) !== invoice(key[1])) throw new Error(`order ${key[1]} has another invoice`);
  orders += 1;
}
const { files } = await app.files.list({ prefix: "invoices/", limit: 10_000 });
console.log(`${orders} orders, ${files.length} invoices: ${orders === files.length ? "right" : "WRONG"}`);

for (let order = orders + 1; ; order += 1) {
  await app.transaction(async (t) => {
    await t.files.write(path(order), invoice(order), { type: "text/plain" });
    t.put(["orders", order], { total: 10 * order });
  });
  console.log(`sold ${order}`);
}
