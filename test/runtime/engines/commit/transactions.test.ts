/** Transactions over a cluster and stores of the program, embedded and over a connection. */

import { setTimeout as sleep } from "node:timers/promises";
import { diagramOf } from "../../../../cli/diagram/diagram.js";
import { textOf } from "../../../../cli/diagram/text.js";
import { until } from "../../../../cli/terminal/polling.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import { AyesError, type Cluster } from "../../../../runtime/client.js";
import { addToken } from "../../../../runtime/server/access/token-desk.js";
import { connect, open, serve } from "../../../fixture.js";
import { withGrowingDeadline } from "../../../limits.js";
import { sample } from "../../../sample.js";
import { type Test, t } from "../../../tap.js";
import { Deadlock, PlainStore } from "../../participants/memory-participant.js";

type Shop = Cluster<{ orders: PlainStore; stock: PlainStore }>;
type Scene = { shop: Shop; orders: PlainStore; stock: PlainStore };

/** Long enough for all else that a function does, also on a busy machine. */
const HANGING_MS = 1500;

function stall(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

async function embedded(t: Test): Promise<Scene> {
  const stores = { orders: new PlainStore(), stock: new PlainStore() };
  const shop = await open({ temporary: true, replicas: 1, aborts: "throw", stores });
  t.teardown(() => shop.close());
  return { shop, ...stores };
}

async function connected(t: Test): Promise<Scene> {
  const stores = { orders: new PlainStore(), stock: new PlainStore() };
  const cluster = await open({ temporary: true, replicas: 1 });
  const serving = await serve(cluster);
  const shop = await connect(serving.url, { aborts: "throw", stores });
  t.teardown(async () => {
    await shop.close();
    await serving.close();
    await cluster.close();
  });
  return { shop, ...stores };
}

for (const [how, begin] of sample(Object.entries({ embedded, connected }))) {
  t.test(`${how}: all commit, or none`, async (t) => {
    const { shop, orders, stock } = await begin(t);
    const value = await shop.transaction(async (tx) => {
      (await tx.join("orders")).set("7", "tea");
      (await tx.join("stock")).set("tea", 9);
      t.equal(orders.committed.size, 0);
      tx.put("sold", "tea");
      return "done";
    });
    t.equal(value, "done");
    t.same(
      [...orders.committed, ...stock.committed],
      [
        ["7", "tea"],
        ["tea", 9],
      ],
    );
    t.equal((await shop.get("sold")).value, "tea");
    t.equal(orders.promises.size + stock.promises.size, 0);
    t.same(await shop.doubt.list(), [], "what has just committed is not in doubt");

    const failure = shop.transaction(async (tx) => {
      (await tx.join("orders")).set("8", "milk");
      tx.put("sold", "milk");
      throw new Error("changed my mind");
    });
    await t.rejects(failure, { message: "changed my mind" });
    const refusal = shop.transaction(async (tx) => {
      (await tx.join("orders")).set("8", "milk");
      tx.check({ key: "sold", is: "absent" });
    });
    await t.rejects(refusal, { code: "check-failed" });
    t.equal(orders.committed.size, 1);
    t.equal(orders.promises.size, 0);
    t.equal((await shop.get("sold")).value, "tea");
    t.same(await shop.doubt.list(), []);
  });

  t.test(`${how}: a store alone, and one that is only read`, async (t) => {
    const { shop, orders, stock } = await begin(t);
    await shop.transaction(async (tx) => void (await tx.join("orders")).set("7", "tea"));
    t.equal(orders.committed.get("7"), "tea");
    const seen = await shop.transaction(async (tx) => {
      t.equal(await tx.join("orders"), await tx.join("orders"), "one branch in an attempt");
      return (await tx.join("stock")).size;
    });
    t.equal(seen, 0);
    t.equal(stock.begun, 1);
    t.same(stock.ends, [], "it has cost no promise");
  });
}

t.test("a function runs again after a conflict in a store, with a fresh branch", async (t) => {
  const { shop, orders } = await embedded(t);
  let runs = 0;
  await shop.transaction(async (tx) => {
    const mine = await tx.join("orders");
    t.equal(mine.size, 0);
    mine.set("run", ++runs);
    if (runs < 3) throw new Deadlock();
  });
  t.equal(orders.committed.get("run"), 3);
  t.same(orders.ends, ["aborted", "aborted", "committed"]);
});

t.test("a store says no, or does not answer: nothing is written", async (t) => {
  const { shop, orders, stock } = await embedded(t);
  const sell = (deadlineMs = 60_000) =>
    shop.transaction(
      async (tx) => {
        (await tx.join("orders")).set("7", "tea");
        (await tx.join("stock")).set("tea", 9);
        tx.put("sold", "tea");
      },
      { deadlineMs },
    );
  stock.trouble.set("promise", async () => {
    throw new Error("duplicate key");
  });
  await t.rejects(sell(), { code: "store-refused", message: /"stock": duplicate key/ });
  t.equal(orders.promises.size, 0, "the other one is told at once");
  stock.trouble.set("promise", () => new Promise(() => undefined));
  await t.rejects(sell(HANGING_MS), {
    code: "store-away",
    message: /"stock" did not prepare the transaction within \d+ ms/,
  });
  stock.trouble.clear();
  stock.trouble.set("begin", () => new Promise(() => undefined));
  await t.rejects(sell(HANGING_MS), { code: "store-away", message: /"stock" did not respond within \d+ ms/ });
  stock.trouble.set("begin", async () => {
    throw new Error("connection refused");
  });
  await t.rejects(sell(HANGING_MS), { code: "store-away", message: /stock.*connection refused/ });
  t.equal((await shop.get("sold")).value, undefined);
  t.equal(orders.committed.size + stock.committed.size + orders.promises.size, 0);
  stock.trouble.clear();
  await sell();
  t.equal(stock.committed.size, 1);
});

t.test("a participant that hangs is named, also if the process stalls across the deadline", async (t) => {
  const { shop, stock } = await embedded(t);
  stock.trouble.set("begin", () => {
    setImmediate(() => stall(HANGING_MS));
    return new Promise(() => undefined);
  });
  const joining = shop.transaction(async (tx) => void (await tx.join("stock")), { deadlineMs: HANGING_MS });
  await t.rejects(joining, { code: "store-away", message: /"stock" did not respond/ });
});

t.test("a backoff that a stall extends beyond the deadline keeps the reason of the last attempt", async (t) => {
  const { shop, stock } = await embedded(t);
  stock.trouble.set("begin", async () => {
    stock.trouble.set("begin", () => new Promise(() => undefined));
    setImmediate(() => stall(HANGING_MS));
    throw new Error("connection refused");
  });
  const joining = shop.transaction(async (tx) => void (await tx.join("stock")), { deadlineMs: HANGING_MS });
  await t.rejects(joining, { code: "store-away", message: /connection refused/ });
});

t.test("a function that returns after a stall across its deadline does not commit", async (t) => {
  const { shop } = await embedded(t);
  const late = shop.transaction(
    async (tx) => {
      tx.put("sold", "tea");
      setImmediate(() => stall(HANGING_MS + 300));
      await sleep(HANGING_MS + 200);
    },
    { deadlineMs: HANGING_MS },
  );
  await t.rejects(late, { code: "abandoned", message: /did not finish within/ });
  t.equal((await shop.get("sold")).value, undefined);
});

t.test("a program that was busy until its deadline was over is named, not its store", async (t) => {
  const { shop, orders } = await embedded(t);
  const busy = shop.transaction(
    async (tx) => {
      (await tx.join("orders")).set("7", "tea");
      const end = performance.now() + HANGING_MS;
      while (performance.now() < end);
    },
    { deadlineMs: HANGING_MS },
  );
  await t.rejects(busy, { code: "abandoned", message: /this process was busy or paused/ });
  t.same([orders.ends, orders.promises.size], [["aborted"], 0]);
});

t.test("a store that goes away after its promise gets its outcome when it is back", async (t) => {
  const { shop, orders } = await embedded(t);
  orders.trouble.set("end", async () => {
    throw new Error("connection lost");
  });
  await shop.transaction(async (tx) => {
    (await tx.join("orders")).set("7", "tea");
    tx.put("sold", "tea");
  });
  t.equal(orders.committed.size, 0);
  const [doubt] = await shop.doubt.list();
  t.match(doubt, { state: "ending", waitingFor: ["store orders"], stores: [{ store: "orders" }] });
  t.match(await shop.metrics(), /ayes_store_promised\{store="orders"\} 1/);
  orders.trouble.clear();
  await until("recovery has ended it", () => orders.committed.size === 1);
  t.same(await shop.doubt.list(), []);
  t.match(await shop.metrics(), /ayes_store_ended_by_recovery_total\{store="orders",outcome="committed"\} 1/);
});

t.test("a promise that comes after its transaction was given up is ended before the cluster closes", async (t) => {
  const { shop, orders, stock } = await embedded(t);
  let answer = () => {};
  const promising = new Promise<void>((resolve) => {
    answer = resolve;
  });
  stock.trouble.set("promise", () => promising);
  const sale = shop.transaction(
    async (tx) => {
      for (const name of ["orders", "stock"] as const) (await tx.join(name)).set("7", "tea");
    },
    { deadlineMs: HANGING_MS, maxAttempts: 1 },
  );
  await t.rejects(sale, { code: "store-away" });
  const closing = shop.close();
  answer();
  await promising;
  t.equal(stock.promises.size, 1, "it is prepared");
  await closing;
  t.same([stock.promises.size, orders.promises.size, orders.committed.size], [0, 0, 0]);
});

t.test("what a dead program has promised is ended when the folder is opened again", async (t) => {
  const data = t.testdir();
  const orders = new PlainStore();
  const first = await open({ data, replicas: 1, stores: { orders } });
  const scope = (await first.status()).cluster;
  orders.trouble.set("end", async () => {
    throw new Error("connection lost");
  });
  await first.transaction(async (tx) => void (await tx.join("orders")).set("decided", true));
  const [decided] = [...orders.promises.keys()];
  await first.close();
  orders.trouble.clear();
  const undecided = "01JZZZZZZZZZZZZZZZZZZZZZZZ";
  const other = { txn: "01JYYYYYYYYYYYYYYYYYYYYYYY", scope: "another-cluster", store: "orders", since: 0 };
  orders.promises.set(undecided, { ...other, txn: undecided, scope, writes: new Map([["undecided", true]]) });
  orders.promises.set(other.txn, { ...other, writes: new Map([["theirs", true]]) });
  t.ok(decided);
  const second = await open({ data, replicas: 1, stores: { orders } });
  t.teardown(() => second.close());
  t.same([...orders.committed.keys()], ["decided"]);
  t.same([...orders.promises.keys()], [other.txn], "what is promised to others is left alone");
  const [doubt] = await second.doubt.list();
  t.match(doubt, {
    txn: other.txn,
    logs: [{ proves: /has prepared the transaction for another cluster or group \(another-cluster\)/ }],
  });
  t.match(await second.metrics(), /ayes_store_promised\{store="orders"\} 1/);
  t.equal(await second.decisions.verdict(undecided), "aborted");
  const why = { reason: "their folder is lost", by: "ann" };
  await t.rejects(second.doubt.resolve(other.txn, "commit", {} as typeof why), { code: "invalid", message: /reason/ });
  t.match(await second.doubt.resolve(other.txn, "commit", why), {
    state: "forced",
    forced: [{ node: "store orders", outcome: "committed", ...why }],
  });
  t.equal(orders.committed.get("theirs"), true);
  t.same(await second.doubt.list(), []);
  await t.rejects(second.doubt.resolve(other.txn, "abort", why), { code: "not-found" });
});

t.test("what cannot work is refused with what to do", async (t) => {
  const { shop } = await embedded(t);
  const unknown = shop.transaction((tx) => tx.join("nothing" as "stock"));
  await t.rejects(unknown, { code: "not-found", message: /orders, stock/ });
  const strange = shop.transaction((tx) => tx.join("orders", { isolation: "snapshot" as never }));
  await t.rejects(strange, { code: "invalid", message: /serializable/ });
  const bare = await open({ temporary: true, replicas: 1 });
  t.teardown(() => bare.close());
  await t.rejects(
    bare.transaction((tx) => tx.join("orders" as never)),
    { code: "invalid", message: /stores/ },
  );
  const unable = new PlainStore();
  unable.findings.push({ prevents: true, says: "it cannot prepare", next: "set max = 100" });
  const opening = open({ temporary: true, replicas: 1, stores: { unable } });
  await t.rejects(opening, { code: "invalid", message: /"unable": it cannot prepare\. Set max = 100/ });
  await t.rejects(open({ temporary: true, stores: { "a b": unable } }), AyesError);
  const locked = new PlainStore();
  const refusing = async () => {
    throw new Error("wrong password");
  };
  locked.trouble.set("check", refusing);
  const denied = open({ temporary: true, replicas: 1, stores: { locked } });
  await t.rejects(
    denied,
    { code: "invalid", message: /"locked" cannot be used: wrong password/ },
    "waiting would not help",
  );
});

t.test("a join that nobody awaits", async (t) => {
  const { shop, orders, stock } = await embedded(t);
  const careless = shop.transaction(async (tx) => {
    (await tx.join("orders")).set("7", "tea");
    stock.trouble.set("begin", () => new Promise((resolve) => setTimeout(resolve, 50)));
    void tx
      .join("stock")
      .then((mine) => mine.set("7", -1))
      .catch(() => undefined);
  });
  await t.rejects(careless, { code: "invalid", message: /t\.join\("stock"\).*Nothing was written\. Await/ });
  t.equal(orders.committed.size + orders.promises.size, 0);
});

t.test("a token for some keys cannot coordinate stores", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  t.teardown(() => cluster.close());
  const grant = { name: "orders", role: "client", prefixes: ["orders/"] } as const;
  const { secret: token } = await addToken((await cluster.status()).data, grant);
  const serving = await serve(cluster);
  t.teardown(() => serving.close());
  const joining = connect(serving.url, { token, stores: { orders: new PlainStore() } });
  await t.rejects(joining, { code: "forbidden" });
});

t.test("a function that overran changes nothing later", async (t) => {
  const { shop, orders } = await embedded(t);
  const { promise: isOver, resolve: goOn } = deferred();
  const { late } = await withGrowingDeadline(50, async (deadlineMs) => {
    let late: Promise<Map<string, unknown>> | undefined;
    const overrun = shop.transaction(
      async (tx) => {
        const mine = await tx.join("orders");
        late = isOver.then(() => mine.set("late", 1));
        await late;
      },
      { deadlineMs },
    );
    await t.rejects(overrun, { code: "abandoned" });
    return late && { late };
  });
  goOn();
  t.equal((await late).get("late"), 1, "the function has gone on to its write");
  await until("every branch has ended", () => orders.ends.length === orders.begun);
  await shop.transaction(async (tx) => void (await tx.join("orders")));
  t.equal(orders.committed.size + orders.promises.size, 0);
});

t.test("a trace has a lane for each store", async (t) => {
  const orders = new PlainStore();
  const shop = await open({ temporary: true, replicas: 1, trace: true, stores: { orders } });
  t.teardown(() => shop.close());
  const { txn = "" } = await shop.transaction(async (tx) => {
    (await tx.join("orders")).set("7", "tea");
    tx.put("sold", "tea");
  });
  const latest = async () => (await shop.tracing.traces())[0];
  await until("all steps are known", async () => (await latest())?.outcome === "committed");
  t.match(await latest(), { txn, protocol: "2pc", keys: ["sold"] });
  t.match(textOf(diagramOf(await shop.tracing.trace(txn)), 120), /store orders[\s\S]*YES[\s\S]*transaction[\s\S]*ACK/);
});
