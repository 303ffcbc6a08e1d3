/** What the log of PostgreSQL shows of jobs, in every library: no value of the application, and texts that do not vary with the jobs. */

import { join } from "ayes";
import { Client } from "pg";
import { expect, test } from "vitest";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { closing, type Library, ON_POSTGRES, sequelizeOnPostgres } from "../libraries.js";

const SECRET = "confidential";
const TEXT = `${SECRET} ' " \\ $1 ? :name 🍕`;

type App = Awaited<ReturnType<typeof appOn>>;

async function appOn({ adapter }: Library) {
  return join({ db: adapter }, { log: () => undefined });
}

/** Each job fails once. It then ends as a saga, in a transaction, or by returning. */
async function runJobs(app: App, ids: string[], library: Library): Promise<void> {
  const queue = app.queue<string>("mails");
  const [own = "", ...others] = ids;
  await library.transaction(({ handle }) => queue.send(TEXT, { id: own, transaction: handle }));
  await app.transaction((t) => others.map((id) => t.send(queue, TEXT, { id, group: `${SECRET} ${id}` })));
  await queue.drain(
    async (job) => {
      if (job.attempt === 1) throw new Error(job.data);
      if (job.id === own) return job.step("copy", () => job.data);
      return job.id === others[0] ? job.transaction(() => job.data) : job.data;
    },
    { backoffMs: 0 },
  );
  for (const id of ids) expect(await queue.get(id)).toMatchObject({ state: "done", result: TEXT, attempt: 2 });
}

test.skipIf(NO_POSTGRES)("the values of jobs travel as parameters", { timeout: 300_000 }, async () => {
  const settings = {
    shared_preload_libraries: "pg_stat_statements",
    log_statement: "all",
    log_parameter_max_length: 0,
    max_prepared_transactions: 0,
  };
  const server = closing(await PostgresServer.start(settings), (server) => server.stop());
  const { options } = server;
  const chunks: string[] = [];
  server.onLog((text) => chunks.push(text));
  const admin = closing(new Client(options), (client) => client.end());
  await admin.connect();
  await admin.query("create extension pg_stat_statements");
  const read = async (query: string) => (await admin.query(`select (${query}) as answer`)).rows[0].answer;
  let count = 0;
  for (const [name, open] of Object.entries({ ...ON_POSTGRES, Sequelize: sequelizeOnPostgres })) {
    const library = await open(options, 3);
    const app = await appOn(library);
    const ids = Array.from({ length: 3 + Math.min(count >> 2, 6) }, () => `job-${count++}`);
    await runJobs(app, ids, library).finally(() => app.close());
    const log = chunks.splice(0).join("");
    expect(log).toContain("ayes_claim_");
    // postgres.js gets literals, because its parameters can hang behind PgBouncer.
    if (name.includes("postgres.js")) continue;
    for (const form of [SECRET, Buffer.from(SECRET).toString("hex")])
      expect(
        log.split("\n").find((line) => line.includes(form)),
        name,
      ).toBeUndefined();
  }
  const entries = async () => Number(await read("select count(*) from pg_stat_statements"));
  const app = closing(await appOn((await ON_POSTGRES.pg?.(options, 3)) as Library), (app) => app.close());
  const before = await entries();
  for (let size = 1; size <= 60; size += 1) {
    await Promise.all(Array.from({ length: size }, () => app.send("sizes", size)));
    await app.queue("sizes").drain(({ data }) => data, { concurrency: size });
  }
  expect((await entries()) - before).toBeLessThan(20);
});
