import prisma from "@prisma/orm-postgres/runtime";
import { join, postgres } from "ayes";
import { Pool } from "pg";
import { contract } from "./prisma-8-contract.js";

const pool = new Pool({ connectionString: process.env.DATABASE_URL });
const db = prisma({ contract, pg: pool });
const app = await join({ db: postgres(pool) });
const emails = app.queue<{ orderId: string }>("emails");

await db.transaction(async (tx) => {
  const order = await tx.orm.public.Order.create({ id: crypto.randomUUID(), item: "tea" });
  await emails.send({ orderId: order.id }, { transaction: tx });
});

emails.work(async (job) => {
  console.log(`Confirming order ${job.data.orderId}`);
});
