/** `log` tells what a node has recorded of each transaction, also while the node is down. */

import { rmSync } from "node:fs";
import { join } from "node:path";
import { poll, until } from "../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../runtime/client.js";
import { open, settled } from "../../fixture.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";
import { PIPE, promptOn } from "./terminal.js";

/** Any single call may omit a part, because traces arrive late and the statement waits only briefly for the changes. */
function logWith(cluster: ReturningCluster, line: string, expected: RegExp): Promise<string> {
  return poll(
    () => promptOn(cluster)(line),
    (log) => expected.test(log),
  );
}

function held(cluster: ReturningCluster): Promise<unknown> {
  return until("a node is down", async () => (await cluster.status()).nodes.some(({ state }) => state === "held"));
}

t.test("a traced transaction has its records in order, with its operations", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 2, trace: true });
  const run = promptOn(cluster);
  await run("tx --id one --deadline 60000 put a 1, add n 2");
  await settled(cluster);
  await run("start two 3pc --deadline 60000 del a");
  await settled(cluster);
  const first = /^one +\(commit\) end +put a = 1, add 2 to n$/m;
  t.match(await logWith(cluster, "log c1", first), first);
  const both =
    /^one +\(prepare\) commit +put a = 1, add 2 to n\ntwo +\(prepare\) \(pre-commit\) commit +delete a\nA record in par/m;
  t.match(await logWith(cluster, "log n1", both), both);
});

t.test("a requested no vote is told as in a trace", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 2, chaos: true, aborts: "return" });
  await promptOn(cluster)("crash n2 at vote-no; start no 3pc --deadline 60000 put a 1");
  t.match(await logWith(cluster, "log n2", /^no .*abort/m), /^no .*abort +n2 voted no$/m);
});

t.test("without traces, and with nodes that are down", async (t) => {
  const data = temporaryFolder(t);
  await using cluster = await open({ data, replicas: 2, chaos: true, aborts: "return" });
  const run = promptOn(cluster);
  await cluster.put("k".repeat(1000), "v".repeat(1000));
  await settled(cluster);
  t.match(await run("log c1"), /^the log is empty\nc1 has no record of 1 recent commit, .* See: log n1$/);
  await run('tx --id first --deadline 60000 put ["order",1] tea');
  await settled(cluster);
  await run('tx --id second --deadline 60000 del ["order",1]');
  await until("c1 has finished", async () => /^second +end/m.test(await run("log c1")));
  await cluster.crash("c1", { at: "after-decision", restart: false });
  const third = cluster.put("stock", 8, { id: "third" });
  await held(cluster);
  t.match((await logWith(cluster, "log c1", /put \["order.*delete/s)).split("\n"), [
    /^TRANSACTION +RECORDS +OPERATIONS$/,
    /^first +end +put \["order",1\] = "tea"$/,
    /^second +end +delete \["order",1\]$/,
    /^third +commit +put stock = 8$/,
    /^ +UNFINISHED: a restart would send COMMIT to n1 and n2$/,
    "c1 is down or does not respond. This is the log on its disk.",
    /^c1 has no record of 1 recent commit/,
  ]);
  t.match(await logWith(cluster, "log n1", /put k/), /commit +put k{60}… = "v{23}…$/m, "long texts are cut");
  const before = await cluster.log("n1");
  t.match(before.at(-1), { kind: "prepared", txn: "third", writes: [{ key: "stock", value: "8" }] });
  await cluster.crash("n1", { restart: false });
  await until("n1 is down", async () => (await cluster.status()).nodes[1]?.state === "held");
  t.same(await cluster.log("n1"), before, "the storage has what the node had answered");
  t.same(JSON.parse(await promptOn(cluster, PIPE)("log n1 1")), JSON.parse(JSON.stringify(before.at(-1))));
  t.match(
    await run("log n1 1"),
    /^third +prepare +put stock = 8\n +UNFINISHED: a restart would keep the locks and ask c1$/m,
  );
  const narrow = await promptOn(cluster, { ...PIPE, terminal: true, columns: 60 })("log n1 1");
  t.same(
    narrow.split("\n").filter((line) => line.length > 60),
    [],
    "long notes are wrapped",
  );
  await cluster.restart("n1");
  await cluster.restart("c1");
  t.match(await third, { outcome: "committed" });
  await cluster.crash("n2", { restart: false });
  await held(cluster);
  rmSync(join(data, "nodes", "n2"), { recursive: true });
  await t.rejects(cluster.log("n2"), { code: "no-store" }, "a lost log is no empty log");
});
