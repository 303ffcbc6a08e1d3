import prisma from "@prisma/orm-postgres/runtime";
import { join, postgres } from "ayes";
import { type Client, escapeIdentifier, escapeLiteral, Pool, type PoolClient } from "pg";
import { contract } from "./prisma-8-contract.js";

/** Prisma gets only these methods, so it can neither release the connection nor leave listeners on it. */
function prismaOver(client: PoolClient) {
  const pg = { query: client.query.bind(client), connect() {}, on() {}, escapeIdentifier, escapeLiteral };
  return prisma({ contract, pg: pg as unknown as Client, verifyContractSignature: false });
}

export const pool = new Pool({ connectionString: process.env.DATABASE_URL });
export const app = await join({ db: postgres(pool) });

export function placeOrder(id: string, item: string): Promise<void> {
  return app.transaction(async (t) => {
    const db = prismaOver(await t.join("db"));
    await db.orm.public.Order.create({ id, item, notes: (notes) => notes.create([{ id: `gift for ${id}` }]) });
    const { value: stock = 0 } = await t.get<number>(["stock", item]);
    if (stock < 1) t.abort("sold out");
    t.add(["stock", item], -1);
    t.send("emails", { orderId: id });
  });
}
