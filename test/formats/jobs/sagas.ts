/** Sagas in flight. The same handlers run in the release and in this checkout. Do not change what they store. */

import { until } from "../../../cli/terminal/polling.js";
import type { Job, ReturningStore, StoreTransaction } from "../../../runtime/client.js";
import type { Test } from "../../tap.js";
import { HOUR_MS } from "./plain-jobs.js";

const WORK = { maxAttempts: 1, concurrency: 1 };

/** What each saga has committed in the end, by its id. Each effect commits once. */
const EFFECTS: Record<string, string[]> = {
  catch: ["a!", "b!", "c!"],
  settled: ["a!", "b", "save a!", "save b"],
  wallet: ["wallet"],
  undone: ["pay", "reserve", "restock"],
  sleeping: ["before", "after"],
  waiting: ["reserve", "approved"],
  parent: ["reserve", "slow?", "ship"],
  compensating: ["reserve", "book", "unbook", "restock?"],
  orphans: ["reserve", "restock"],
};

function count(t: StoreTransaction, effect: string): void {
  t.add(`effect ${effect}`, 1);
}

/** Until the upgrade, a job whose data end with `!` fails, and a job whose data end with `?` is postponed. */
class Shop {
  readonly #app: ReturningStore;
  readonly #isUpgraded: boolean;

  constructor(app: ReturningStore, isUpgraded: boolean) {
    this.#app = app;
    this.#isUpgraded = isUpgraded;
  }

  readonly #effect = async (job: Job<string>): Promise<unknown> => {
    if (!this.#isUpgraded && job.data.endsWith("!")) job.fail("status 503");
    if (!this.#isUpgraded && job.data.endsWith("?")) job.retryAfter(HOUR_MS);
    return job.transaction((t) => count(t, job.data));
  };

  /** Runs the jobs of these queues until none is ready. */
  async drain(...names: string[]): Promise<void> {
    for (let [idle, round] = [0, 0]; idle < 2 * names.length; round += 1) {
      const queue = this.#app.queue<string>(names[round % names.length] ?? "");
      const options = queue.name === "strict" ? { ...WORK, strict: true } : WORK;
      const { ready } = await queue.counts();
      const { done, failed } = await queue.drain(
        ["parts", "undos"].includes(queue.name) ? this.#effect : saga,
        options,
      );
      idle = ready + done + failed === 0 ? idle + 1 : 0;
      if (round > 500) throw new Error(`the queues ${names} do not become idle`);
    }
  }
}

async function saga(job: Job<string>): Promise<unknown> {
  const part = (name: string, options = {}) => job.child(name, "parts", `${job.id} ${name}`, options);
  const step = (name: string, undo?: string) =>
    job.step(
      name,
      (t) => count(t, `${job.id} ${name}`),
      undo ? { undo: { queue: "undos", data: `${job.id} ${undo}` } } : {},
    );
  switch (job.data) {
    case "catch":
      return Promise.all(["a!", "b!", "c!"].map((name) => part(name))).catch(async (error) => {
        for (const name of ["mark", "tell"]) await job.call(name, () => null);
        throw error;
      });
    case "settled": {
      const ends = await Promise.allSettled(["a!", "b"].map((name) => part(name).then(() => step(`save ${name}`))));
      return ends.some(({ status }) => status === "rejected") && job.fail("a file has failed");
    }
    case "wallet":
      await part("card!").catch(() => part("wallet"));
      return job.sleep("cool off", HOUR_MS);
    case "sleeping":
      await step("before");
      await job.sleep("nap", HOUR_MS);
      return step("after");
    case "compensating":
      await step("reserve", "restock?");
      await step("book", "unbook");
      return job.fail("no seat is left");
  }
  await step("reserve", "restock");
  if (job.data === "undone") return Promise.all([part("pay"), job.waitFor("never")]);
  if (job.data === "waiting") return step(String(await job.waitFor("answer")));
  if (job.data === "orphans") return Promise.all([part("one?"), part("two?")]);
  await part("slow?");
  return step("ship");
}

/** A call is still running when this resolves. */
export async function leaveSagas(old: ReturningStore, isStrict: boolean): Promise<void> {
  for (const id of Object.keys(EFFECTS)) await old.queue("roots").send(id, { id });
  if (isStrict) await old.queue("strict").send("wallet", { id: "strict" });
  await new Shop(old, false).drain("roots", "parts", "undos", ...(isStrict ? ["strict"] : []));
  await old.queue("calls").send(null, { id: "calling" });
  const charge = ({ key }: { key: string }) => old.put("idempotency key", key).then(() => new Promise(() => {}));
  old.queue("calls").work((job) => job.call("charge", charge));
  await until("the call runs", async () => (await old.get("idempotency key")).value !== undefined);
}

/** The process must end right after this call, so that it cannot stop the children. */
export async function leaveOrphans(old: ReturningStore): Promise<void> {
  await old.transaction((t) => t.cancel("roots", "orphans"));
}

export async function expectSagas(t: Test, app: ReturningStore, isStrict: boolean): Promise<void> {
  const [roots, shop] = [app.queue("roots"), new Shop(app, true)];
  t.match(await roots.get("compensating"), { state: "failed", compensation: "running" });
  t.match(await roots.get("waiting"), { state: "waiting", waitingFor: [{ kind: "wait", name: "answer" }] });
  await roots.notify("waiting", "answer", "approved");
  // "save b" has followed the failure of "a!", so only an operator knows that it was no fallback.
  const changes = [roots.retry("settled", { reopen: ["a!"] }), roots.retry("catch"), roots.cancel("undone")];
  t.same(await Promise.all(changes), [true, true, true]);
  // The children come first, because those of a cancelled parent must not start.
  await shop.drain("parts", "roots", "undos", "strict");

  const effects: string[] = [];
  for await (const { key, value } of app.scanAll({ prefix: "effect " })) effects.push(`${key} ${value}`);
  const wanted = Object.entries({ ...EFFECTS, ...(isStrict && { strict: ["wallet"] }) });
  t.same(effects.sort(), wanted.flatMap(([id, names]) => names.map((name) => `effect ${id} ${name} 1`)).sort());
  for (const id of ["catch", "settled", "wallet", "sleeping", "waiting", "parent"])
    t.match(await roots.get(id), { id, state: "done" });
  t.match(await roots.get("compensating"), { state: "failed", compensation: "done" });
  t.match(await roots.get("undone"), { state: "cancelled", compensation: "done" });
  for (const queue of ["roots", "parts", "undos", "strict"])
    t.match(await app.queue(queue).counts(), { waiting: 0, running: 0 }, queue);

  const calls = app.queue("calls");
  await using _ = calls.work((job) => job.call("charge", ({ key }) => key), { backoffMs: 0 });
  t.equal(await calls.result("calling"), (await app.get("idempotency key")).value, "a call keeps its idempotency key");
}
