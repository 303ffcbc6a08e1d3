/**
 * Jobs from `send` to the end of their handler, beside libraries for that, in turn in one run: with an order in one PostgreSQL, and
 * in a cluster beside Redis. All of them flush.
 */

import { Pool } from "pg";
import { join, open, postgres } from "../../../runtime/client.js";
import { NO_POSTGRES, PostgresServer } from "../../servers/postgres-server.js";
import { NO_REDIS, RedisServer } from "../../servers/redis-server.js";
import { type Row, ratio } from "../applications.js";
import { median } from "../median.js";
import { bullMq, graphileWorker, type Jobs, type Others, others, pgBoss } from "./jobs-others.js";

const INSERT = "insert into orders (number) values ($1)";
/** Clients that send one job after the other, and connections of each to PostgreSQL. */
const MANY = 32;
const MANY_WITHOUT = 64;
/** Jobs in a turn of each, and before the first one: code that runs once for many jobs is compiled late. */
const COUNT = 5000;
const WARM_UP = 25_000;

/** Runs the jobs of one library, and counts those that are done. */
class Course {
  readonly name: string;
  readonly rates: number[] = [];
  #jobs: Jobs | undefined;
  #left = 0;
  #ended: () => void = () => undefined;

  private constructor(name: string) {
    this.name = name;
  }

  static async begin(name: string, start: (done: () => void) => Promise<Jobs>): Promise<Course> {
    const course = new Course(name);
    course.#jobs = await start(() => {
      course.#left -= 1;
      if (course.#left === 0) course.#ended();
    });
    return course;
  }

  /** Jobs per second, from the first that is sent to the last that is done. */
  async run(clients: number, count: number): Promise<number> {
    this.#left = count;
    const ended = new Promise<void>((resolve) => {
      this.#ended = resolve;
    });
    const start = performance.now();
    let sent = 0;
    const client = async () => {
      while (sent < count) {
        sent += 1;
        await this.#jobs?.send(sent);
      }
    };
    await Promise.all(Array.from({ length: clients }, client));
    await ended;
    return (count * 1000) / (performance.now() - start);
  }

  async close(): Promise<void> {
    await this.#jobs?.close();
  }
}

export async function jobRows(rounds: number): Promise<Row[]> {
  const libraries = others();
  if (!libraries) return [];
  return [...(await inPostgres(libraries, rounds)), ...(await inCluster(libraries, rounds))];
}

async function inPostgres(libraries: Others, rounds: number): Promise<Row[]> {
  if (NO_POSTGRES) return [];
  const server = await PostgresServer.start({ fsync: "on", max_prepared_transactions: 0 });
  const { options } = server;
  const pool = new Pool({ ...options, max: MANY });
  const place = { pool, options, insert: INSERT };
  await pool.query("create table orders (id serial primary key, number int)");
  const courses = [
    await Course.begin("ours", async (done) => {
      const shop = await join({ orders: postgres(pool) }, { aborts: "throw" });
      shop.work("mails", done, { concurrency: 64 });
      const send = (number: number) =>
        shop.transaction(async (t) => {
          await (await t.join("orders")).query(INSERT, [number]);
          t.send("mails", { order: number });
        });
      return { send, close: () => shop.close() };
    }),
    await Course.begin("pg-boss", (done) => pgBoss(libraries, place, done)),
    await Course.begin("Graphile Worker", (done) => graphileWorker(libraries, place, done)),
  ];
  const rows = await compare("an order with a job that is worked", courses, MANY, rounds);
  await pool.end();
  await server.stop();
  return rows;
}

async function inCluster(libraries: Others, rounds: number): Promise<Row[]> {
  if (NO_REDIS) return [];
  const server = await RedisServer.start();
  const rows: Row[] = [];
  // Redis keeps one copy.
  for (const [name, replicas] of Object.entries({ "one replica": 1, "three replicas": 3 })) {
    const courses = [
      await Course.begin("ours", async (done) => {
        const shop = await open({ temporary: true, aborts: "throw", replicas });
        shop.work("mails", done, { concurrency: 64 });
        return { send: (number) => shop.send("mails", { order: number }), close: () => shop.close() };
      }),
      await Course.begin("BullMQ", (done) => bullMq(libraries, server, done)),
    ];
    rows.push(...(await compare(`jobs with ${name}`, courses, MANY_WITHOUT, rounds)));
  }
  await server.stop();
  return rows;
}

/** The first one beside each other. */
async function compare(what: string, courses: readonly Course[], clients: number, rounds: number): Promise<Row[]> {
  for (const course of courses) await course.run(clients, WARM_UP);
  for (let round = 0; round < rounds; round += 1) {
    for (const course of courses) course.rates.push(await course.run(clients, COUNT));
  }
  for (const course of courses) await course.close();
  const [ours, ...theirs] = courses;
  return theirs.map(({ name, rates }) => ratio(`${what} / ${name}`, median(ours?.rates ?? []), median(rates), 1));
}
