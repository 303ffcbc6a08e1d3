/** Workers of the last release leave trees of sagas unfinished, or run them next to workers of this checkout. */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../../cli/terminal/polling.js";
import type * as ayes from "../../../../../runtime/client.js";
import { library as current, generous, type Library } from "../../../../fixture.js";
import { SKIP, startSqlServer } from "../../../../servers/sql-servers.js";
import { type Test, t } from "../../../../tap.js";
import { NO_HISTORY, OLDEST_SERVER, released } from "../../../released.js";
import { byOldRules } from "./old-rules.js";
import "../warnings.js";

type Job = ayes.Job<string>;
type Store = ayes.ReturningStore;

const FILES = ["a", "b", "c"];
const QUEUES = ["roots", "parts", "undos"] as const;
/** The shape `settled` throws no error of a step. If "save b" has followed its failure, only the operator knows that it was no fallback. */
const REOPEN = { reopen: ["a!"] };
const WORK = { maxAttempts: 1, leaseMs: 600_000 };

/** Each commit of a part or a compensation counts itself. The id of a root begins with the shape of its handler. */
class Shop {
  isDown = true;

  readonly roots = async (job: Job): Promise<unknown> => {
    const part = (name: string, options = {}) => job.child(name, "parts", `${job.id} ${name}`, options);
    const step = (name: string, options = {}) => job.step(name, (t) => count(t, `${job.id} ${name}`), options);
    if (job.id.startsWith("catch")) {
      return Promise.all(FILES.map((name) => part(`${name}!`))).catch(async (error) => {
        for (const name of ["mark", "tell"]) await job.call(name, () => null);
        throw error;
      });
    }
    if (job.id.startsWith("settled")) {
      const ends = await Promise.allSettled(["a!", "b"].map((name) => part(name).then(() => step(`save ${name}`))));
      return ends.some(({ status }) => status === "rejected") && job.fail("a file has failed");
    }
    if (job.id.startsWith("wallet")) {
      await part("card!", { group: job.id }).catch(() => part("wallet", { group: job.id }));
      return;
    }
    await step("reserve", { undo: { queue: "undos", data: `${job.id} restock` } });
    return Promise.all([part("pay"), job.waitFor("never")]);
  };

  readonly parts = async (job: Job): Promise<unknown> => {
    if (this.isDown && job.data.endsWith("!")) job.fail("status 503");
    return job.transaction((t) => count(t, job.data));
  };

  readonly undos = (job: Job): Promise<unknown> => job.transaction((t) => count(t, job.data));

  async drain(app: Store): Promise<void> {
    for (let [idle, round] = [0, 0]; idle < QUEUES.length; round += 1) {
      const queue = QUEUES[round % QUEUES.length] ?? "roots";
      const { ready } = await app.queue(queue).counts();
      const { done, failed } = await app.queue<string>(queue).drain(this[queue], { ...WORK, concurrency: 1 });
      idle = done + failed === 0 && (await app.queue(queue).counts()).ready === ready ? idle + 1 : 0;
    }
  }
}

const EFFECTS: Record<string, string[]> = {
  catch: ["a!", "b!", "c!"],
  settled: ["a!", "b", "save a!", "save b"],
  wallet: ["wallet"],
  undone: ["pay", "reserve", "restock"],
};

function count(t: ayes.StoreTransaction, effect: string): void {
  t.add(`effect ${effect}`, 1);
}

async function checkEffects(t: Test, app: Store, ids: readonly string[], common: string[] = []): Promise<void> {
  const effects: string[] = [];
  for await (const { key, value } of app.scanAll({ prefix: "effect " })) effects.push(`${key} ${value}`);
  const wanted = ids.flatMap((id) =>
    (EFFECTS[id.split("-")[0] ?? ""] ?? common).map((name) => `effect ${id} ${name} 1`),
  );
  t.same(effects.sort(), wanted.sort());
}

t.test("PostgreSQL", { skip: SKIP.PostgreSQL || NO_HISTORY }, async (t) => {
  const server = await startSqlServer(t, "PostgreSQL");
  const joinBoth = async (t: Test, commit?: string): Promise<[Store, Store]> => {
    const database = await server.database();
    const join = async (release: Library): Promise<Store> => {
      const app = (await generous(release.join)({ db: database.store({}, false, release) })) as Store;
      t.teardown(() => app.close());
      await app.put("joined", true);
      return app;
    };
    return [await join(await released(commit)), await join(current)];
  };

  await t.test("one retry ends the trees that the last release has left", async (t) => {
    const [[old, app], shop, ids] = [await joinBoth(t), new Shop(), Object.keys(EFFECTS)];
    for (const id of ids) await old.queue("roots").send("", { id });
    await shop.drain(old);
    await old.close();
    shop.isDown = false;
    const roots = app.queue("roots");
    t.same(
      [await roots.retry("settled", REOPEN), await roots.retryAll(), await roots.cancel("undone")],
      [true, 1, true],
    );
    await shop.drain(app);
    t.match(await roots.counts(), { done: 3, cancelled: 1, waiting: 0, failed: 0 });
    await checkEffects(t, app, ids);
  });

  await t.test("the sagas that 0.12.0 has suspended run to their end", async (t) => {
    const [old, app] = await joinBoth(t, OLDEST_SERVER);
    const order = (isUpgraded: boolean) => async (job: Job) => {
      const step = (name: string) => job.step(name, (t) => count(t, `${job.id} ${name}`));
      if (job.id !== "removed" || !isUpgraded) await step("audit");
      await job.call("card", () => isUpgraded || Promise.reject(new Error("declined"))).catch(() => step("wallet"));
      const read = job.id === "slow" && isUpgraded ? sleep(3500) : Promise.resolve();
      const approval = read.then(() => job.waitFor("approval"));
      const winner = await Promise.race([approval, job.sleep("timeout", 60_000).then(() => "refund")]);
      await job.sleep("delivery", 120_000);
      await job.waitFor("rating");
      await step(String(winner));
    };
    const [ids, roots] = [["removed", "slow"], app.queue<string>("roots")];
    for (const id of ids) await old.queue("roots").send("", { id });
    for (const id of ids) await old.queue("roots").notify(id, "approval", "ship");
    await old.queue<string>("roots").drain(order(false), { ...WORK, skipDelays: true });
    await old.close();
    for (const id of ids) await roots.notify(id, "rating");
    t.same(await roots.drain(order(true), WORK), { done: 2, failed: 0 });
    await checkEffects(t, app, ids, ["audit", "wallet", "ship"]);
  });

  await t.test("workers of both releases share trees", async (t) => {
    const [apps, shop] = [await joinBoth(t), new Shop()];
    const [old, app] = apps;
    const roots = app.queue("roots");
    const ids = ["catch", "settled", "undone"].flatMap((shape) => [0, 1, 2, 3].map((n) => `${shape}-${n}`));
    // The retries below rely on the old rules. The orders that the new worker begins are strict.
    const handlers = {
      ...shop,
      roots: (job: Job) => (job.id.startsWith("undone") ? shop.roots : byOldRules(shop.roots))(job),
    };
    for (const one of apps) for (const queue of QUEUES) one.work(queue, handlers[queue], { ...WORK, concurrency: 2 });
    for (const [n, id] of ids.entries()) await apps[n % 2]?.queue("roots").send("", { id });
    await until("the outage has failed the imports", async () => (await roots.counts()).failed === 8);
    shop.isDown = false;
    for (const [n, id] of ids.slice(0, 8).entries()) await apps[(n >> 1) % 2]?.queue("roots").retry(id);
    for (const [n, id] of ids.slice(8).entries()) {
      await until("the order is paid", async () => (await app.get(`effect ${id} pay`)).value !== undefined);
      await apps[(n >> 1) % 2]?.queue("roots").cancel(id);
    }
    const isIdle = async () =>
      (await Promise.all(QUEUES.map((queue) => app.queue(queue).counts()))).every(
        ({ waiting, running }) => waiting + running === 0,
      );
    await until("the workers are idle", isIdle);
    await old.close();
    for (const id of ids.slice(4, 8)) await roots.retry(id, REOPEN);
    // A released worker can have dead-lettered a root again, for a failure that it takes as handled.
    await until(
      "the imports are done",
      async () => (await roots.retryAll()) === 0 && (await roots.counts()).done === 8,
    );
    await until("the orders are undone", async () => (await app.queue("undos").counts()).done === 4);
    await checkEffects(t, app, ids);
  });
});
