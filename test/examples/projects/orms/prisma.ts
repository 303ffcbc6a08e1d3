import { PrismaPg } from "@prisma/adapter-pg";
import { PrismaClient } from "@prisma/client";
import { join, postgres } from "ayes";

const adapter = new PrismaPg({ connectionString: process.env.DATABASE_URL });
const prisma = new PrismaClient({ adapter });
const app = await join({ db: postgres(prisma) });
const emails = app.queue<{ orderId: string }>("emails");

await prisma.$transaction(async (tx) => {
  const order = await tx.orders.create({ data: { id: crypto.randomUUID(), item: "tea" } });
  await emails.send({ orderId: order.id }, { transaction: tx });
});

emails.work(async (job) => {
  console.log(`Confirming order ${job.data.orderId}`);
});
