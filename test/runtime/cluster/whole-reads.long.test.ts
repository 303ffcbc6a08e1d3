/** Every way to read gives a result that was true at some moment of the call, says that it is cut off, or fails. */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../cli/terminal/polling.js";
import type { CollectionPage, CollectionQuery, OpenOptions, ReturningCluster } from "../../../runtime/client.js";
import { restricted } from "../../../runtime/server/access/restricted.js";
import { connect, GENEROUS, open, serve, settled } from "../../fixture.js";
import { type Test, t } from "../../tap.js";
import { calls, commands, exporting, listings, markerOf, routes, type Ways } from "./read-ways.js";

const FAILURES = /^(blocked|timeout|unavailable|overloaded|check-failed|exit [134])$/;

class Trial {
  readonly cluster: ReturningCluster;
  readonly #ways: [string, Ways[string]][];
  #begun = -1;
  #acknowledged = -1;
  fillers = 0;

  constructor(cluster: ReturningCluster, entrances: Record<string, Ways>) {
    this.cluster = cluster;
    this.#ways = Object.entries(entrances).flatMap(([entrance, ways]) =>
      Object.entries(ways).map(([name, way]): [string, Ways[string]] => [`${entrance} ${name}`, way]),
    );
  }

  async write(options: { protocol?: "2pc" } = {}): Promise<void> {
    const step = ++this.#begun;
    const ending = await this.cluster.transaction(async (t) => {
      for (const key of [markerOf(step), `k/n/${step}a`, `k/n/${step}b`]) t.put(key, 1);
      t.put("step", markerOf(step));
      t.del(markerOf(step - 1));
      await t.files.write(markerOf(step), "");
      if (step > 0) await t.files.delete(markerOf(step - 1));
    }, options);
    if (ending.outcome !== "committed") throw new Error(JSON.stringify(ending));
    this.#acknowledged = step;
  }

  /** Runs the ways whose names match, and resolves with the names of those that have failed. */
  async read(t: Test, deadlineMs: number = GENEROUS.deadlineMs, only = /./): Promise<string[]> {
    const given = { deadlineMs, acknowledged: this.#acknowledged, fillers: this.fillers };
    const failed: string[] = [];
    const wrong: string[] = [];
    const judge = async ([name, way]: [string, Ways[string]]): Promise<void> => {
      try {
        const { steps, isCut } = await way(given);
        const areCurrent = steps.every(
          (step) => Number.isInteger(step) && given.acknowledged <= step && step <= this.#begun,
        );
        if (!areCurrent || steps.length > 1 || (steps.length === 0 && !isCut)) wrong.push(`${name} shows [${steps}]`);
      } catch (error) {
        const { code, message } = error as { code: string; message: string };
        if (FAILURES.test(code)) failed.push(name);
        else wrong.push(`${name} fails with ${code}: ${message}`);
      }
    };
    await Promise.all(this.#ways.filter(([name]) => only.test(name)).map(judge));
    t.same(wrong, [], `after transaction ${given.acknowledged}`);
    return failed;
  }

  /** Some ways take no deadline, so they may fail on a slow machine. Each must succeed once. */
  async readAll(t: Test): Promise<void> {
    let left = await this.read(t);
    await until(`${left} succeed`, async () => {
      if (left.length > 0) left = await this.read(t, undefined, new RegExp(left.join("|").replace(/[()]/g, ".")));
      return left.length === 0;
    });
  }

  async readWhileWriting(t: Test): Promise<void> {
    let isOver = false;
    const writing = (async () => {
      for (let left = 500; left > 0 && !isOver; left -= 1) await this.write();
    })();
    for (let round = 0; round < 5; round += 1) await this.read(t, undefined, /count|keys\(prefix/);
    await this.read(t);
    await this.read(t, 1);
    isOver = true;
    await writing;
  }
}

async function start(t: Test, options: Pick<OpenOptions, "membership" | "hosts">): Promise<Trial> {
  const cluster = await open({ temporary: true, replicas: 2, chaos: true, ...options });
  const serving = await serve(cluster);
  const client = await connect(serving.url);
  t.teardown(async () => {
    for (const part of [client, serving, cluster]) await part.close();
  });
  const grant = { role: "reader", prefixes: ["k/a", "k/m", "k/n", "k/z"] } as const;
  const trial = new Trial(cluster, {
    open: calls(cluster),
    connect: calls(client),
    token: listings(restricted(cluster, { grant, chaos: false })),
    http: routes(serving.url),
    command: { ...commands(client, {}), ...exporting(client) },
    "--json": commands(client, { json: true }),
    "--quiet": commands(client, { quiet: true }),
  });
  await trial.write();
  return trial;
}

t.test("concurrent writes, a short deadline, and more results than a page", async (t) => {
  const trial = await start(t, {});
  await trial.readAll(t);
  await trial.readWhileWriting(t);
  // The first values fill the 4 MiB of a page, and the others its 100 entries.
  for (; trial.fillers < 5; trial.fillers += 1) await trial.cluster.put(`k/m/${trial.fillers}`, "x".repeat(900_000));
  await trial.cluster.transaction(async (t) => {
    for (let index = 0; index < 100; index += 1) {
      t.put(`k/m/small-${index}`, 1);
      await t.files.write(`k/m/${index}`, "");
    }
  });
  trial.fillers += 100;
  for (const _end of ["one", "other"]) {
    await trial.write();
    await trial.readAll(t);
  }
  await trial.readWhileWriting(t);
});

t.test("a replica that has not learned of a commit, or hangs", async (t) => {
  const trial = await start(t, { hosts: "processes" });
  const { cluster } = trial;
  for (const informed of ["c1", "n2"]) await cluster.delay(informed, "n1", 2000);
  await trial.write({ protocol: "2pc" });
  await Promise.all([trial.read(t, 50), trial.read(t)]);
  await settled(cluster);
  await cluster.pause("n1");
  await Promise.all([trial.read(t, 50), trial.read(t)]);
});

t.test("a replica that is down, misses a commit, and catches up", async (t) => {
  const trial = await start(t, { membership: "up-set" });
  await settled(trial.cluster);
  await trial.cluster.crash("n1", { restart: false });
  await trial.write();
  await trial.readAll(t);
  await trial.cluster.delay("n2", "n1", 300);
  let isBack = false;
  const back = trial.cluster
    .restart("n1")
    .then(() => settled(trial.cluster))
    .finally(() => (isBack = true));
  for (let round = 0; round < 30 && !isBack; round += 1) {
    await trial.read(t, undefined, round % 10 === 5 ? /./ : /^(?!.*export)/);
    await sleep(100);
  }
  await back;
  await trial.readAll(t);
});

t.test("a token's listing finds a key that moves into a prefix which the listing has passed", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  t.teardown(() => cluster.close());
  const token = restricted(cluster, { grant: { role: "reader", prefixes: ["a/", "m/", "z/"] }, chaos: false });
  const snapshot = cluster.snapshot.bind(cluster);
  const moveTo = (place: string) =>
    cluster.transaction(async (t) => {
      await t.clear({ all: true });
      for (const { path } of (await t.files.list()).files) await t.files.delete(path);
      t.put(place, 1);
      await t.files.write(place, "");
    });
  const ways = [
    ["z/1", "a/1", async () => (await token.scan()).entries.map(({ key }) => key)],
    ["a/1", "z/1", async () => (await token.scan({ reverse: true })).entries.map(({ key }) => key)],
    ["z/1", "m/1", async () => (await token.keys({})).keys],
    ["z/1", "a/1", async () => (await token.files.list()).files.map(({ path }) => path)],
  ] as const;
  for (const [from, to, list] of ways) {
    await moveTo(from);
    let snapshots = 0;
    // The key moves after the listing has found two prefixes empty.
    cluster.snapshot = async (...asked) => {
      const result = await snapshot(...asked);
      if (++snapshots === 2) await moveTo(to);
      return result;
    };
    t.same(await list(), [to], `from ${from} to ${to}`);
  }
});

t.test("a collection's page finds an entry that moves past the keys of a nested collection", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  t.teardown(() => cluster.close());
  const putLines = (order: number, count: number) =>
    cluster.transact(
      Array.from({ length: count }, (_, line) => ({ op: "put", key: ["orders", order, line], value: 1 })),
    );
  // Unlike the cluster's own collections, this one reads through the public `snapshot`.
  const orders = restricted(cluster, { grant: { role: "client" }, chaos: false }).collection(["orders"]);
  await putLines(5, 350);
  await orders.put(9, "moves");
  const snapshot = cluster.snapshot.bind(cluster);
  cluster.snapshot = async (...asked) => {
    cluster.snapshot = snapshot;
    const result = await snapshot(...asked);
    await cluster.transact([
      { op: "del", key: ["orders", 9] },
      { op: "put", key: ["orders", 1], value: "moves" },
    ]);
    return result;
  };
  t.match(await orders.scan(), { entries: [{ id: 1 }] });

  for (const id of [6, 7, 8, 20]) await orders.put(id, "stays");
  for (const order of [10, 11]) await putLines(order, 6000);
  const pages = [];
  for (let query: CollectionQuery | undefined = { limit: 2 }; query;) {
    const page: CollectionPage<unknown> = await orders.scan(query);
    pages.push(page.entries.map(({ id }) => id));
    query = page.next;
  }
  t.same(pages, [[1, 6], [7, 8], [20]], "a wider scan fills the page, and goes on after the largest page");
});
