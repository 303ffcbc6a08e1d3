/** Results, cancellation, listings, limits and schedules over HTTP. Each response is also checked against the OpenAPI document. */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../cli/terminal/polling.js";
import { planKey } from "../../../../runtime/addons/jobs/schedule-keys.js";
import { addToken } from "../../../../runtime/server/access/token-desk.js";
import { PATHS } from "../../../../runtime/server/http/cluster-app.js";
import { open, serve } from "../../../fixture.js";
import { Answers } from "../../../fuzz/http-answers.js";
import type { Document } from "../../../fuzz/http-requests.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { contains, t } from "../../../tap.js";

type Listed = { ticket: string; id: string } & Record<string, unknown>;
type Body = { status: number; jobs: Listed[]; queues: { queue: string; oldestMs?: number }[] } & Record<
  string,
  unknown
>;

const data = temporaryFolder(t);
const client = (await addToken(data, { name: "client", role: "client" })).secret;
const reader = (await addToken(data, { name: "reader", role: "reader" })).secret;
const scoped = (await addToken(data, { name: "scoped", role: "client", prefixes: ["shop/"] })).secret;
const cluster = await open({ data, replicas: 1 });
const serving = await serve(cluster);
t.teardown(async () => {
  await serving.close();
  await cluster.close();
});

function fetchAs(token: string, path: string, init: RequestInit = {}): Promise<Response> {
  return fetch(serving.url + path, { ...init, headers: { authorization: `Bearer ${token}` } });
}

const answers = new Answers((await (await fetchAs(reader, "/v1/openapi.json")).json()) as Document);

/** A GET is sent with the role reader, unless a token is given. */
async function ask(line: string, body?: object, token = line.startsWith("GET") ? reader : client): Promise<Body> {
  const [method = "", tail] = line.split(" ");
  const path = `/v1/${tail}`;
  const response = await fetchAs(token, path, { method, ...(body && { body: JSON.stringify(body) }) });
  const [status, text] = [response.status, await response.text()];
  const pattern = path.replace(/\?.*/, "").replace(/^(\/v1\/\w+\/).*/, "$1{");
  const route = PATHS.find((known) => known.replace(/\w+\}$/, "") === pattern) ?? "";
  answers.judge({ route, method, path }, { status, type: "application/json", text });
  return { status, ...JSON.parse(text) };
}

async function take(queue: string, options: object = {}): Promise<Listed[]> {
  return (await ask("POST tickets", { queue, ...options })).jobs;
}

/** Sends a job with this id and claims it. Resolves with the path of its ticket. */
async function claimed(queue: string, id: string): Promise<string> {
  await cluster.send(queue, id, { id });
  return `tickets/${(await take(queue))[0]?.ticket}`;
}

t.test("a result reaches a waiting reader, and done jobs are shown only on request", async (t) => {
  const ticket = await claimed("done", "a");
  t.match(await ask("GET results/done?id=a&deadlineMs=20"), { status: 504, error: { code: "timeout" } });
  const waiting = ask("GET results/done?id=a");
  t.match(await ask(`POST ${ticket}`, { result: "x".repeat(2 ** 21) }), { status: 413 }, "the ticket stays valid");
  t.match(await ask(`POST ${ticket}`, { result: { sent: 7 } }), { status: 200 });
  t.strictSame(await waiting, { status: 200, id: "a", result: { sent: 7 } });
  t.match(await ask("GET jobs/done?id=a"), { status: 404 });
  t.match(await ask("DELETE jobs/done?id=a"), { status: 404 });
  t.same((await ask("GET jobs/done")).jobs, []);
  t.same((await ask("GET jobs")).queues, []);
  const metrics = await (await fetchAs(reader, "/metrics")).text();
  t.match(metrics, contains('ayes_jobs_waiting{queue="done"} 0'));
  t.match(metrics, contains('ayes_job_attempts_total{queue="done",outcome="done"} 1'));
  const job = await cluster.queue("done").get("a");
  t.same((await ask("GET jobs/done?id=a&state=all")).jobs, [job]);
  t.same((await ask("GET jobs/done?state=done")).jobs, [job]);
  t.same((await ask("GET jobs/done?state=done&offset=1")).jobs, []);
  t.match(await ask("DELETE jobs/done?id=a&state=done"), { status: 200 });
  t.match(await ask("GET results/done?id=a"), { status: 404 });

  await ask(`POST ${await claimed("done", "bytes")}`, { resultBytes: "AQ==" });
  t.same(await cluster.queue("done").result("bytes"), Uint8Array.of(1));
  t.strictSame(await ask("GET results/done?id=bytes"), { status: 200, id: "bytes", resultBytes: "AQ==" });
  await ask(`DELETE ${await claimed("done", "none")}`);
  t.strictSame(await ask("GET results/done?id=none"), { status: 200, id: "none" });
  await ask(`POST ${await claimed("done", "brief")}`, { keepMs: 0 });
  t.equal(await cluster.queue("done").get("brief"), undefined);
});

t.test("a ticket postpones its job without using an attempt, or dead-letters it", async (t) => {
  const { dueAt } = await ask(`PUT ${await claimed("later", "a")}`, { retryAfterMs: 300 });
  const [again] = await take("later", { waitMs: 30_000 });
  t.match(again, { id: "a", attempt: 1 });
  const { jobs } = await ask("GET jobs/later?id=a&state=running");
  t.ok(Number(jobs[0]?.startedAt) >= Number(jobs[0]?.sentAt) + 300 && Number(dueAt) > 0);
  const failed = await ask(`PUT tickets/${again?.ticket}`, { error: "bad address", retry: false });
  t.strictSame(failed, { status: 200, failed: again?.ticket });
  t.match(await ask("GET results/later?id=a"), { status: 409, error: { code: "job-failed", message: /bad address/ } });
  t.match(await ask("GET counts/later"), { failed: 1, waiting: 0 });
});

t.test("the ticket of a cancelled job is refused", async (t) => {
  const reports = [["DELETE"], ["POST", { result: 1 }], ["PUT", { error: "x" }], ["PUT", { retryAfterMs: 0 }]] as const;
  for (const [index, [method, body]] of reports.entries()) {
    const id = `job-${index}`;
    const ticket = await claimed("cancelled", id);
    t.same(await ask("POST cancellations", { queue: "cancelled", id }), { status: 200, cancelled: id });
    t.match(await ask(`${method} ${ticket}`, body), { status: 404 });
    t.match(await ask(`GET results/cancelled?id=${id}`), { status: 409, error: { code: "job-cancelled" } });
  }
  t.match(await ask("POST cancellations", { queue: "cancelled", id: "job-0" }), { status: 404 });
  t.match(await ask("GET counts/cancelled"), { cancelled: 4, waiting: 0, running: 0, done: 0 });
});

t.test("priorities, replacement and limits", async (t) => {
  for (const id of ["a", "b", "c", "d", "e"]) await ask("POST jobs/limited", { id });
  await ask("POST jobs/limited", { id: "e", data: "new", priority: 1, replace: true });
  const limits = { limit: 5, globalConcurrency: 2, rateLimit: { max: 3, perMs: 3_600_000 } };
  const first = await take("limited", limits);
  t.match(first, { length: 2, 0: { id: "e", data: "new" } });
  t.same(await take("limited", limits), []);
  const waiting = take("limited", { ...limits, waitMs: 30_000 });
  for (const { ticket } of first) await ask(`DELETE tickets/${ticket}`);
  t.match(await waiting, { length: 1 }, "a completion makes room for a request that waits");
  t.same(await take("limited", limits), [], "the rate limit is reached");
});

t.test("a job is found, told from other waiting jobs, and run now", async (t) => {
  await ask(`DELETE ${await claimed("finished", "wanted")}`);
  await cluster.send("hurried", 1, { id: "wanted", delayMs: 1e9 });
  const found = [
    { queue: "finished", waiting: 0, recent: { donePerMinute: 0.2 } },
    { queue: "hurried", delayed: 1, expiredLeases: 0 },
  ];
  t.match((await ask("GET queues?job=wanted")).queues, { ...found, length: 2 });
  t.match(await ask("GET jobs/hurried?state=delayed"), { jobs: [{ id: "wanted" }], now: Number });
  t.same((await ask("GET jobs/hurried?state=ready")).jobs, []);
  t.same(await ask("POST runs", { queue: "hurried", id: "wanted" }), { status: 200, due: "wanted" });
  t.match(await take("hurried"), [{ id: "wanted" }]);
  t.match(await ask("POST runs", { queue: "hurried", id: "wanted" }), {
    status: 404,
    error: { message: /is running/ },
  });
});

t.test("a saga shows its steps and takes an event, and its compensation is claimed with its step", async (t) => {
  const drain = () =>
    cluster.queue("saga").drain(async (job) => {
      await job.call("charge", () => Uint8Array.of(1), { undo: { queue: "refund" } });
      await job.waitFor("review");
      await job.waitFor("never");
    });
  const event = { queue: "saga", id: "a", name: "review", value: "ok" };
  t.match(await ask("POST events", event), { status: 404 }, "a mistyped id is reported");
  await cluster.send("saga", null, { id: "a" });
  await drain();
  t.match((await ask("GET jobs/saga")).jobs, [{ waitingFor: [{ kind: "wait", name: "review" }] }]);
  t.match(await ask("POST runs", { queue: "saga", id: "a" }), { status: 200, due: "a" });
  await drain();
  t.same(await ask("POST events", event), { status: 200, notified: "a" });
  t.match(await ask("POST events", event), { status: 400, error: { message: /has an event review waiting/ } });
  await drain();
  await ask("POST cancellations", { queue: "saga", id: "a" });
  t.match(await ask("POST events", event), { status: 404, error: { message: /its state is cancelled/ } });
  for (const method of ["GET", "DELETE"]) {
    t.match(await ask(`${method} jobs/saga?id=a`), { status: 404, error: { next: /with state=cancelled/ } });
  }
  const [job] = (await ask("GET jobs/saga?id=a&state=all")).jobs;
  t.match(job, {
    compensation: "running",
    steps: [{ undo: { state: "waiting" } }, { result: "ok" }, { name: "never" }],
  });
  const key = (await cluster.queue("saga").get("a"))?.steps?.[0]?.key;
  const [undo] = await take("refund", { waitMs: 30_000 });
  t.strictSame(undo?.undoing, { step: "charge", key, queue: "saga", id: "a", resultBytes: "AQ==" });
});

t.test("schedules", async (t) => {
  const yearly = { name: "eu", pattern: "0 3 1 1 *", timeZone: "Europe/Berlin" };
  const { dueAt } = await ask("PUT schedules/reports", yearly);
  t.same((await ask("GET schedules")).schedules, [{ queue: "reports", ...yearly, dueAt }]);
  await ask("PUT schedules/reports", { pattern: "* * * * * *", data: "tick" });
  t.match(await take("reports", { waitMs: 30_000 }), [{ data: "tick" }]);
  t.match(await ask("DELETE schedules/reports"), { status: 200 });
  t.match(await ask("DELETE schedules/reports"), { status: 404, error: { next: /with name=eu$/ } });
  t.match(await ask("DELETE schedules/reports?name=eu"), { status: 200 });

  const plan = { pattern: "0 3 * * *", timeZone: "UTC", dueAt: Date.now() - 3_600_000 };
  await cluster.put(planKey({ queue: "unattended", name: undefined }), plan);
  const status = (await ask("GET jobs")).queues.find(({ queue }) => queue === "unattended");
  t.match(status, { waiting: 0 });
  t.match(String(status?.oldestMs), /^3\d{6}$/, "an overdue schedule shows that a worker is missing");
});

t.test("the listing without a state has the fields and the order of earlier releases", async (t) => {
  const sends = { z1: { group: "z" }, z2: { group: "z" }, y1: { group: "y" }, y2: { group: "y" } };
  const delayed = { far: { at: Date.UTC(2200, 0) }, overdue: { at: 1 }, plain: {} };
  for (const [id, options] of Object.entries({ ...sends, ...delayed }))
    await cluster.send("order", 1, { id, ...options });
  await cluster.schedule("order", "0 3 1 1 *");
  const { jobs } = await ask("GET jobs/order");
  const ids = jobs.map(({ id }) => id);
  t.same(ids.slice(0, 3).sort(), ["plain", "y1", "z1"]);
  t.same(ids.slice(3), ["overdue", "-", "far", "y2", "z2"]);
  t.same(Object.keys(jobs.at(-1) ?? {}), ["id", "state", "attempt", "sentAt", "group"]);
});

t.test("a wait for a result ends when its client leaves", async (t) => {
  await cluster.send("left", 1, { id: "a" });
  const reads = async () => {
    const text = await (await fetchAs(reader, "/metrics")).text();
    return Number(/^ayes_read_duration_seconds_count (\d+)/m.exec(text)?.[1]);
  };
  const readsWithin = async (ms: number) => {
    const before = await reads();
    await sleep(ms);
    return (await reads()) - before;
  };
  // A request for the metrics makes some reads of its own.
  const idle = await readsWithin(0);
  const leaving = new AbortController();
  const waiting = fetchAs(reader, "/v1/results/left?id=a&deadlineMs=60000", { signal: leaving.signal });
  await until("the server polls", async () => (await readsWithin(600)) > idle);
  leaving.abort();
  await t.rejects(waiting, { name: "AbortError" });
  // The limit is shorter than the deadline of the request, which would end the polling too.
  await until("the server has stopped polling", async () => (await readsWithin(600)) === idle, 50_000);
});

t.test("mistakes and roles", async (t) => {
  const ticket = await claimed("wrong", "a");
  const mistakes: [string, object?][] = [
    ["GET jobs/wrong?state=gone"],
    ["GET jobs/wrong?state=all&offset=1"],
    ["GET jobs/wrong?id=a&offset=1"],
    ["GET jobs/wrong?id=a&state=ready"],
    ["GET queues?job="],
    ["POST runs", { queue: "wrong" }],
    ["POST events", { queue: "wrong", id: "a" }],
    ["POST events", { queue: "wrong", id: "a", name: "x", value: 1, bytes: "AQ==" }],
    ["GET results/wrong"],
    ["GET results/wrong?id=a&deadlineMs=60001"],
    ["GET counts/a%20b"],
    ["POST cancellations", { queue: "wrong" }],
    ["POST jobs/wrong", { replace: true }],
    ["POST jobs/wrong", { transaction: {} }],
    ["POST tickets", { queue: "wrong", rateLimit: { max: 1 } }],
    ["PUT schedules/wrong", { pattern: "never" }],
    [`PUT ${ticket}`, { error: "x", retryAfterMs: 1 }],
    [`PUT ${ticket}`, { error: "x", retry: "no" }],
    [`PUT ${ticket}`, { retryAfterMs: -1 }],
    [`POST ${ticket}`, { result: 1, resultBytes: "AQ==" }],
  ];
  for (const [line, body] of mistakes) t.match(await ask(line, body), { status: 400 }, line);
  const writes: [string, object?][] = [
    ["POST cancellations", { queue: "wrong", id: "a" }],
    ["POST runs", { queue: "wrong", id: "a" }],
    ["POST events", { queue: "wrong", id: "a", name: "x" }],
    ["PUT schedules/wrong", { pattern: "0 3 * * *" }],
    ["DELETE schedules/order"],
    [`POST ${ticket}`, {}],
  ];
  for (const [line, body] of writes) {
    for (const token of [reader, scoped]) t.match(await ask(line, body, token), { status: 403 }, line);
  }
  for (const path of ["results/wrong?id=a", "counts/wrong", "queues", "schedules", "jobs/wrong?state=all"]) {
    t.match(await ask(`GET ${path}`, undefined, scoped), { status: 403 }, path);
  }
  t.match(await cluster.queue("wrong").get("a"), { state: "running" });
});

t.test("HTTP reads and writes the stored form of tags", async (t) => {
  const shown = [{ "ayes:bigint": "7" }, { "ayes:bytes": "AQ==" }].flatMap((tag) => [
    tag,
    { ...tag, "ayes:literal": "!" },
  ]);
  await ask("POST jobs/tags", { id: "a", data: shown });
  const data = [7n, { "ayes:bigint": "7" }, Buffer.from([1]), { "ayes:bytes": "AQ==" }];
  t.strictSame((await cluster.queue("tags").get("a"))?.data, data);
  t.strictSame((await ask("GET jobs/tags?id=a")).jobs[0]?.data, shown);
});
