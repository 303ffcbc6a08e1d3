/** What it costs to send jobs to PostgreSQL, and how soon a job starts that is sent in the application's transaction. */

import { setTimeout as sleep } from "node:timers/promises";
import { Pool, type PoolConfig } from "pg";
import { join, postgres, type Store } from "../../../runtime/client.js";
import { NO_POSTGRES } from "../../servers/postgres-server.js";
import { atMost, type Row, ratio } from "../applications.js";
import { median } from "../median.js";
import { Fleet } from "./fleet.js";
import { hasPeers, onNewServer } from "./jobs.js";
import { INSERT_ORDER, inTransaction, LIBRARIES, QUEUE, requirePeer } from "./libraries.js";
import { EMPTY } from "./workloads.js";

const OWN_SCHEMA = { schema: "ayes" };
const ORDER = { order: 7 };
const INSERT_OUTBOX = "insert into outbox (queue, data) values ($1, $2::jsonb)";
const ADD_JOB = "select (graphile_worker.add_job($1::text, $2::json)).id";
const SLICE_MS = 200;
const WARM_UP_SLICES = 6;
const SLICES_PER_ROUND = 6;
const BURST = 10_000;
/** How long the transactions stay open after the send, and how many there are in each round. */
const OPEN_TIMES = [
  { openMs: 20, samples: 15 },
  { openMs: 2000, samples: 3 },
];
const WARM_UP_JOBS = 500;
/** The time for the workers to finish the jobs of the warm-up. */
const SETTLE_MS = 1500;
/** The long transactions of the two queues overlap, and commit this far apart. */
const APART_MS = 60;

/** The milliseconds until the handler starts: from the application's request to commit, and from the answer to that request. */
type Latency = { request: number; answer: number };
type Work = () => Promise<unknown>;
/** `run` executes a statement in the transaction that `transaction` stands for. */
type Open = { transaction: object; run(text: string, ...values: unknown[]): Promise<unknown> };
/** `order` inserts a row, calls `work`, and commits. */
type Application = {
  name: string;
  app: Store;
  order(work: (open: Open) => Promise<unknown>): Promise<unknown>;
  close: Work;
};

export async function sendingRows(rounds: number): Promise<Row[]> {
  if (NO_POSTGRES || !hasPeers()) return [];
  const rows = await onNewServer(async ({ options }) => {
    const applications = [await withPg(options, {}), await withPrisma(options, {})];
    const found: Row[] = [];
    for (const application of applications) found.push(await outboxRow(application, "default", rounds));
    for (const { close } of applications) await close();
    return found;
  });
  return onNewServer(async ({ options }) => {
    const applications = [await withPg(options, OWN_SCHEMA), await withPrisma(options, OWN_SCHEMA)];
    for (const application of applications) rows.push(...(await latencyRows(options, application, rounds)));
    for (const application of applications) rows.push(await outboxRow(application, "own", rounds));
    rows.push(...(await singleRows(options, applications, rounds)));
    for (const application of applications) rows.push(await burstRow(application, rounds));
    for (const { close } of applications) await close();
    return rows;
  });
}

async function withPg(options: PoolConfig, place: { schema?: string }): Promise<Application> {
  const pool = new Pool(options);
  await pool.query(
    "create table outbox (id bigserial primary key, queue text, data jsonb, sent_at timestamptz default now())",
  );
  const app = await join({ db: postgres(pool, place) }, { aborts: "throw" });
  return {
    name: "pg",
    app,
    order: (work) =>
      inTransaction(pool, (client) =>
        work({ transaction: client, run: (text, ...values) => client.query(text, values) }),
      ),
    close: () => app.close().then(() => pool.end()),
  };
}

async function withPrisma(options: PoolConfig, place: { schema?: string }): Promise<Application> {
  const adapter = new (requirePeer("@prisma/adapter-pg").PrismaPg)(options);
  const prisma = new (requirePeer("@prisma/client").PrismaClient)({ adapter });
  const app = await join({ db: postgres(prisma as Pool, place) }, { aborts: "throw" });
  return {
    name: "Prisma",
    app,
    order: (work) =>
      prisma.$transaction(
        async (transaction: { $executeRawUnsafe: Open["run"] }) => {
          const run: Open["run"] = (...given) => transaction.$executeRawUnsafe(...given);
          await run(INSERT_ORDER, 7);
          await work({ transaction, run });
        },
        { maxWait: 60_000, timeout: 60_000 },
      ),
    close: () => app.close().then(() => prisma.$disconnect()),
  };
}

/** Both queues get their jobs through the same library, and each has an idle worker in another process. */
async function latencyRows(options: PoolConfig, { name, app, order }: Application, rounds: number): Promise<Row[]> {
  const senders = [
    {
      fleet: await Fleet.start("Ayes", options, 1),
      send: ({ transaction }: Open) => app.send(QUEUE, ORDER, { transaction }),
    },
    {
      fleet: await Fleet.start("Graphile Worker", options, 1),
      send: ({ run }: Open) => run(ADD_JOB, QUEUE, JSON.stringify(ORDER)),
    },
  ];
  for (const { fleet, send } of senders) {
    await fleet.command({ is: "start", workload: EMPTY }, 1);
    for (let count = 0; count < WARM_UP_JOBS; count += 1) await order(send);
  }
  await sleep(SETTLE_MS);
  const rows: Row[] = [];
  for (const { openMs, samples } of OPEN_TIMES) {
    const times: Latency[][] = [];
    while (times.length < samples * rounds) {
      const measuring = senders.map(async ({ fleet, send }, index) => {
        await sleep(index * APART_MS);
        return latencyOf(fleet, order, (open) => send(open).then(() => sleep(openMs)));
      });
      times.push(await Promise.all(measuring));
    }
    for (const from of ["request", "answer"] as const) {
      const [ours = 0, theirs = 0] = senders.map((_, index) => median(times.map((pair) => pair[index]?.[from] ?? 0)));
      rows.push(atMost(`${name}: ${openMs} ms open, from ${from} / Graphile`, ours, theirs, 3));
    }
  }
  for (const { fleet } of senders) await fleet.close();
  return rows;
}

async function latencyOf(
  fleet: Fleet,
  order: Application["order"],
  work: (open: Open) => Promise<unknown>,
): Promise<Latency> {
  let [requestedAt, commitMs] = [0, 0];
  const answer = await fleet.latency(async () => {
    await order(async (open) => {
      await work(open);
      requestedAt = performance.now();
    });
    commitMs = performance.now() - requestedAt;
  });
  return { request: commitMs + answer, answer };
}

async function outboxRow({ name, app, order }: Application, schema: string, rounds: number): Promise<Row> {
  const [ours = 0, byHand = 0] = await ratesOf(8, rounds, [
    () => order(({ transaction }) => app.send("receipts", ORDER, { transaction })),
    () => order(({ run }) => run(INSERT_OUTBOX, "receipts", JSON.stringify(ORDER))),
  ]);
  return ratio(`${name}: order / outbox, ${schema} schema`, ours, byHand, 0.35);
}

async function singleRows(options: PoolConfig, applications: readonly Application[], rounds: number): Promise<Row[]> {
  const peers = [await LIBRARIES["pg-boss"](options), await LIBRARIES["Graphile Worker"](options)];
  // pg-boss needs its queue to exist.
  for (const peer of peers) await peer.fill({ ...EMPTY, backlog: 1 });
  const sends = [
    ...applications.map(
      ({ app }) =>
        () =>
          app.send(QUEUE, ORDER),
    ),
    ...peers.map(({ send }) => send),
  ];
  const rates = await ratesOf(16, rounds, sends);
  for (const peer of peers) await peer.close();
  const faster = Math.max(...rates.slice(applications.length));
  return applications.map(({ name }, index) =>
    ratio(`${name}: 16 clients send / the faster peer`, rates[index] ?? 0, faster, 2.8),
  );
}

async function burstRow({ name, app }: Application, rounds: number): Promise<Row> {
  const timeOf = async (optionsOf: (order: number) => object): Promise<number> => {
    const startedAt = performance.now();
    await Promise.all(Array.from({ length: BURST }, (_, order) => app.send(name, { order }, optionsOf(order))));
    return performance.now() - startedAt;
  };
  const [withIds, without]: [number[], number[]] = [[], []];
  // The first round is the warm-up.
  for (let round = 0; round <= rounds; round += 1) {
    withIds.push(await timeOf((order) => ({ id: `order-${round}-${order}` })));
    without.push(await timeOf(() => ({})));
  }
  return atMost(`${name}: 10,000 sends with ids / without`, median(withIds.slice(1)), median(without.slice(1)), 2.2);
}

/** Short alternating slices, because the rate of a disk that flushes drifts within seconds. That drift cancels in the totals. */
async function ratesOf(clients: number, rounds: number, works: readonly Work[]): Promise<number[]> {
  const slices = SLICES_PER_ROUND * rounds;
  const rates = works.map(() => 0);
  for (let slice = -WARM_UP_SLICES; slice < slices; slice += 1) {
    for (const [index, work] of works.entries()) {
      const rate = await rateOf(clients, work);
      if (slice >= 0) rates[index] = (rates[index] ?? 0) + rate / slices;
    }
  }
  return rates;
}

async function rateOf(clients: number, work: Work): Promise<number> {
  const startedAt = performance.now();
  let count = 0;
  const client = async (): Promise<void> => {
    for (; performance.now() - startedAt < SLICE_MS; count += 1) await work();
  };
  await Promise.all(Array.from({ length: clients }, client));
  return (1000 * count) / (performance.now() - startedAt);
}
