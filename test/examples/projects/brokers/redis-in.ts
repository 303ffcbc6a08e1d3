import { connect } from "ayes";
import { createClient } from "redis";

const shop = await connect(process.env.AYES_URL ?? "http://127.0.0.1:7411");
const broker = await createClient({ url: process.env.REDIS_URL ?? "redis://127.0.0.1" }).connect();
const [stream, group, me] = ["payments", "shop", crypto.randomUUID()];
await broker.xGroupCreate(stream, group, "0", { MKSTREAM: true }).catch(() => "it is there");

async function take(key: string, { id, data = "" }: Record<string, string>): Promise<void> {
  const { order, amount } = JSON.parse(data);
  await shop.transaction((t) => t.add(["paid", order], amount), { id });
  await broker.xAck(stream, group, key);
}

for (;;) {
  const left = await broker.xAutoClaim(stream, group, me, 10_000, "0"); // by programs that have died, or failed
  const found = await broker.xReadGroup(group, me, { key: stream, id: ">" }, { COUNT: 20, BLOCK: 1000 });
  for (const entry of [...left.messages, ...(found?.[0]?.messages ?? [])]) {
    if (entry) await take(entry.id, entry.message).catch(console.error);
  }
}
