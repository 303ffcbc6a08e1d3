/** Every subcommand of `ayes jobs`, in every engine. */

import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import { jobsText, jobText, queuesText } from "../../../cli/commands/jobs/output.js";
import type { View } from "../../../cli/terminal/view.js";
import { type ReturningStore, sqlite } from "../../../runtime/client.js";
import { join, open, serve } from "../../fixture.js";
import { inCluster, inEtcd, type Shop } from "../../runtime/addons/jobs/shops.js";
import { gateSample, sample } from "../../sample.js";
import { NO_ETCD } from "../../servers/etcd-server.js";
import { SKIP, startSqlServer } from "../../servers/sql-servers.js";
import { NO_SQLITE, openSqlite } from "../../servers/sqlite-file.js";
import { temporaryFolder } from "../../storage/folder.js";
import { type Test, t } from "../../tap.js";
import { type Ended, runAyes } from "../ayes.js";
import { repeater } from "../repeater.js";

// Failed attempts are reported as warnings.
process.removeAllListeners("warning");

const folder = temporaryFolder(t);
mkdirSync(`${folder}/node_modules`);
// It has the same calls, and needs no compiler.
const driver = JSON.stringify(createRequire(import.meta.url).resolve("libsql"));
writeFileSync(`${folder}/node_modules/better-sqlite3.js`, `module.exports = require(${driver});`);

type Answer = { code: number | null; jobs?: { id: string }[] } & Record<string, unknown>;
type Ayes = (line: string, ...more: string[]) => Promise<Answer>;
/** `readOnlyUrl` is that of a role which may only select. */
type Place = { url: string; open(): Promise<ReturningStore>; readOnlyUrl?(): Promise<string> };

const repeated = repeater(t, folder);

function ayesAt(url: string, run: (words: string[]) => Promise<Ended> = repeated): Ayes {
  return async (line, ...more) => {
    const { code, out, err } = await run(["jobs", ...line.split(" "), ...more, "--url", url, "--json"]);
    return { code, ...JSON.parse(out || err) };
  };
}

async function idsOf(answer: Promise<Answer>): Promise<string[] | undefined> {
  return (await answer).jobs?.map(({ id }) => id);
}

async function sendAndInspect(t: Test, ayes: Ayes, open: Place["open"]): Promise<ReturningStore> {
  t.match(await ayes("send mails --id ann --group eu", '{"to": "ann"}'), { code: 0, outcome: "committed", id: "ann" });
  const app = await open();
  const mails = app.queue("mails");
  await ayes("send mails old --id late --at 2100-01-01T01:00+01:00 --priority -3");
  t.match(await mails.get("late"), { dueAt: Date.UTC(2100, 0), priority: -3 });
  await ayes("send mails new --id late --replace --delay 1d");
  const replaced = await mails.get("late");
  t.match(replaced, { data: "new" });
  t.equal(Math.round(((replaced?.dueAt ?? 0) - Date.now()) / 3_600_000), 24, "it is due in a day");
  for (const id of ["bad", "flaky"]) await mails.send(null, { id });
  await mails.drain(
    (job) => {
      if (job.id === "bad") job.fail("no such address");
      if (job.id === "flaky") throw new Error("try later");
      return [job.data];
    },
    { backoffMs: 1e9 },
  );
  await mails.send(1, { id: "next" });
  const waiting = { waiting: 3, ready: 1, delayed: 1, retrying: 1 };
  t.same(await ayes("counts mails"), { code: 0, ...waiting, running: 0, failed: 1, done: 1, cancelled: 0 });
  t.same(await ayes("get mails ann"), { code: 0, ...(await mails.get("ann")) });
  const unfinished = [{ id: "bad" }, { id: "next", data: 1 }, { id: "late", data: "new" }, { id: "flaky" }];
  t.match((await ayes("list mails")).jobs, { ...unfinished, length: 4 }, "done jobs are not listed unasked");
  t.same(await idsOf(ayes("list mails --state all")), ["bad", "next", "late", "flaky", "ann"]);
  t.same(await idsOf(ayes("list mails --state waiting --limit 1 --offset 1")), ["late"]);
  t.same(await idsOf(ayes("list mails --state retrying")), ["flaky"]);
  t.same(await ayes("result mails ann"), { code: 0, id: "ann", result: [{ to: "ann" }] });
  t.match(await ayes("result mails bad"), { code: 1, error: { code: "job-failed", next: /ayes jobs retry/ } });
  t.match(await ayes("result mails late --deadline 100ms"), { code: 4, error: { code: "timeout" } });
  return app;
}

async function change(t: Test, ayes: Ayes, app: ReturningStore): Promise<void> {
  const mails = app.queue("mails");
  t.same(await ayes("cancel mails late"), { code: 0, cancelled: "late" });
  t.match(await ayes("cancel mails late"), { code: 1, error: { message: /its state is cancelled/ } });
  t.match(await ayes("remove mails late"), { code: 1, error: { next: /with --state cancelled$/ } });
  t.same(await ayes("retry mails"), { code: 0, retried: 1 });
  t.same(await ayes("remove mails flaky"), { code: 0, removed: "flaky" });
  t.match(await ayes("remove mails ann"), { code: 1, error: { code: "not-found", next: /with --state done$/ } });
  t.same(await ayes("remove mails ann --state done"), { code: 0, removed: "ann" });
  t.same(await mails.drain(() => undefined), { done: 2, failed: 0 });
  t.match(await mails.counts(), { waiting: 0, done: 2, cancelled: 1 });
  t.same(await ayes("list"), { code: 0, queues: [] }, "a queue with only finished jobs is not listed");

  const { dueAt } = await ayes("schedule reports --name eu --time-zone Europe/Berlin", "0 3 1 1 *", "[7]");
  t.equal(new Date(dueAt as number).getUTCHours(), 2);
  const schedule = { queue: "reports", name: "eu", pattern: "0 3 1 1 *", timeZone: "Europe/Berlin", dueAt };
  t.same(await ayes("schedules"), { code: 0, schedules: [schedule] });
  t.match(await ayes("unschedule reports"), { code: 1, error: { code: "not-found", next: /with --name eu$/ } });
  t.match(await ayes("unschedule reports --name eu"), { code: 0 });
}

async function everySubcommand(t: Test, { url, open, readOnlyUrl }: Place): Promise<void> {
  await using app = await sendAndInspect(t, ayesAt(url), open);
  if (readOnlyUrl) {
    const readerUrl = await readOnlyUrl();
    const reader = ayesAt(readerUrl);
    t.match(await reader("list"), { code: 0, queues: [{ queue: "mails", waiting: 3, failed: 1 }] });
    for (const line of ["list mails", "get mails bad", "counts mails", "result mails ann"]) {
      t.match(await reader(line), { code: 0 }, `a read-only role can ${line}`);
    }
    const exported = await runAyes(folder, ["export", readerUrl]);
    t.match(exported, { code: 0, out: /no such address/ }, "its export has the jobs");
    const message = url.startsWith("postgres") ? /has tables for jobs, but this role may not use them/ : /denied/;
    t.match(await reader("cancel mails late"), { error: { message } });
  }
  await change(t, ayesAt(url), app);
}

async function placeOf(t: Test, starting: Promise<Shop>): Promise<Place> {
  const { programs, url, close } = await starting;
  t.teardown(close);
  return { url, open: async () => programs[1] };
}

const PLACES: Record<string, { skip: string | false; start(t: Test): Promise<Place> }> = {
  "a cluster": { skip: false, start: (t) => placeOf(t, inCluster()) },
  etcd: { skip: NO_ETCD, start: (t) => placeOf(t, inEtcd()) },
  SQLite: {
    skip: NO_SQLITE,
    start: async () => ({
      url: "sqlite://shop.db",
      open: () => join({ db: sqlite(() => openSqlite(`${folder}/shop.db`)) }),
    }),
  },
};

for (const [name, { skip, start }] of gateSample(sample(Object.entries(PLACES), { stride: 3 }), { outerStride: 3 }))
  t.test(`in ${name}`, { skip }, async (t) => everySubcommand(t, await start(t)));

const GRANTS = {
  PostgreSQL: "create role reader login; grant select on all tables in schema public to reader",
  MySQL: "create user reader@localhost; grant select on shop1.* to reader@localhost",
};
const WITHOUT_JOBS = {
  PostgreSQL: "revoke select on ayes_jobs from reader",
  MySQL: `revoke select on shop1.* from reader@localhost; ${["keys", "changes", "decisions", "locks", "migrations"]
    .map((table) => `grant select on shop1.ayes_${table} to reader@localhost`)
    .join("; ")}`,
};

for (const kind of sample(["PostgreSQL", "MySQL"] as const)) {
  t.test(`in ${kind}`, { skip: SKIP[kind] }, async (t) => {
    const { url, store, query } = await (await startSqlServer(t, kind)).database();
    t.match(await ayesAt(url)("get mails ann"), { code: 2, error: { message: /holds no Ayes keys or jobs/ } });
    t.match(await ayesAt(url)("send", "a b"), { code: 2 });
    const tables = await query("select table_name from information_schema.tables where table_name like 'ayes%'");
    t.same(tables, [], "neither a read nor a mistake creates tables");
    const readOnlyUrl = () => query(GRANTS[kind]).then(() => url.replace(/\/\/\w+@/, "//reader@"));
    await everySubcommand(t, { url, open: () => join({ db: store() }), readOnlyUrl });
    await query(WITHOUT_JOBS[kind]);
    const partial = await runAyes(folder, ["jobs", "--url", url.replace(/\/\/\w+@/, "//reader@")]);
    t.match(partial, { code: 2, err: /may not read the table ayes_jobs/ });
  });
}

t.test("text, files and mistakes", async (t) => {
  const { url, open } = await placeOf(t, inCluster());
  const mails = (await open()).queue("mails");
  const type = (...words: string[]) => runAyes(folder, ["jobs", ...words], { AYES_URL: url });
  writeFileSync(`${folder}/photo`, Uint8Array.of(0xff, 0));
  const id = (await type("send", "mails", "@photo")).out.trim();
  await mails.drain(() => "sent");
  t.match(await ayesAt(url)(`get mails ${id}`), { bytes: "/wA=", data: undefined, result: "sent" });
  t.same(await type("result", "mails", id), { code: 0, out: "sent\n", err: "" });

  const hostile = "\u001b]0;title\u0007\u009b2J\r\u202e\nstate\tdone";
  await mails.send({ [hostile]: hostile }, { id: "a" });
  await mails.drain((job) => job.fail(hostile));
  for (const line of ["get mails a", "get mails a --json", "list mails --state all", "result mails a"]) {
    const { out, err } = await type(...line.split(" "));
    t.match(out + err, /\\u001b\]0;title/, line);
    t.notMatch(out + err, /[^\t\n -~]|^state\tdone/m, line);
  }

  const before = await runAyes(folder, ["jobs", "--json", "--url", url, "counts", "mails"]);
  t.match(before, { code: 0, out: /"failed":1/ }, "options may stand before the subcommand");
  const mistakes: Record<string, RegExp> = {
    "cancle mails a": /Did you mean cancel/,
    mails: /unknown action "mails"\. .*`ayes jobs list mails`/,
    "get mails": /usage: ayes jobs get QUEUE ID/,
    "list --state done": /require a queue/,
    "list mails --offset 1": /requires a single state/,
    "send mails --at 2030-02-30T00:00Z": /with its zone/,
    "send mails --at 2030-01-01T00:00": /with its zone/,
    "send mails --at 1900000000": /milliseconds since 1970/,
    "send mails --replace": /requires --id/,
    "schedule mails never": /cron pattern/,
  };
  for (const [line, err] of Object.entries(mistakes)) t.match(await type(...line.split(" ")), { code: 2, err }, line);
});

t.test("without --url, a missing cluster leads to the option for a database", async (t) => {
  const server = createServer((_, response) => response.end());
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => void server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  t.match(await runAyes(folder, ["jobs"], { AYES_URL: url }), { code: 3, err: /--url postgres:\/\/\.\.\./ });
  t.match(await ayesAt(url)("list"), { code: 3, error: { code: "no-cluster", next: /^check the URL/ } });
});

t.test("states, sagas and mistyped queues", async (t) => {
  const { url, open } = await placeOf(t, inCluster());
  const app = await open();
  const run = repeater(t, folder, { AYES_URL: url });
  const type = (line: string) => run(["jobs", ...line.split(" ")]);
  const mails = app.queue("mails");
  await mails.send(null, { id: "flaky" });
  await mails.drain(() => Promise.reject(new Error("try later")), { backoffMs: 1e9 });
  await mails.send(null, { id: "orphan" });
  await fetch(`${url}/v1/tickets`, { method: "POST", body: JSON.stringify({ queue: "mails", deadlineMs: 1 }) });
  await mails.schedule("0 3 1 1 *", { timeZone: "Europe/Berlin" });
  const { out: listed } = await type("list mails --state all");
  t.match(listed, /^orphan\trunning\t.*\tlease expired at 2\S+Z\t$/m);
  t.match(listed, /^flaky\twaiting\t1\t.*\tretrying at 2\S+Z\tError: try later$/m);
  t.match((await type("list mails")).out, /^flaky\twaiting\t1\t\S+\t-\tError: try later$/m, "the released columns");
  t.match((await type("list")).out, /^mails\t1\t1\t0\t-$/m, "the released columns");
  const terminal = { json: false, quiet: false, terminal: true, colour: false } as View;
  const factsOf = async (line: string) => JSON.parse((await type(`${line} --json`)).out);
  t.match(
    jobsText(terminal, (await factsOf("list mails")).jobs, undefined),
    /^- +scheduled .* 0 3 1 1 \*, Europe\/Berlin, next at 2\S+Z/m,
  );
  t.match(jobsText(terminal, (await factsOf("list mails")).jobs, undefined), /^orphan .* lease expired at 2/m);
  t.match(queuesText(terminal, (await factsOf("list")).queues), /^mails +1 +1 +0 +- +0 +0 +1$/m);
  t.match(await type("unschedule mails --name eu"), { code: 1, err: /with no name/ });
  t.match(await type("run mails flaky"), { code: 0 });
  t.match(await mails.counts(), { ready: 1, retrying: 0 });

  const hint = /did you mean "mails"\?/i;
  t.match(await type("retry mail"), { code: 0, out: /^0 jobs/, err: hint });
  t.match(await type("list mail --json"), { code: 0, out: '{"jobs":[]}\n', err: hint });
  t.match(await type("cancel mail flaky"), { code: 1, err: hint });
  t.same(await type("retry mails"), { code: 0, out: "0 jobs will be retried\n", err: "" });

  const checkout = app.queue("checkout");
  const drain = () =>
    checkout.drain(async (job) => {
      await job.step("reserve", () => 7, { undo: { queue: "restock" } });
      job.fail(await job.waitFor("review"));
    });
  await checkout.send(null, { id: "order" });
  await drain();
  t.match((await type("list checkout --state all")).out, /\twaiting for the event "review"\t$/m);
  t.match((await type("get checkout order")).out, /^step\tstep reserve: done.*\n\t {2}result: 7\n\t {2}undo: held/m);
  t.match(await type("run checkout order"), { code: 0, out: /is due now/ });
  await drain();
  const suspended = jobsText(terminal, (await factsOf("list checkout")).jobs, undefined);
  t.match(suspended, /^order +waiting +0 +- +- +waiting for the event "review"$/m, "an endless wait is never due");
  t.notMatch(jobText(terminal, await factsOf("get checkout order")), /^due/m);
  t.match(await type("notify checkout order review rejected"), { code: 0 });
  await drain();
  await app.queue("restock").drain((job) => job.fail("no shelf"));
  const { out } = await type("get checkout order");
  t.match(out, /^status\tfailed and a compensation is dead-lettered$/m);
  t.match(out, /^step\twait for review: done.*\n\t {2}result: "?rejected/m);
  const [, undo] = /undo: failed, job (\S+) in queue restock/.exec(out) ?? [];
  t.match((await type(`get restock ${undo}`)).out, /^undoes\tstep reserve of job order in queue checkout$/m);
  t.match(await type("retry checkout"), { code: 0, err: /1 failed job cannot be retried, because .* compensation/ });

  await app.send("orders", null, { id: "refunded" });
  await app
    .queue("orders")
    .drain((job) =>
      job.call("ship", () => Promise.reject(new Error("down"))).finally(() => job.call("refund", () => 1)),
    );
  t.match(await type("retry orders refunded"), { code: 2, err: /"ship".*"refund".*--reopen/s });
  t.match(await type("retry orders --reopen ship"), { code: 2, err: /requires the ID/ });
  t.same(await factsOf("retry orders"), { retried: 0, skipped: 1 });
  t.same(await factsOf("retry orders refunded --reopen ship"), { retried: 1 });

  for (const group of ["ann", "ann", "bob"]) await app.send("news", null, { group, delayMs: 1e9 });
  for (const wrong of ["remove news --state waiting", "remove news --all --grup ann", "cancel news x --group ann"])
    t.match(await type(wrong), { code: 2 }, wrong);
  t.match(await type("remove news --all --dry-run"), { out: "3 jobs would be removed\n" });
  t.match(await type("cancel news --group ann"), { out: "2 jobs were cancelled\n" });
  t.same(await factsOf("run news --all"), { count: 1 });
  await type("pause news");
  t.match(await type("list"), { err: /paused: news/ });
  await type("resume news");
  t.match(await app.queue("news").drain(() => 1), { done: 1 });
});

t.test("a pipe gets all jobs, or an error", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1 });
  const server = await serve(cluster);
  t.teardown(() => server.close());
  const send = (length: number) => cluster.queue("many").sendMany(Array.from({ length }, () => ({ data: 1 })));
  const piped = ayesAt(server.url, (words) => runAyes(folder, words));
  await send(150);
  for (const line of ["list many", "list many --state waiting"]) t.equal((await idsOf(piped(line)))?.length, 150, line);
  for (const _ of [1, 2]) await send(5000);
  t.match(await piped("list many"), { code: 2, error: { code: "too-large" } });
});
