/** A cluster hands out jobs to its workers: what a job costs with many workers, and what happens when a worker or the server fails. */

import { until } from "../../../../../../cli/terminal/polling.js";
import type { ClaimRequest, QueueListener } from "../../../../../../runtime/addons/jobs/job-store.js";
import { jobsIn } from "../../../../../../runtime/addons/jobs/jobs.js";
import type { SentClaim } from "../../../../../../runtime/addons/jobs/keys/dispatch/calls.js";
import type { KeyJobStore } from "../../../../../../runtime/addons/jobs/keys/key-job-store.js";
import { takeTickets } from "../../../../../../runtime/addons/jobs/tickets.js";
import type { ReturningCluster } from "../../../../../../runtime/api/cluster/cluster.js";
import { deferred } from "../../../../../../runtime/async/deferred.js";
import type { Method } from "../../../../../../runtime/engines/calls/table.js";
import { LinkCalls } from "../../../../../../runtime/engines/remote/connection.js";
import { dial } from "../../../../../../runtime/engines/remote/dial.js";
import { numbers } from "../../../../../contract/jobs/scene.js";
import { defaultDeadlines, GENEROUS, serve } from "../../../../../fixture.js";
import { type Test, t } from "../../../../../tap.js";
import { linked, linkedThroughProxy, startLinks } from "../../../../engines/remote/link-session.js";
import { GuardedCluster } from "../../../../server/access/guarded-cluster.js";
import "../../warnings.js";

const { cluster, serving } = await startLinks();
/** It is below the 30 seconds after which an idle worker polls, so a job that is found in time was reported. */
const WOKEN_MS = 25_000;

async function conflicts(): Promise<number> {
  const { aborted } = (await cluster.status()).traffic;
  return (aborted.conflict ?? 0) + (aborted["check-failed"] ?? 0);
}

function requestFor(queue: string, more: Partial<ClaimRequest> = {}): ClaimRequest {
  return { queue, limit: 1, leaseMs: 60_000, isRenewed: true, allowsSuspects: true, ...more };
}

function orderFor(queue: string): object {
  const terms = { lease: "lease", leaseMs: 60_000, worker: "test", heartbeat: "heart", isRenewed: true, beat: 1 };
  return { queue, limit: 1, allowsSuspects: true, terms };
}

/** Makes calls as a client does, but without a worker behind them. */
async function bareClient(t: Test, url: string, token?: string) {
  const options = token === undefined ? {} : { token };
  const calls = new LinkCalls(new URL(url), options, await dial(new URL(url), options));
  t.teardown(() => calls.close());
  return { call: (method: Method, ...args: unknown[]) => calls.call(method, args, 60_000), close: () => calls.close() };
}

/** Subscribes and claims as a worker does. It counts its wake-ups after that, and reacts to none. */
async function stalledWorker(t: Test, link: ReturningCluster, queue: string, more: Partial<ClaimRequest> = {}) {
  const { store } = jobsIn(link);
  const seen = { wakeUps: 0 };
  const ignore = (): void => undefined;
  const ready = (): void => void ++seen.wakeUps;
  const listener: QueueListener = { ready, leases: ignore, cancelled: ignore, schedules: ignore };
  t.teardown(store.subscribe(queue, listener));
  await until("the server has the subscription", () => seen.wakeUps > 0);
  t.same((await store.claimer.claim(requestFor(queue, { ...more, listener }))).jobs, []);
  return seen;
}

/** Starts a worker, and resolves when it has run a job. Its handler returns the attempt. */
async function startWorker(t: Test, link: ReturningCluster, queue: string, options = {}) {
  const worker = link.work(queue, (job) => job.attempt, { leaseMs: 60_000, ...options });
  t.teardown(() => worker.close());
  await attemptOfJob(queue);
  return worker;
}

async function attemptOfJob(queue: string, options = {}, sender: ReturningCluster = cluster): Promise<unknown> {
  const sent = await sender.send(queue, 0, { ...options });
  if (sent.outcome !== "committed") throw new Error(sent.why.code);
  return sender.queue(queue).result(sent.value, { deadlineMs: WOKEN_MS });
}

t.test("idle workers do not race for a job, wherever they run", async (t) => {
  const links = [cluster, cluster, ...(await Promise.all(numbers(20).map(() => linked(t, serving.url))))];
  let claims = 0;
  for (const link of links) {
    const worker = link.work("idle", (job) => job.attempt, { leaseMs: 60_000 });
    t.teardown(() => worker.close());
  }
  await attemptOfJob("idle");
  for (const link of new Set(links)) {
    const { claimer } = jobsIn(link).store;
    const claim = claimer.claim.bind(claimer);
    claimer.claim = (request) => {
      claims += 1;
      return claim(request);
    };
  }
  const before = await conflicts();
  for (const _ of numbers(30)) t.equal(await attemptOfJob("idle"), 1);
  const aborts = (await conflicts()) - before;
  t.ok(aborts < 10, `${aborts} aborts for 30 jobs`);
  t.ok(claims < 30 * 18, `${claims} claims for 30 jobs and 22 workers`);
});

t.test("one commit serves the claims of several workers, and each gets its own lease", async (t) => {
  const { store } = jobsIn(await linked(t, serving.url));
  await cluster.queue("shared").sendMany(numbers(30).map((data) => ({ data })));
  const claims = await Promise.all(numbers(10).map(() => store.claimer.claim(requestFor("shared", { limit: 3 }))));
  const jobs = claims.flatMap((claim) => claim.jobs);
  t.equal(new Set(jobs.map(({ id }) => id)).size, 30);
  t.equal(new Set(jobs.map(({ lease }) => lease)).size, 10);
  const commits = new Set(jobs.map((job) => Reflect.get(job, "version"))).size;
  t.ok(commits <= 2, `${commits} commits`);
});

t.test("a burst of requests for tickets shares its claims and its polls for expired leases", async (t) => {
  await cluster.queue("tickets").sendMany(numbers(300).map((data) => ({ data })));
  const { leases } = jobsIn(cluster).store;
  const expired = leases.expired.bind(leases);
  let polls = 0;
  leases.expired = (queue, isHeld) => {
    if (queue === "tickets") polls += 1;
    return expired(queue, isHeld);
  };
  const before = (await cluster.status()).traffic.committed;
  const take = () => takeTickets(cluster, { queue: "tickets" }, new AbortController().signal);
  const tickets = (await Promise.all(numbers(300).map(take))).flat();
  t.equal(new Set(tickets.map(({ id }) => id)).size, 300);
  t.equal(polls, 1);
  t.ok((await cluster.status()).traffic.committed - before < 30);
});

t.test("a backlog reaches all idle workers", async (t) => {
  const gate = deferred<void>();
  let running = 0;
  const handler = async (): Promise<void> => {
    running += 1;
    await gate.promise;
  };
  for (const _ of numbers(8)) (await linked(t, serving.url)).work("backlog", handler, { concurrency: 2 });
  await cluster.queue("backlog").sendMany(numbers(20).map((data) => ({ data, delayMs: 1000 })));
  await until("every slot has a job", () => running === 16, WOKEN_MS).finally(gate.resolve);
  await until("all have run", () => running === 20, WOKEN_MS);
  t.equal(running, 20);
});

t.test("workers that stall while they are idle get no job", async (t) => {
  const link = await linked(t, serving.url);
  await Promise.all(numbers(5).map(() => stalledWorker(t, link, "stalled")));
  await startWorker(t, await linked(t, serving.url), "stalled", { maxAttempts: 1 });
  const late = await stalledWorker(t, link, "stalled");
  const { wakeUps } = late;
  for (const _ of numbers(8)) t.equal(await attemptOfJob("stalled"), 1);
  t.ok(late.wakeUps - wakeUps <= 1, "a worker that does not respond is not woken again");
});

t.test("a worker without a limit is woken although a worker with a limit has been idle longer", async (t) => {
  await cluster.send("limits", "takes the only place");
  await jobsIn(cluster).store.claimer.claim(requestFor("limits"));
  (await linked(t, serving.url)).work("limits", () => "limited", { globalConcurrency: 1 });
  await startWorker(t, await linked(t, serving.url), "limits");
  for (const _ of numbers(4)) t.equal(await attemptOfJob("limits"), 1);
});

t.test("a delayed job wakes a worker when it is due", async (t) => {
  const link = await linked(t, serving.url);
  const dueAt = Date.now() + 1500;
  await cluster.send("delayed", 0, { at: dueAt });
  const ignore = (): void => undefined;
  const { store } = jobsIn(link);
  let wokenAt = 0;
  const ready = (): void => {
    wokenAt = Date.now();
  };
  const listener = { ready, leases: ignore, cancelled: ignore, schedules: ignore };
  t.teardown(store.subscribe("delayed", listener));
  await until("the server has the subscription", () => wokenAt > 0);
  const isServed = async (): Promise<boolean> => {
    if (wokenAt === 0) return false;
    wokenAt = 0;
    return (await store.claimer.claim(requestFor("delayed", { listener }))).jobs.length === 1;
  };
  await until("a wake-up has led to the job", isServed, WOKEN_MS);
  t.ok(Date.now() >= dueAt);
});

t.test("the server hands back the job of a client that has left during its claim", async (t) => {
  const sent = await cluster.send("left", 0, { id: "job" });
  t.match(sent, { outcome: "committed" });
  const { call, close } = await bareClient(t, serving.url);
  // Stepping would also hold the last messages of the send, and the claim would then time out before its commit.
  const { dispatcher } = jobsIn(cluster).store as KeyJobStore;
  const dispatch = dispatcher.claim.bind(dispatcher);
  dispatcher.claim = async (order, claimant) => {
    if (order.queue !== "left") return dispatch(order, claimant);
    const claimed = await dispatch(order, claimant);
    close();
    await until("the server has noticed", () => claimant.hasLeft?.() === true);
    return claimed;
  };
  t.teardown(() => {
    dispatcher.claim = dispatch;
  });
  const claim = call("claimJobs", orderFor("left")).catch(() => "lost");
  t.equal(await claim, "lost");
  const queue = cluster.queue("left");
  await until("the job has been claimed and handed back", async () => {
    const job = await queue.get("job");
    return job?.state === "waiting" && job.startedAt !== undefined;
  });
  t.match(await queue.get("job"), { attempt: 0, errors: [] });
});

t.test("a worker hands back the job of a claim whose response was lost", async (t) => {
  const { link, proxy } = await linkedThroughProxy(t, serving.port);
  await cluster.send("lost", 0, { id: "job" });
  const cut = proxy.mute();
  link.work("lost", (job) => job.attempt, { maxAttempts: 1, leaseMs: 60_000 });
  await until("the claim has committed", async () => (await cluster.queue("lost").get("job"))?.state === "running");
  cut();
  t.equal(await cluster.queue("lost").result("job", GENEROUS), 1);
});

t.test("an idle worker is woken by the next server at the same address", async (t) => {
  const first = await serve(cluster);
  await startWorker(t, await linked(t, first.url), "restart");
  await first.close();
  const missed = attemptOfJob("restart");
  const second = await serve(cluster, { port: first.port, chaos: false });
  t.teardown(() => second.close());
  t.equal(await missed, 1);
  t.equal(await attemptOfJob("restart"), 1);
});

t.test("a claim takes no more data than one response can carry", async (t) => {
  const app = await defaultDeadlines.open({ temporary: true, replicas: 1 });
  const server = await serve(app);
  t.teardown(() => server.close().then(app.close));
  const data = new Uint8Array(1_000_000).fill(7);
  for (const _ of numbers(36)) await app.send("large", data);
  const { claimer } = jobsIn(await linked(t, server.url)).store;
  const { jobs, nextMs } = await claimer.claim(requestFor("large", { limit: 100 }));
  t.same([jobs.length, nextMs], [18, 0]);
  t.equal(Buffer.compare(jobs[17]?.data as Uint8Array, data), 0);
});

t.test("only a client token without prefixes gets jobs, and a bad claim is refused alone", async (t) => {
  const guarded = await GuardedCluster.start();
  const { url } = guarded.serving;
  await guarded.cluster.send("mails", "secret");
  const scoped = await guarded.add({ name: "scoped", role: "client", prefixes: ["mails"] });
  for (const token of [guarded.secrets.reader, scoped]) {
    const { call } = await bareClient(t, url, token);
    await t.rejects(call("claimJobs", orderFor("mails")), { code: "forbidden" });
    await t.rejects(call("subscribeJobs", [[1, "mails"]]), { code: "forbidden" });
    await t.rejects(call("pollJobs"), { code: "forbidden" });
    t.match(await guarded.ask(token, "/v1/tickets", { method: "POST", body: { queue: "mails" } }), { status: 403 });
  }
  const { call } = await bareClient(t, url, guarded.secrets.client);
  const good = call("claimJobs", orderFor("mails")) as Promise<SentClaim>;
  for (const wrong of [{ limit: 0 }, { terms: { lease: "a~b" } }, { rateLimit: 1 }, { queue: 7 }])
    await t.rejects(call("claimJobs", { ...orderFor("mails"), ...wrong }), { code: "invalid" });
  await t.rejects(call("subscribeJobs", [1]), { code: "invalid" });
  t.equal((await good).jobs.length, 1);
});
