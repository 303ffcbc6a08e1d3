import { connect as connectBroker, type Message } from "amqplib";
import { connect } from "ayes";

const shop = await connect(process.env.AYES_URL ?? "http://127.0.0.1:7411");
const broker = await connectBroker(process.env.AMQP_URL ?? "amqp://127.0.0.1");
broker.on("close", () => process.exit(1));
const channel = await broker.createChannel();
await channel.assertQueue("payments");
await channel.prefetch(20);

async function take(message: Message): Promise<void> {
  const { order, amount } = JSON.parse(message.content.toString());
  await shop.transaction((t) => t.add(["paid", order], amount), { id: message.properties.messageId });
  channel.ack(message);
}

await channel.consume("payments", (message) => {
  if (message) take(message).catch(() => setTimeout(() => channel.nack(message), 1000));
});
