import { join, postgres } from "ayes";
import { Pool } from "pg";
import { DataTypes, Sequelize } from "sequelize";

const url = String(process.env.DATABASE_URL);
const sequelize = new Sequelize(url, { logging: false });
const columns = { id: { type: DataTypes.STRING, primaryKey: true }, item: DataTypes.STRING };
const Order = sequelize.define("orders", columns, { timestamps: false });
const pool = new Pool({ connectionString: url });
const app = await join({ db: postgres(pool) });
const emails = app.queue<{ orderId: string }>("emails");

const orderId = crypto.randomUUID();
await sequelize.transaction(async (transaction) => {
  await Order.create({ id: orderId, item: "tea" }, { transaction });
  await emails.send({ orderId }, { transaction });
});

emails.work(async (job) => {
  console.log(`Confirming order ${job.data.orderId}`);
});
