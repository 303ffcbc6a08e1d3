import { PrismaPg } from "@prisma/adapter-pg";
import { PrismaClient } from "@prisma/client";
import { join, postgres } from "ayes";

const adapter = new PrismaPg({ connectionString: process.env.DATABASE_URL });
const prisma = new PrismaClient({ adapter });
const app = await join({ db: postgres(prisma) }, { aborts: "throw" });

const orderId = crypto.randomUUID();
await app.transaction(async (t) => {
  const db = await t.join("db");
  await db.orders.create({ data: { id: orderId, item: "tea" } });
  t.send("emails", { orderId });
});

app.work<{ orderId: string }>("emails", async (job) => {
  console.log(`Confirming order ${job.data.orderId}`);
});
