/** Kills and freezes processes that take orders and run their jobs, lets two more finish the jobs, and then checks the invariants. */

import { poll, until } from "../../../cli/terminal/polling.js";
import type { JobInfo, Store } from "../../../runtime/client.js";
import { queuesOf } from "../../../runtime/jobs/inspection.js";
import { Child, showProgress } from "../kill-loop.js";
import { Reports, type Stored, violationsOf } from "./invariants.js";
import { type Data, type Line, type Place, QUEUES, reached } from "./place.js";
import { query, type Way } from "./ways.js";

const PROGRAM = new URL("./worker-program.js", import.meta.url);
/** A process is killed after at most this many further lines. */
const LIFE = 150;
/** Frozen processes keep their connections, so the oldest one continues when there are more. */
const FROZEN_MOST = 3;
const PATIENCE_MS = 120_000;
const PAGE = 1000;

export type Tally = { violations: string[]; orders: number; jobs: number; cancelled: number; expired: number };

/** Polls, so that the signal which follows does not always arrive directly after a report. */
function untilReported(worker: Child<Line>, lines: number): Promise<void> {
  const wanted = worker.lines.length + lines;
  return until("the worker has made progress", () => worker.lines.length >= wanted);
}

/** The worker continues with jobs that other workers have claimed in the meantime. */
async function thawAndKill(worker: Child<Line>): Promise<void> {
  worker.signal("SIGCONT");
  await untilReported(worker, 20);
  await worker.kill();
}

export async function killWorkers({ place, observe }: Way, kills: number): Promise<Tally> {
  const reports = new Reports();
  // A folder belongs to one process: the first one opens it, and nobody could replace that one while it is frozen.
  const { data, ...elsewhere } = place;
  const all: Child<Line>[] = [];
  const onLine = (line: Line) => reports.note(line);
  const start = (copy: number, name: string) => {
    all.push(new Child(PROGRAM, [JSON.stringify(copy === 0 ? place : elsewhere), name], { onLine }));
    return all.at(-1) as Child<Line>;
  };
  const victims = [0, 1].map((copy) => start(copy, `first${copy}`));
  const frozen: Child<Line>[] = [];
  try {
    for (let kill = 0; kill < kills; kill += 1) {
      const copy = kill % 2;
      const victim = victims[copy] as Child<Line>;
      await untilReported(victim, 1 + Math.floor(Math.random() * LIFE));
      if (kill % 3 !== 1 || (copy === 0 && data !== undefined)) await victim.kill();
      else {
        victim.signal("SIGSTOP");
        frozen.push(victim);
      }
      victims[copy] = start(copy, `kill${kill}`);
      if (frozen.length > FROZEN_MOST) await thawAndKill(frozen.shift() as Child<Line>);
      showProgress(`${kill + 1} kills`);
    }
    for (const victim of frozen) {
      await untilTakenOver(victim, observe);
      await thawAndKill(victim);
    }
    await Promise.all(victims.map((victim) => victim.kill()));

    const last = [0, 1].map((copy) => start(copy, ""));
    await using shop = await reached(observe);
    const stored = await readWhenFinished(shop, place);
    // The last lines are read when their processes have exited.
    await Promise.all(last.map((worker) => worker.kill()));
    return { ...tallyOf(stored), violations: violationsOf(reports, stored) };
  } finally {
    await Promise.all(all.map((victim) => victim.kill()));
  }
}

/** Waits until the frozen worker has lost the leases of the handlers that it had started. */
async function untilTakenOver({ lines }: Child<Line>, observe: Way["observe"]): Promise<void> {
  await using shop = await reached(observe);
  const ended = new Set(lines.map((line) => line.word === "ended" && line.stamp));
  for (const line of lines) {
    if (line.word !== "started" || ended.has(line.stamp)) continue;
    const isTaken = async () => {
      const job = await shop.queue(line.queue).get(line.id);
      return job?.state !== "running" || job.attempt > line.attempt;
    };
    await until(`the frozen worker has lost job ${line.id} of ${line.queue}`, isTaken, PATIENCE_MS);
  }
}

/** A prepared transaction may still send jobs. A job that does not finish in time is found as a violation. */
async function readWhenFinished(shop: Store, { databases, usesOwnTransaction }: Place): Promise<Stored> {
  const isResolved = async () => (await query(databases.orders ?? {}, "select from pg_prepared_xacts")).length === 0;
  const isEmpty = async () => (await queuesOf(shop)).length === 0;
  const isFinished = async () => (await isEmpty()) && (await isResolved()) && isEmpty();
  await poll(isFinished, Boolean, PATIENCE_MS);
  await until("no transaction is prepared", isResolved);
  const rowsOf = async (table: string) => {
    const rows: Record<string, string[]> = {};
    for (const [name, database] of Object.entries(databases))
      rows[name] = (await query(database, `select id from ${table}`)).map(({ id }) => String(id));
    return rows;
  };
  const bills = [...(await keysUnder(shop, "bill"))].map((entry) => entry.join(" "));
  const orders = [...(await keysUnder(shop, "order")).keys()];
  return {
    jobs: await allJobs(shop),
    orders: { ...(await rowsOf("orders")), ...(!usesOwnTransaction && { keys: orders }) },
    bills: { ...(await rowsOf("bills")), keys: bills },
    billCounts: await keysUnder(shop, "bills of"),
  };
}

async function keysUnder(shop: Store, name: string): Promise<Map<string, unknown>> {
  const found = new Map<string, unknown>();
  for await (const { key, value } of shop.scanAll({ prefix: [name] })) found.set(String(key[1]), value);
  return found;
}

async function allJobs(shop: Store): Promise<JobInfo<Data>[]> {
  const jobs: JobInfo<Data>[] = [];
  for (const queue of QUEUES) {
    for (const state of ["waiting", "running", "failed", "cancelled", "done"] as const) {
      for (let offset = 0, isFull = true; isFull; offset += PAGE) {
        const page = await shop.queue<Data>(queue).list({ state, limit: PAGE, offset });
        jobs.push(...page);
        isFull = page.length === PAGE;
      }
    }
  }
  return jobs;
}

/** The numbers show whether a run has exercised what it checks. `expired` counts the leases that have expired. */
function tallyOf({ jobs, orders }: Stored): Omit<Tally, "violations"> {
  return {
    orders: orders.orders?.length ?? 0,
    jobs: jobs.length,
    cancelled: jobs.filter(({ state }) => state === "cancelled").length,
    expired: jobs.flatMap(({ errors }) => errors).filter(({ error }) => /lease .* expired/.test(error)).length,
  };
}
