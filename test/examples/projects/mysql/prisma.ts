import { PrismaMariaDb } from "@prisma/adapter-mariadb";
import { join, mysql } from "ayes";
import { createPool } from "mysql2/promise";
// This is the `output` of schema.prisma.
import { PrismaClient } from "shop-prisma-client";

const url = String(process.env.DATABASE_URL);
const prisma = new PrismaClient({ adapter: new PrismaMariaDb(url) });
const app = await join({ db: mysql(createPool(url)) });
const emails = app.queue<{ orderId: string }>("emails");

await prisma.$transaction(async (tx) => {
  const order = await tx.orders.create({ data: { id: crypto.randomUUID(), item: "tea" } });
  await emails.send({ orderId: order.id }, { transaction: tx });
});

emails.work(async (job) => {
  console.log(`Confirming order ${job.data.orderId}`);
});
