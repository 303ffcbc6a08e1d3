/** Jobs in a cluster: from `send` to the handler compared with BullMQ on Redis, and many workers over `connect`. */

import { connect, open } from "../../../runtime/client.js";
import { serve } from "../../../runtime/server/http/server.js";
import { NO_REDIS, RedisServer } from "../../servers/redis-server.js";
import { type Row, ratio } from "../applications.js";
import { median } from "../median.js";
import { Fleet } from "./fleet.js";
import { PROJECTS, requirePeer } from "./libraries.js";
import { EMPTY } from "./workloads.js";

/** The clients that send, and the concurrency of the worker. */
const CLIENTS = 64;
/** The jobs of a turn, and of the warm-up: code that runs once for many jobs is compiled late. */
const COUNT = 5000;
const WARM_UP = 25_000;
const IDLE_WORKERS = 100;
/** The jobs that are sent to the idle workers, one after the other. */
const SINGLE_JOBS = 200;

type Contender = { send(order: number): Promise<unknown>; close(): Promise<unknown> };
/** `onHandled` is called for each job. */
type Running = Contender & { counter: { onHandled(): void } };

export async function clusterJobRows(rounds: number): Promise<Row[]> {
  return [...(await bullRows(rounds)), ...(await workerRows(rounds))];
}

/** On three replicas. Turns with one busy worker and with four alternate, and each worker is a process. */
export async function workerRows(rounds: number): Promise<Row[]> {
  const cluster = await open({ temporary: true, aborts: "return" });
  const serving = await serve(cluster, { port: 0, chaos: false });
  const fleet = await Fleet.start("cluster", { host: serving.url }, 4);
  await fleet.turn(4, { ...EMPTY, backlog: 2 * COUNT });
  const [one, four]: [number[], number[]] = [[], []];
  for (let round = 0; round < rounds; round += 1) {
    one.push(await fleet.turn(1, { ...EMPTY, backlog: COUNT }));
    four.push(await fleet.turn(4, { ...EMPTY, backlog: COUNT }));
  }
  await fleet.close();
  const busy = ratio("a backlog over connect, 4 workers / 1", median(four), median(one), 0.8);
  const idle = await idleRow(serving.url);
  await serving.close();
  await cluster.close();
  return [busy, idle];
}

/** Each worker has a connection of its own. */
async function idleRow(url: string): Promise<Row> {
  const app = await connect(url, { aborts: "throw" });
  const clients = await Promise.all(Array.from({ length: IDLE_WORKERS }, () => connect(url, { aborts: "return" })));
  for (const client of clients) client.work("idle", () => "done");
  const queue = app.queue("idle");
  const aborts = async () => Object.values((await app.status()).traffic.aborted).reduce((sum, count) => sum + count, 0);
  await queue.result(await queue.send(0));
  const before = await aborts();
  for (let job = 0; job < SINGLE_JOBS; job += 1) await queue.result(await queue.send(job));
  const count = (await aborts()) - before;
  await Promise.all([app, ...clients].map((client) => client.close()));
  const name = `aborts for each job, ${IDLE_WORKERS} idle workers`;
  return {
    name,
    value: count / SINGLE_JOBS,
    bound: "< 1",
    holds: count < SINGLE_JOBS,
    of: `${count} / ${SINGLE_JOBS}`,
  };
}

async function bullRows(rounds: number): Promise<Row[]> {
  if (NO_REDIS || !hasBull()) return [];
  const server = await RedisServer.start();
  const rows: Row[] = [];
  // Redis keeps one copy.
  for (const [name, replicas] of Object.entries({ "one replica": 1, "three replicas": 3 })) {
    const [cluster, redis] = [
      await begin((handler) => ayes(replicas, handler)),
      await begin((handler) => bull(server, handler)),
    ];
    const [ours, theirs]: [number[], number[]] = [[], []];
    for (const one of [cluster, redis]) await rateOf(one, WARM_UP);
    for (let round = 0; round < rounds; round += 1) {
      ours.push(await rateOf(cluster, COUNT));
      theirs.push(await rateOf(redis, COUNT));
    }
    for (const one of [cluster, redis]) await one.close();
    rows.push(ratio(`jobs with ${name} / BullMQ`, median(ours), median(theirs), replicas === 1 ? 0.45 : 0.37));
  }
  await server.stop();
  return rows;
}

function hasBull(): boolean {
  try {
    return Boolean(requirePeer.resolve("bullmq"));
  } catch {
    console.error(`The comparison with BullMQ needs npm ci --prefix ${PROJECTS}`);
    return false;
  }
}

async function begin(start: (handler: () => void) => Promise<Contender>): Promise<Running> {
  const counter = { onHandled: (): void => undefined };
  return { ...(await start(() => counter.onHandled())), counter };
}

/** Jobs per second, from the first send to the last handler. */
async function rateOf({ send, counter }: Running, count: number): Promise<number> {
  let [sent, handled] = [0, 0];
  const ended = new Promise<void>((resolve) => {
    counter.onHandled = () => {
      handled += 1;
      if (handled === count) resolve();
    };
  });
  const startedAt = performance.now();
  const client = async () => {
    while (sent < count) {
      sent += 1;
      await send(sent);
    }
  };
  await Promise.all([ended, ...Array.from({ length: CLIENTS }, client)]);
  return (count * 1000) / (performance.now() - startedAt);
}

/** Neither side keeps its finished jobs. */
async function ayes(replicas: number, handler: () => void): Promise<Contender> {
  const app = await open({ temporary: true, aborts: "throw", replicas });
  app.work("mails", handler, { concurrency: CLIENTS, keepMs: 0 });
  return { send: (order) => app.send("mails", { order }), close: () => app.close() };
}

async function bull({ port }: RedisServer, handler: () => void): Promise<Contender> {
  const { Queue, Worker } = requirePeer("bullmq");
  const connection = { host: "127.0.0.1", port, maxRetriesPerRequest: null };
  const queue = new Queue("mails", { connection });
  const worker = new Worker("mails", async () => handler(), { connection, concurrency: CLIENTS });
  await worker.waitUntilReady();
  return {
    send: (order) => queue.add("mail", { order }, { removeOnComplete: true }),
    close: () => worker.close().then(() => queue.close()),
  };
}
