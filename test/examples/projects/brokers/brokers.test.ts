/** The programs of the guide, killed while they work: each order is sent at least once, and each payment is booked once. */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { connect as connectRabbit } from "amqplib";
import { connect } from "ayes";
import { createClient } from "redis";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { NO_REDIS, RedisServer } from "../../../servers/redis-server.js";
import { NO_RABBITMQ, RabbitServer } from "./rabbitmq-server.js";

const PATIENCE_MS = 120_000;
const WAITING = { timeout: PATIENCE_MS / 2, interval: 100 };
const AYES = "node_modules/ayes/dist/bundled/cli-main.cjs";
const COUNT = 30;
const children: ChildProcess[] = [];
let url = "";

/** `received`: the ids of all orders that it has got so far. `open`: how many payments nobody has acknowledged. */
type Broker = {
  env: Record<string, string>;
  pay(id: string, data: string): Promise<unknown>;
  received(): Promise<string[]>;
  open(): Promise<number>;
  stop(): Promise<void>;
};

function start(words: string[], env = {}): ChildProcess {
  const stdio = ["ignore", "pipe", "inherit"] as const;
  const child = spawn(process.execPath, words, { env: { ...process.env, ...env }, stdio: [...stdio] });
  children.push(child);
  return child;
}

// Each broker has a cluster of its own: all senders work the queue "orders", and would take the jobs that another test left.
beforeEach(async () => {
  const data = `node_modules/.cache/brokers-${crypto.randomUUID()}`;
  const words = [AYES, "up", "--data", data, "--replicas", "1", "--port", "0", "--json", "--log-level", "silent"];
  const [line] = await once(createInterface({ input: start(words).stdout as NodeJS.ReadableStream }), "line");
  url = JSON.parse(line).ready;
}, PATIENCE_MS);

afterEach(() => {
  for (const child of children.splice(0)) child.kill("SIGKILL");
});

/** Queues with a job that waits, runs or has failed. */
async function unfinishedQueues(): Promise<unknown[]> {
  const response = await fetch(`${url}/v1/jobs`);
  return ((await response.json()) as { queues: unknown[] }).queues;
}

async function rabbitmq(): Promise<Broker> {
  const server = await RabbitServer.start();
  const broker = await connectRabbit(server.url);
  const channel = await broker.createConfirmChannel();
  for (const queue of ["orders", "payments"]) await channel.assertQueue(queue);
  const ids: string[] = [];
  await channel.consume("orders", (message) => void ids.push(message?.properties.messageId), { noAck: true });
  return {
    env: { AMQP_URL: server.url },
    pay: async (messageId, data) => channel.sendToQueue("payments", Buffer.from(data), { messageId }),
    received: async () => ids,
    // Only what no program has: it gives back the rest when it is killed.
    open: async () => (await channel.checkQueue("payments")).messageCount,
    async stop() {
      await broker.close();
      await server.stop();
    },
  };
}

async function redis(): Promise<Broker> {
  const server = await RedisServer.start();
  const env = { REDIS_URL: `redis://127.0.0.1:${server.port}` };
  const broker = await createClient({ url: env.REDIS_URL }).connect();
  return {
    env,
    pay: (id, data) => broker.xAdd("payments", "*", { id, data }),
    received: async () => ((await broker.xRange("orders", "-", "+")) ?? []).map(({ message }) => message.id ?? ""),
    async open() {
      const [group] = await broker.xInfoGroups("payments");
      return (group?.pending ?? 0) + (group?.lag ?? 0);
    },
    async stop() {
      await broker.close();
      await server.stop();
    },
  };
}

const BROKERS = [
  ["rabbitmq", rabbitmq, NO_RABBITMQ],
  ["redis", redis, NO_REDIS !== false],
] as const;

for (const [name, begin, isMissing] of BROKERS) {
  test.skipIf(isMissing)(
    name,
    async () => {
      const broker = await begin();
      await using shop = await connect(url);
      const run = (way: string) =>
        start([`node_modules/.cache/servers/brokers/${name}-${way}.js`], { ...broker.env, AYES_URL: url });

      const ids = Array.from({ length: COUNT }, (_, order) => `${name}-${order}`);
      for (const id of ids) await shop.send("orders", { id }, { id });
      const sender = run("out");
      await vi.waitFor(async () => expect((await broker.received()).length).toBeGreaterThan(0), WAITING);
      sender.kill("SIGKILL");
      const other = run("out");
      await vi.waitFor(async () => expect(new Set(await broker.received())).toEqual(new Set(ids)), WAITING);
      await vi.waitFor(async () => expect(await unfinishedQueues()).toEqual([]), WAITING);
      other.kill("SIGKILL");

      const paid = async () => (await shop.get<number>(["paid", name])).value ?? 0;
      const pay = (id: string) => broker.pay(id, JSON.stringify({ order: name, amount: 1 }));
      const receiver = run("in");
      for (const id of ids) await pay(id);
      await vi.waitFor(async () => expect(await paid()).toBeGreaterThan(0), WAITING);
      receiver.kill("SIGKILL");
      // Its sender does not know what has arrived either.
      for (const id of ids) await pay(id);
      const last = run("in");
      await pay(`${name}-last`);
      await vi.waitFor(async () => expect([await paid(), await broker.open()]).toEqual([COUNT + 1, 0]), WAITING);
      last.kill("SIGKILL");
      await broker.stop();
    },
    PATIENCE_MS,
  );
}
