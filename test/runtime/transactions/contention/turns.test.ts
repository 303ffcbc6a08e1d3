/** Functions that lose a key run again in turn, in one program and over connections, and none starves. */

import type { Place } from "../../../../runtime/api/cluster/turns.js";
import type { ReadResult, ReturningCluster, Transaction } from "../../../../runtime/client.js";
import { TurnService } from "../../../../runtime/cluster/key-queues/turn-service.js";
import { restricted } from "../../../../runtime/server/access/restricted.js";
import { TurnTaking } from "../../../../runtime/transactions/contention/turn-taking.js";
import { connect, open, serve } from "../../../fixture.js";
import { type Test, t } from "../../../tap.js";

/** Timers for which the process goes on. */
function keptAlive(): number {
  return process.getActiveResourcesInfo().filter((kind) => kind === "Timeout").length;
}

t.test("turns come in the order of arrival", async (t) => {
  const turns = new TurnService();
  const order: string[] = [];
  const first = await turns.take("a", 1000);
  const others = ["one", "two", "three"].map(async (name) => {
    const ticket = await turns.take("a", 60_000);
    order.push(name);
    await turns.end(ticket ?? "");
  });
  t.ok(await turns.take("b", 1000), "another key is free");
  const held = keptAlive();
  const late = turns.take("a", 1);
  t.equal(keptAlive() - held, 1, "a program that waits does not end");
  t.equal(await late, undefined, "nobody waits for longer than it wants to");
  t.same(order, []);
  await turns.end(first ?? "");
  await Promise.all(others);
  t.same(order, ["one", "two", "three"]);
  await t.rejects(turns.take("a", -1), { code: "invalid" });
  await t.rejects(turns.take("a", 10, { others: 7 as never }), { code: "invalid" });
  t.type(await turns.take("c", 1, null as never), "string");
  const last = turns.take("b", 60_000);
  turns.close();
  t.equal(typeof (await last), "undefined");
});

/** A turn lasts for a second, and on a busy machine that may pass between two lines. */
function stopTime(t: Test): void {
  t.intercept(performance, "now", { value: () => 5000 });
  t.intercept(globalThis, "setTimeout", { value: () => ({ unref: () => undefined }) });
}

/** Lines up, and notes here when the turn has come. */
async function lineUp(turns: TurnService, order: string[], [key = "", ...others]: string, place: Place = {}) {
  const ticket = await turns.take(key, 60_000, { others, ...place });
  order.push([key, ...others].join(""));
  return ticket ?? "";
}

t.test("who has waited longest goes first, and has its turn at all of its keys at once", async (t) => {
  stopTime(t);
  const turns = new TurnService();
  const order: string[] = [];
  const first = await lineUp(turns, order, "a");
  const young = lineUp(turns, order, "ab");
  const old = lineUp(turns, order, "bac", { waitedMs: 1000 });
  await lineUp(turns, order, "d");
  t.same(order, ["a", "d"], "b is free, but its turn would block others while it waits for a");
  await turns.end(first);
  await turns.end(await old);
  await young;
  t.same(order, ["a", "d", "bac", "ab"]);
  turns.close();
});

t.test("plain writes come between the turns of two functions, and not without end", async (t) => {
  stopTime(t);
  const turns = new TurnService();
  const order: string[] = [];
  const write = { operations: [{ key: "b" }], checks: [] };
  const first = await lineUp(turns, order, "a", { reads: true });
  t.equal(turns.disturbed(write), undefined);
  await turns.reserve(first, "b");
  t.equal(turns.disturbed(write), "b", "a function reads another key in its turn");
  t.equal(turns.disturbed({ ...write, checks: [1] }), undefined);
  const second = lineUp(turns, order, "ab", { reads: true });
  const written = lineUp(turns, order, "b", { reads: false });
  await turns.end(first);
  const late = lineUp(turns, order, "b", { reads: false });
  await turns.end(await written);
  await turns.end(await second);
  await late;
  t.same(order, ["a", "b", "ab", "b"]);
  turns.close();
});

t.test("a key counts as contended until a function has been alone there", async (t) => {
  stopTime(t);
  const turns = new TurnService();
  const read = [{ key: "a", is: "absent" }] as const;
  const put = [{ op: "put", key: "a", value: 1 }] as const;
  const isContended = async () => (await new TurnTaking(turns).enter(put, read, 60_000)) !== undefined;
  t.notOk(await isContended());
  const takers = Array.from({ length: 4 }, () => new TurnTaking(turns));
  const waiting = takers.map((taker) => taker.wait({ code: "conflict", key: "a" }, ["a"], 0, 60_000));
  for (const [index, taker] of takers.entries()) {
    await waiting[index];
    t.ok(await isContended(), "all that come would lose it to each other at once");
    taker.end();
  }
  await new Promise(setImmediate);
  t.ok(await isContended(), "the next burst would lose it at once");
  const alone = new TurnTaking(turns);
  await alone.wait({ code: "conflict", key: "a" }, ["a"], 0, 60_000);
  alone.end();
  await new Promise(setImmediate);
  t.notOk(await isContended(), "functions that come one after the other need not run twice");
  turns.close();
});

t.test("writes in line keep a key contended, but additions only while a function waits there", async (t) => {
  stopTime(t);
  const add = { op: "add", key: "a", delta: 1 } as const;
  const put = { op: "put", key: "a", value: 1 } as const;
  /** Whether the next write has to line up, once the first of two has had its turn behind a function. */
  const linesUp = async (write: typeof add | typeof put, hasSecondFunction: boolean) => {
    const turns = new TurnService();
    const taker = () => new TurnTaking(turns);
    const lose = (reader: TurnTaking) => reader.wait({ code: "conflict", key: "a" }, ["a"], 0, 60_000);
    const [reader, first] = [taker(), taker()];
    await lose(reader);
    const [entering] = [first, taker()].map((writer) => writer.enter([write], [], 60_000));
    if (hasSecondFunction) void lose(taker());
    reader.end();
    await entering;
    first.end();
    await new Promise(setImmediate);
    const next = taker().enter([write], [], 60_000);
    turns.close();
    return next !== undefined;
  };
  t.ok(await linesUp(put, false));
  t.ok(await linesUp(add, true));
  t.notOk(await linesUp(add, false), "a busy counter would take turns for ever");
});

t.test("a commit waits in line for a key that it only writes, and its function does not run again", async (t) => {
  stopTime(t);
  const turns = new TurnService();
  const read = [{ key: "a", is: "absent" }] as const;
  const put = [{ op: "put", key: "a", value: 1 }] as const;
  const [first, second] = [new TurnTaking(turns), new TurnTaking(turns)];
  await first.wait({ code: "conflict", key: "a" }, ["a"], 0, 1000);
  let hasEntered = false;
  const entering = Promise.resolve(second.enter(put, [], 60_000)).then((why) => {
    hasEntered = true;
    return why;
  });
  const why = await new TurnTaking(turns).enter(put, read, 60_000);
  t.match(why, { code: "conflict", key: "a" }, "what it has read will have changed");
  t.notOk(hasEntered);
  first.end();
  t.equal(await entering, undefined);
  turns.close();
});

t.test("a function whose turn does not come does not commit without it", async (t) => {
  const turns = new TurnService();
  t.teardown(() => turns.close());
  const [first, second] = [new TurnTaking(turns), new TurnTaking(turns)];
  await first.wait({ code: "conflict", key: "a" }, ["a"], 0, 60_000);
  await second.wait({ code: "conflict", key: "a" }, ["a"], 0, 1);
  t.same([first.isCrowdedOut, second.isCrowdedOut], [false, true]);
  const entering = second.enter([{ op: "put", key: "a", value: 1 }], [{ key: "a", is: "absent" }], 60_000);
  t.match(await entering, { code: "conflict", key: "a" });
});

t.test("a program that gets no turns counts all the same", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  t.teardown(() => cluster.close());
  const program = restricted(cluster, { grant: { role: "client", prefixes: ["count"] }, chaos: false });
  const add = () =>
    program.update<number>("count", (count = 0) => count + 1, { deadlineMs: 120_000, maxAttempts: 1000 });
  const results = await Promise.all(Array.from({ length: 10 }, add));
  t.same(new Set(results.map(({ outcome }) => outcome)), new Set(["committed"]));
  t.equal((await cluster.get("count")).value, 10);
});

t.test("functions get through beside a loop that writes their key without a pause", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  const serving = await serve(cluster);
  const programs = [cluster, await connect(serving.url)];
  t.teardown(async () => {
    await programs[1]?.close();
    await serving.close();
    await cluster.close();
  });
  let isOver = false;
  let writes = 0;
  const writing = (async () => {
    while (!isOver) if ((await cluster.put("hot", 0)).outcome === "committed") writes += 1;
  })();
  const outcomes: unknown[] = [];
  for (const program of programs) {
    for (let count = 0; count < 5; count += 1) {
      const slow = program.transaction(
        async (t) => {
          const { value = 0 } = await t.get<number>("hot");
          await new Promise((resolve) => setTimeout(resolve, 20));
          t.put("seen", value);
        },
        { maxAttempts: 20 },
      );
      outcomes.push((await slow).outcome, (await program.update<number>("hot", (hot = 0) => hot + 1)).outcome);
    }
  }
  isOver = true;
  await writing;
  t.same(new Set(outcomes), new Set(["committed"]));
  t.ok(writes > 1, `the other writer has committed ${writes} times meanwhile`);
});

t.test("many count on one key, in three programs", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  const serving = await serve(cluster);
  const programs = [cluster, await connect(serving.url), await connect(serving.url)];
  t.teardown(async () => {
    await serving.close();
    for (const program of programs.reverse()) await program.close();
  });
  const add = async (index: number) => {
    const program = programs[index % programs.length] ?? cluster;
    const { outcome } = await program.update<number>("count", (count = 0) => count + 1, { deadlineMs: 120_000 });
    return outcome;
  };
  const outcomes = await Promise.all(Array.from({ length: 60 }, (_, index) => add(index)));
  t.same(new Set(outcomes), new Set(["committed"]));
  t.equal((await cluster.get("count")).value, 60);
});

t.test("functions that change several hot keys run twice, and hardly one runs often", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  t.teardown(() => cluster.close());
  const add = async (index: number) => {
    const { attempts } = await cluster.transaction(
      async (t) => {
        for (const step of [0, 1, 3]) {
          const key = `hot-${(index + step) % 6}`;
          t.put(key, ((await t.get<number>(key)).value ?? 0) + 1);
        }
      },
      { deadlineMs: 120_000, maxAttempts: 1000 },
    );
    return attempts;
  };
  const attempts = await Promise.all(Array.from({ length: 60 }, (_, index) => add(index)));
  const { entries } = await cluster.scan({ prefix: "hot-" });
  t.same(
    entries.map(({ value }) => value),
    [30, 30, 30, 30, 30, 30],
  );
  t.ok(attempts.reduce((all, one) => all + one, 0) < 3 * attempts.length, `${attempts}`);
});

/**
 * Ends a turn at the key `count` with the value `left`, and begins a second turn. Returns a function that ends the second turn.
 * A turn lasts only a second, so a test must not wait for the disk before it uses the value.
 */
async function leaveCount(cluster: ReturningCluster, left: ReadResult): Promise<() => Promise<unknown>> {
  const turns = cluster.turns as TurnService;
  const [first, second] = [turns.take("count", 1000), turns.take("count", 60_000)];
  await turns.end((await first) ?? "", left);
  return async () => turns.end((await second) ?? "");
}

t.test("a function goes on from what the last one in line has left, and no replica is asked", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  t.teardown(() => cluster.close());
  await cluster.put("count", 7);
  await leaveCount(cluster, await cluster.get("count"));
  const snapshot = t.capture(cluster, "snapshot", cluster.snapshot);
  const seen: (number | undefined)[] = [];
  const { outcome } = await cluster.transaction(async (t) => {
    const { value = 0 } = await t.get<number>("count");
    seen.push(value);
    t.put("count", value + 1);
  });
  t.equal(outcome, "committed");
  t.same([seen, snapshot().length], [[7], 0]);
  t.equal((await cluster.get("count")).value, 8);
});

t.test("what the last one has left is never taken for true: others may have written since", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  t.teardown(() => cluster.close());
  const ends = {
    writes: async (t: Transaction, value: number) => t.put("other", value),
    reads: async () => undefined,
    throws: async (_: Transaction, value: number) => {
      if (value === 1) throw new Error("this was true once");
    },
    declines: async (t: Transaction, value: number) => {
      if (value === 1) t.abort("this was true once");
    },
    "reads more": async (t: Transaction) => void (await t.get("other")),
  };
  for (const [name, goOn] of Object.entries(ends)) {
    await cluster.put("count", 1);
    const outdated = await cluster.get("count");
    await cluster.put("count", 2);
    const end = await leaveCount(cluster, outdated);
    const seen: (number | undefined)[] = [];
    const result = await cluster.transaction(async (t) => {
      const { value = 0 } = await t.get<number>("count");
      seen.push(value);
      await goOn(t, value);
      return value;
    });
    t.match(result, { outcome: "committed", value: 2 }, name);
    t.same(seen, [1, 2], name);
    await end();
  }
});

t.test("a plain write with a deadline that cannot be is refused like all others", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  t.teardown(() => cluster.close());
  for (const deadlineMs of [-5, 0, -0.5]) {
    await t.rejects(cluster.put("late", 1, { deadlineMs }), { code: "invalid" }, `${deadlineMs}`);
  }
  t.equal((await cluster.get("late")).value, undefined);
});
