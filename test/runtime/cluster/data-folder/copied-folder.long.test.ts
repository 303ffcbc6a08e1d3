/** A data folder that was copied while its cluster ran, and came to another computer: refused when its stores disagree, else opened. */

import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { verifyFolder } from "../../../../runtime/cluster/maintenance/verify.js";
import { open } from "../../../fixture.js";
import { sample } from "../../../sample.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";

const NODES = ["c1", "n1", "n2"];

/** Copies one node after the other, and all else; `between` is done after the first one. */
async function copied(data: string, target: string, nodes: readonly string[], between: () => Promise<unknown>) {
  mkdirSync(join(target, "nodes"), { recursive: true });
  for (const [index, node] of nodes.entries()) {
    // A mark from after a flush would make a journal from before that flush look damaged.
    const mark = readFileSync(join(data, "nodes", node, "mark"));
    cpSync(join(data, "nodes", node), join(target, "nodes", node), { recursive: true });
    writeFileSync(join(target, "nodes", node, "mark"), mark);
    if (index === 0) await between();
  }
  for (const file of ["cluster.json", "epochs"]) cpSync(join(data, file), join(target, file));
  // Elsewhere nobody can tell whether the owner runs.
  const note = JSON.parse(readFileSync(join(data, "lock"), "utf8")) as object;
  writeFileSync(join(target, "lock"), JSON.stringify({ ...note, startedAt: "another computer/1" }));
}

async function running(t: Test, protocol: "2pc" | "3pc", membership: "all" | "up-set" = "all") {
  const data = join(temporaryFolder(t), "data");
  const cluster = await open({ data, protocol, membership, replicas: 2 });
  t.teardown(() => cluster.close());
  const write = async (options?: { protocol: "2pc" }) => {
    let last = "";
    for (let key = 0; key < 5; key += 1) {
      const result = await cluster.put(`k${key}`, key, options);
      t.equal(result.outcome, "committed");
      last = result.txn;
    }
    return last;
  };
  await write();
  return { data, write };
}

const refusal = { code: "live-copy", message: /copied while its cluster was running/, next: /`ayes backup`/ };

for (const protocol of sample(["2pc", "3pc"] as const)) {
  t.test(`${protocol}: stores of several moments are refused, whichever is older`, async (t) => {
    const { data, write } = await running(t, protocol);
    for (const first of ["n1", "n2"]) {
      const copy = join(temporaryFolder(t), "copy");
      await copied(data, copy, [first, ...NODES.filter((node) => node !== first)], write);
      await t.rejects(open({ data: copy }), refusal, first);
      await t.rejects(verifyFolder(copy, { what: "verify", done: 0, of: 0 }), refusal);
    }
  });

  t.test(`${protocol}: stores of one moment are opened`, async (t) => {
    const { data } = await running(t, protocol);
    const copy = join(temporaryFolder(t), "copy");
    await copied(data, copy, NODES, async () => undefined);
    const cluster = await open({ data: copy });
    t.match(await cluster.get("k4"), { value: 4 });
    await cluster.close();
  });
}

t.test(
  "the coordinator is older: refused where it has decided, opened whole where the votes are the commit",
  async (t) => {
    const { data, write } = await running(t, "2pc");
    const decided = join(temporaryFolder(t), "decided");
    await copied(data, decided, NODES, () => write({ protocol: "2pc" }));
    await t.rejects(open({ data: decided }), refusal);
    const voted = join(temporaryFolder(t), "voted");
    let last = "";
    await copied(data, voted, NODES, async () => {
      last = await write();
    });
    const cluster = await open({ data: voted });
    t.match(await cluster.outcome(last), { outcome: "committed" });
    t.match(await cluster.put("k4", 5), { outcome: "committed" });
    await cluster.close();
    t.match(await verifyFolder(voted, { what: "verify", done: 0, of: 0 }), { whole: true });
  },
);

t.test("in-sync replicas of several moments are refused, also at the second try", async (t) => {
  const { data, write } = await running(t, "3pc", "up-set");
  const copy = join(temporaryFolder(t), "copy");
  await copied(data, copy, ["n1", "n2"], write);
  for (const _ of [1, 2]) await t.rejects(open({ data: copy, log: () => undefined }), refusal);
});

t.test("the only replica decides without its coordinator, and a copy of one moment is opened", async (t) => {
  const [data, copy] = [join(temporaryFolder(t), "data"), join(temporaryFolder(t), "copy")];
  const original = await open({ data, replicas: 1 });
  t.teardown(() => original.close());
  await original.put("balance", 1000);
  await copied(data, copy, ["c1", "n1"], async () => undefined);
  const cluster = await open({ data: copy });
  t.match(await cluster.get("balance"), { value: 1000 });
  await cluster.close();
});
