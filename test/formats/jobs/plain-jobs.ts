/** Jobs in every state, and a schedule. `leaveJobs` uses only calls that all releases have. Do not change what it stores. */

import { until } from "../../../cli/terminal/polling.js";
import type { ReturningStore, WorkOptions } from "../../../runtime/client.js";
import type { Test } from "../../tap.js";

export const HOUR_MS = 3_600_000;
const LARGE = "large ".repeat(400);

/** The ids of the jobs, by the first word of their data. */
type Ids = Record<string, string>;

/** Has each waiting job of the queue fail once. */
async function failOnce(old: ReturningStore, count: number, options: object): Promise<void> {
  let failures = 0;
  const fail = (): never => {
    failures += 1;
    throw new Error("it broke");
  };
  const worker = old.work("stored", fail, options as WorkOptions);
  await until("the jobs have failed", () => failures === count);
  await worker.close();
}

/** Two handlers are still running when this resolves. */
export async function leaveJobs(old: ReturningStore): Promise<void> {
  const ids: Ids = {};
  const send = async (queue: string, data: string, options = {}): Promise<void> => {
    const sent = await old.send(queue, data, options);
    if (sent.outcome !== "committed") throw new Error(sent.why.detail);
    ids[data.split(" ")[0] ?? ""] = sent.value;
  };
  await send("stored", "failed");
  await send("stored", "g1", { group: "g" });
  await failOnce(old, 2, { maxAttempts: 1 });
  await send("stored", "retrying");
  await failOnce(old, 1, { pauseMs: HOUR_MS });
  await send("stored", "g2", { group: "g" });
  await send("stored", "g3", { group: "g", id: "g3" });
  await send("stored", "g4", { group: "g" });
  await send("stored", "plain");
  await send("stored", "named", { id: "named" });
  await send("stored", LARGE);
  await send("stored", "delayed", { delayMs: 2 * HOUR_MS });
  await send("stored", "postponed", { id: "postponed", delayMs: 3 * HOUR_MS });
  await send("stored", "unwanted", { delayMs: HOUR_MS });
  await old.schedule("yearly", "0 0 1 1 *", { data: "new year" });

  await send("running", "alone");
  for (const data of ["h1", "h2"]) await send("running", data, { group: "h" });
  await old.put("ids", ids);
  let started = 0;
  old.work("running", () => new Promise(() => (started += 1)), { atOnce: 2 } as WorkOptions);
  await until("two jobs run", () => started === 2);
}

/** Reads and changes the jobs before any worker has started. */
async function expectStored(t: Test, app: ReturningStore, ids: Ids): Promise<void> {
  const queue = app.queue<string>("stored");
  const get = (name: string) => queue.get(ids[name] ?? "");
  t.match(await queue.counts(), { waiting: 10, failed: 2, running: 0 });
  t.equal((await queue.list({ state: "waiting" })).length, 10);
  for (const name of ["plain", "named", "delayed", "postponed"])
    t.match(await get(name), { id: ids[name], state: "waiting", attempt: 0, data: name });
  t.match(await get("large"), { data: LARGE });
  const errors = [{ attempt: 1, error: /it broke/ }];
  t.match(await get("failed"), { state: "failed", attempt: 1, data: "failed", errors });
  t.match(await get("retrying"), { state: "waiting", attempt: 1, errors });
  t.match(await get("g2"), { state: "waiting", group: "g", data: "g2" });
  const { sentAt = 0, dueAt = 0 } = (await get("delayed")) ?? {};
  t.equal(Math.round((Number(dueAt) - Number(sentAt)) / HOUR_MS), 2, "a delayed job keeps its time");

  for (const id of ["named", "postponed"]) await queue.send("duplicate", { id });
  t.equal(await queue.cancel(ids.unwanted ?? ""), true);
  await app.transaction((t) => t.cancel(queue, ids.g2 ?? ""));
  await queue.send("replacement", { id: "g3", replace: true });
  await queue.send("g5", { group: "g" });
}

async function expectRuns(t: Test, app: ReturningStore, ids: Ids): Promise<void> {
  const queue = app.queue<string>("stored");
  const seen: string[] = [];
  const drain = () => queue.drain(({ data }) => void seen.push(data.split(" ")[0] ?? ""), { concurrency: 1 });
  await drain();
  t.same(seen.splice(0), ["plain", "named", "large", "retrying", "delayed", "postponed"]);
  t.match(await queue.get(ids.retrying ?? ""), { state: "done", attempt: 2, errors: [{ error: /it broke/ }] });
  t.equal(await queue.retry(ids.g1 ?? ""), true);
  await drain();
  t.same(seen, ["g1", "replacement", "g4", "g5"], "a group waits for its failed job, and keeps its order");
  t.match(await queue.counts(), { waiting: 0, running: 0, failed: 1, done: 10 });
}

async function expectRescue(t: Test, app: ReturningStore, ids: Ids): Promise<void> {
  const queue = app.queue<string>("running");
  t.match(await queue.counts(), { running: 2, waiting: 1 });
  await queue.send("h3", { group: "h", id: "h3" });
  const seen: string[] = [];
  await using _ = queue.work(({ data, attempt }) => void seen.push(`${data} ${attempt}`), { backoffMs: 0 });
  for (const id of [ids.alone ?? "", "h3"]) await queue.result(id);
  t.same(
    seen.filter((run) => run !== "alone 2"),
    ["h1 2", "h2 1", "h3 1"],
  );
  t.equal(seen.length, 4, "each job of the dead worker has run once more");
}

async function expectSchedule(t: Test, app: ReturningStore): Promise<void> {
  const queue = app.queue("yearly");
  const fired: unknown[] = [];
  await using _ = queue.work(({ id, data }) => void fired.push([new Date(id).toISOString(), data]));
  await until("the schedule has fired", async () => (await queue.counts()).done === 1);
  t.same(fired, [["2021-01-01T00:00:00.000Z", "new year"]], "one job stands for all missed times");
  const [schedule, ...others] = await queue.schedules();
  t.same([schedule?.pattern, Number(schedule?.next) > Date.now(), others], ["0 0 1 1 *", true, []]);
  t.match(await queue.counts(), { waiting: 0, running: 0, failed: 0 });
}

export async function expectJobs(t: Test, app: ReturningStore): Promise<void> {
  const ids = (await app.get<Ids>("ids")).value ?? {};
  await expectStored(t, app, ids);
  await expectRuns(t, app, ids);
  await expectRescue(t, app, ids);
  await expectSchedule(t, app);
}
