/** Commits that did not happen: thrown if a program asks for that, and otherwise told when it does not look. */

import { deepStrictEqual } from "node:assert";
import { setImmediate } from "node:timers/promises";
import { inspect } from "node:util";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { until } from "../../../cli/terminal/polling.js";
import { AyesError, type Cluster, type Result, type ReturningCluster } from "../../../runtime/client.js";
import { connect, givenUpWhen, isHeld, open, serve } from "../../fixture.js";
import { type Test, t } from "../../tap.js";

setFlagsFromString("--expose-gc");
const collect = runInNewContext("gc") as () => void;

const told: NodeJS.ErrnoException[] = [];
// Node would print what is expected here.
process.removeAllListeners("warning").on("warning", (warning) => told.push(warning));

async function thrown(work: Promise<unknown>): Promise<AyesError> {
  const error = await work.then(
    () => undefined,
    (error: unknown) => error,
  );
  if (error instanceof AyesError) return error;
  throw new Error(`it was to reject with an AyesError, not with ${inspect(error)}`);
}

/** What holds for a cluster that was opened with `throw`, and for a connection. */
async function throws(
  t: Test,
  client: Cluster,
  nodes: Pick<ReturningCluster, "crash" | "restart" | "status">,
): Promise<void> {
  const { txn, position }: { txn: string; position?: string } = await client.put("a", 1);
  t.match([txn, position], [String, String]);
  t.same(Object.keys(await client.transact([{ op: "add", key: "a", delta: 1 }])), ["txn", "position"]);
  const doubled: number = await client.transaction(async (t) => Number((await t.get("a")).value) * 2);
  t.equal(doubled, 4, "what the function returns");
  t.match(await client.files.write("f", "text"), { txn: String });
  t.match(await client.outcome(txn), { outcome: "committed" }, "a question is answered as always");

  await client.constrain("stock", { min: 0 });
  const refused = await thrown(client.transact([{ op: "add", key: "stock", delta: -2 }]));
  t.match(refused, { kind: "rule", code: "constraint", definite: true, outcome: "aborted", txn: String });
  t.match(refused.message, /min 0.*\. Nothing was written\./);
  const changed = await thrown(client.transact([], { checks: [{ key: "a", is: "absent" }] }));
  t.match(changed, { kind: "conflict", code: "check-failed", definite: true });
  t.match(await thrown(client.put("", 1)), { kind: "request", code: "invalid", definite: true, txn: undefined });
  const own = new Error("mine");
  await t.rejects(
    client.transaction(() => {
      throw own;
    }),
    own,
  );

  await nodes.crash("n2", { restart: false });
  const calls = [
    client.put("a", 2),
    client.files.write("f", "new"),
    client.constrain("b", { min: 0 }, { deadlineMs: 50 }),
    // These calls run together, so two of them on one key could conflict with each other.
    client.transaction((t) => t.put("c", 2), { deadlineMs: 50 }),
  ];
  for (const call of calls) t.match(await thrown(call), { kind: "unavailable", definite: true });
  await nodes.restart("n2");
  await nodes.crash("c1", { at: "after-decision", restart: false });
  const put = (options: object) => thrown(client.put("a", 3, { id: "lost", ...options }));
  const unknown = await givenUpWhen(() => isHeld(nodes, "c1"), put);
  t.match(unknown, {
    kind: "unknown",
    definite: false,
    outcome: "unknown",
    txn: "lost",
    message: /The outcome of transaction lost is unknown/,
  });
  await nodes.restart("c1");
}

t.test(
  "with `throw`, what commits is the plain value, and what does not is an error that says what to do",
  async (t) => {
    const options = { temporary: true, replicas: 2, chaos: true };
    const embedded = await open({ ...options, aborts: "throw" });
    await throws(t, embedded, embedded);
    await embedded.close();
    const cluster = await open(options);
    const serving = await serve(cluster, { port: 0, chaos: true });
    const link = await connect(serving.url, { aborts: "throw" });
    await throws(t, link, cluster);
    await link.close();
    await serving.close();
    await cluster.close();
    await t.rejects(open({ temporary: true, aborts: "throws" } as never), {
      code: "invalid",
      message: /aborts must be/,
    });
    t.same(told, []);
  },
);

/** A cluster in which nothing commits. */
async function stuck(t: Test): Promise<ReturningCluster> {
  const cluster = await open({ temporary: true, replicas: 2, chaos: true });
  t.teardown(() => cluster.close());
  await cluster.crash("n2", { restart: false });
  return cluster;
}

t.test("a result that was looked at in any way is as it always was, and nothing is told", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  await cluster.constrain("a", { min: 0 });
  const aborted = async () => (await cluster.put("a", -1)) as Extract<Result, { outcome: "aborted" }>;
  const { why } = await aborted();
  const same = (seen: object, { txn }: Result) => deepStrictEqual(seen, { outcome: "aborted", txn, why });
  for (const look of [
    (result: Result) => same(result, result),
    (result: Result) => same({ ...result }, result),
    (result: Result) => same(structuredClone(result), result),
    (result: Result) => same(JSON.parse(JSON.stringify(result)), result),
    (result: Result) => t.equal(inspect(result), inspect({ outcome: "aborted", txn: result.txn, why })),
    (result: Result) => t.notMatch(inspect(result, { customInspect: false }), /Getter/),
    (result: Result) => t.equal(result.outcome, "aborted"),
    (result: Result) => t.match("why" in result && result.why, why),
    (result: Result) => t.match(Object.freeze(result), { outcome: "aborted", why }),
  ]) {
    look(await aborted());
  }
  t.same(Object.keys(await aborted().then(({ ...copy }) => copy)), ["outcome", "txn", "why"]);
  collect();
  await setImmediate();
  await cluster.close();
  await setImmediate();
  t.same(told, []);
});

t.test("what fails after a commit is told, and changes neither the result nor what else is to be done", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  t.teardown(() => cluster.close());
  let isDone = false;
  const result = await cluster.transaction((t) => {
    t.put("a", 1);
    t.afterCommit(() => {
      throw new Error("no mail server");
    });
    t.afterCommit(() => {
      isDone = true;
    });
  });
  t.match([result.outcome, isDone], ["committed", true]);
  await setImmediate();
  t.match(told.splice(0), [{ code: "AYES_AFTER_COMMIT", message: /the transaction committed.*no mail server/ }]);
});

t.test("one that nobody looks at is told once, when it is collected or the cluster closed", async (t) => {
  const collected = await stuck(t);
  await collected.put(["orders", 7], 1);
  await until("it is told", async () => {
    collect();
    return told.length > 0;
  });
  const says = /^put \["orders",7\] was aborted: .*n2.*aborts: "throw"/;
  t.match(told, [{ name: "AyesWarning", code: "AYES_OVERLOOKED", message: says }]);
  await collected.put("again", 1);
  await collected.close();
  await setImmediate();
  t.equal(told.splice(0).length, 1);

  const closed = await stuck(t);
  const kept = await closed.transaction((t) => t.put("a", 1), { deadlineMs: 50 });
  const late = closed.put("late", 1);
  await closed.close();
  t.match(await late, { outcome: /aborted|unknown/ }, "who waits for the end may look afterwards");
  await setImmediate();
  t.match(told.splice(0), [{ message: /^transaction was aborted/ }]);
  t.equal(kept.outcome, "aborted");

  const dropped = await open({ temporary: true, replicas: 1, aborts: "throw" });
  dropped.put("a", undefined as never);
  await setImmediate();
  await dropped.close();
  await setImmediate();
  t.match(told.splice(0), [{ message: /^put "a" failed, and its promise was never awaited: .*value is undefined/ }]);
});
