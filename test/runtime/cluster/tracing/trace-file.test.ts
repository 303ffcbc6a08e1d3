/** What was traced before a restart: read again, cut lines and full files included. */

import { appendFileSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Life, Step } from "../../../../runtime/api/cluster/tracing.js";
import { TraceBook } from "../../../../runtime/cluster/tracing/trace-book.js";
import { livesIn } from "../../../../runtime/cluster/tracing/trace-file.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

const asked = (txn: string, value: string): Step["inputs"][number] => {
  const body = { kind: "begin", protocol: "2pc", txn, operations: [{ op: "put", key: txn, value }], checks: [] };
  return { kind: "message", source: "client", body } as unknown as Step["inputs"][number];
};
const stepOf = (txn: string, turn: number, epoch = 1, value = "v"): Step => {
  const line = { node: "c1", epoch, turn, at: epoch * 1000 + turn, records: [], keys: [], messages: [], flushed: true };
  return { ...line, inputs: [asked(txn, value)] };
};
const open = (folder: string) => new TraceBook({ folder, nodes: () => ["c1", "n1"], records: async () => [] });

t.test("a later run goes on where the one before was killed", async (t) => {
  const folder = temporaryFolder(t);
  const first = open(folder);
  first.live({ node: "c1", epoch: 1, at: 1000, state: "up" });
  first.keep("t1", stepOf("t1", 1));
  first.keep("t2", stepOf("t2", 2));
  first.close();
  appendFileSync(join(folder, "traces"), '\n{"txn":"t3","st');
  const second = open(folder);
  t.teardown(() => second.close());
  second.live({ node: "c1", epoch: 2, at: 2000, state: "starting" });
  second.keep("t1", stepOf("t1", 1, 2));
  t.same(
    (await second.traces()).map(({ txn }) => txn),
    ["t2", "t1"],
    "newest first, by their beginnings",
  );
  const { steps, lives } = await second.trace("t1");
  t.match(steps, [{ epoch: 1 }, { epoch: 2 }]);
  t.match(lives, [{ state: "down", at: 1002, reason: /ended/ }, { state: "starting" }]);
});

t.test("the files stay small, and the newest transactions are in them", async (t) => {
  const folder = temporaryFolder(t);
  const book = open(folder);
  for (let turn = 1; turn <= 12_000; turn += 1) {
    book.keep(`t${turn}`, stepOf(`t${turn}`, turn, 1, "x".repeat(1000)));
    if (turn % 100 === 0) await new Promise((resolve) => setImmediate(resolve));
  }
  book.close();
  const sizes = readdirSync(folder).map((name) => statSync(join(folder, name)).size);
  t.equal(sizes.length, 2);
  t.ok(Math.max(...sizes) < 5 * 1024 * 1024, String(sizes));
  const later = open(folder);
  t.teardown(() => later.close());
  t.match(await later.traces({ limit: 1 }), [{ txn: "t12000" }]);
});

t.test("only a node that starts without having ended was killed", async (t) => {
  const life = (state: Life["state"], at: number) => ({ life: { node: "n1", at, state } });
  t.same(
    livesIn([life("up", 1), life("stopped", 2), life("starting", 3), life("up", 4), life("starting", 9)]).map(
      ({ state, at }) => `${state} ${at}`,
    ),
    ["up 1", "stopped 2", "starting 3", "up 4", "down 4", "starting 9"],
  );
  const killed = livesIn([life("up", 1), { txn: "t", step: stepOf("t", 5, 0) }], ["n1", "n2"]);
  t.match(killed, [{ state: "up" }, { state: "down", at: 5 }], "when it is looked at before it starts again");
});
