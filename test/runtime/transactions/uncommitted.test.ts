/** Commits that did not happen: by default, they are errors that say what to do. */

import { setImmediate } from "node:timers/promises";
import { inspect } from "node:util";
import * as product from "../../../runtime/client.js";
import { AyesError, type Cluster, type ReturningCluster } from "../../../runtime/client.js";
import { generous, givenUpWhen, isHeld, open, serve } from "../../fixture.js";
import { type Test, t } from "../../tap.js";

const openPlain = generous(product.open);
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
  t.same(Object.keys(await client.transact([{ op: "add", key: "a", delta: 1 }])), ["outcome", "txn", "position"]);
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
  for (const error of await Promise.all(calls.map(thrown))) t.match(error, { kind: "unavailable", definite: true });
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

t.test("by default, what commits is the plain value, and what does not is an error that says what to do", async (t) => {
  const options = { temporary: true, replicas: 2, chaos: true };
  const embedded = await openPlain(options);
  await throws(t, embedded, embedded);
  await embedded.close();
  const cluster = await open(options);
  const serving = await serve(cluster, { port: 0, chaos: true });
  const link = await generous(product.connect)(serving.url);
  await throws(t, link, cluster);
  await link.close();
  await serving.close();
  await cluster.close();
  await t.rejects(open({ temporary: true, aborts: "throws" } as never), {
    code: "invalid",
    message: /aborts must be/,
  });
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
