/** Kills programs that take orders and work their jobs, and then compares what they have told with what is stored. */

import { Pool, type PoolConfig } from "pg";
import { until } from "../../../cli/terminal/polling.js";
import type { Store } from "../../../runtime/client.js";
import { queuesOf } from "../../../runtime/jobs/inspection.js";
import { Child } from "../../crash/kill-loop.js";
import type { Way } from "./orders.js";
import { type Place, reached } from "./place.js";
import type { Line } from "./worker-program.js";

const PROGRAM = new URL("./worker-program.js", import.meta.url);
/** A program dies when it has told as many things, at most. */
const LIFE = 60;
/** What a dead program had goes to another one after some seconds. */
const PATIENCE_MS = 120_000;

/** The ids that jobs had, by what was told and of which order. */
class Told {
  readonly #ids = new Map<string, string[]>();

  note({ word, order, id }: Line): void {
    const about = `${word} ${order}`;
    this.#ids.set(about, [...(this.#ids.get(about) ?? []), id]);
  }

  isDone(order: string): boolean {
    return ["mailed", "receipted"].every((word) => this.#ids.has(`${word} ${order}`));
  }

  get all(): { word: string; order: string; ids: string[] }[] {
    return [...this.#ids].map(([about, ids]) => {
      const [word = "", order = ""] = about.split(" ");
      return { word, order, ids };
    });
  }
}

/** Polls, so that the signal which follows does not always arrive directly after a report. */
function untilReported(worker: Child<Line>, lines: number): Promise<void> {
  return until("the worker has made progress", () => worker.lines.length >= lines);
}

async function idsUnder(shop: Store, name: string): Promise<Map<string, unknown>> {
  const found = new Map<string, unknown>();
  for await (const { key, value } of shop.scanAll({ prefix: [name] })) found.set(String(key[1]), value);
  return found;
}

/** Compares the tables of a database with keys, once all that it has promised has ended. */
async function differencesIn(
  place: PoolConfig,
  tables: Readonly<Record<string, readonly string[]>>,
): Promise<string[]> {
  const pool = new Pool(place);
  const flaws: string[] = [];
  await until("no promise is open", async () => (await pool.query("select from pg_prepared_xacts")).rowCount === 0);
  for (const [table, expected] of Object.entries(tables)) {
    const { rows } = await pool.query(`select id from ${table} order by id`);
    const found = rows.map(({ id }) => String(id));
    if (found.join() !== [...expected].sort().join()) {
      flaws.push(`${place.database} has ${found.length} ${table}, and the keys say ${expected.length}`);
    }
  }
  await pool.end();
  return flaws;
}

/** What does not happen in time is found later, as a flaw. */
function patiently(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
  return until(what, condition, PATIENCE_MS).catch(() => undefined);
}

/** Compares what was told with the keys, and these with the rows. */
async function flawsOf(shop: Store, { databases }: Place, told: Told): Promise<string[]> {
  const [orders, bills] = [await idsUnder(shop, "order"), await idsUnder(shop, "bill")];
  const flaws = [
    ...told.all.flatMap(({ word, order, ids }) => {
      if (!orders.has(order)) return [`${order} was ${word}, and is no order`];
      return new Set(ids).size === 1 ? [] : [`${order} was ${word} under several ids: ${ids}`];
    }),
    ...[...orders.keys()].flatMap((order) => [
      ...(bills.get(order) === 1 ? [] : [`${order} was billed ${bills.get(order) ?? 0} times`]),
      ...(told.isDone(order) ? [] : [`${order} has jobs that nobody has worked`]),
    ]),
  ];
  for (const place of Object.values(databases)) {
    flaws.push(...(await differencesIn(place, { orders: [...orders.keys()], bills: [...bills.keys()] })));
  }
  return flaws;
}

/** What is wrong after one of two programs has died or hung so many times; how many orders there were, and how many jobs were done again. */
export async function killWorkers({ place, look }: Way, kills: number) {
  const told = new Told();
  // A folder belongs to one program: the first copy opens it, and nobody could replace that one while it hangs.
  const { data, ...elsewhere } = place;
  const all: Child<Line>[] = [];
  const onLine = (line: Line) => told.note(line);
  const start = (copy: number, name: string) => {
    all.push(new Child(PROGRAM, [JSON.stringify(copy === 0 ? place : elsewhere), name], { onLine }));
    return all.at(-1) as Child<Line>;
  };
  const victims = [0, 1].map((copy) => start(copy, `first${copy}`));
  const hanging: Child<Line>[] = [];
  try {
    for (let kill = 0; kill < kills; kill += 1) {
      const copy = kill % 2;
      const victim = victims[copy] as Child<Line>;
      await untilReported(victim, 1 + Math.floor(Math.random() * LIFE));
      if (kill % 3 !== 1 || (copy === 0 && data !== undefined)) await victim.kill();
      else {
        victim.signal("SIGSTOP");
        hanging.push(victim);
      }
      victims[copy] = start(copy, `kill${kill}`);
    }
    const early = told.all.map(({ order }) => order);
    await patiently("others have done the jobs of those that hang", () => early.every((order) => told.isDone(order)));
    for (const victim of hanging) {
      // The frozen worker continues with jobs that other workers have completed in the meantime.
      victim.signal("SIGCONT");
      await untilReported(victim, victim.lines.length + 1);
      await victim.kill();
    }
    await Promise.all(victims.map((victim) => victim.kill()));

    for (const copy of [0, 1]) start(copy, "");
    await using shop = await reached(look);
    await patiently("no job is left", async () => (await queuesOf(shop)).length === 0);
    const orders = [...(await idsUnder(shop, "order")).keys()];
    await patiently("all is told", () => orders.every((order) => told.isDone(order)));
    const flaws = await flawsOf(shop, place, told);
    return { flaws, orders: orders.length, repeated: told.all.reduce((sum, { ids }) => sum + ids.length - 1, 0) };
  } finally {
    await Promise.all(all.map((victim) => victim.kill()));
  }
}
