/** The first line of `status` agrees with what happens to a write. */

import { obstaclesIn, writesText } from "../../../cli/statements/families/write-obstacles.js";
import { poll } from "../../../cli/terminal/polling.js";
import type { NodeStatus, Status } from "../../../runtime/api/cluster/status.js";
import { answeredStatus, open } from "../../fixture.js";
import { t } from "../../tap.js";
import { PIPE, promptOn } from "./terminal.js";

const WORK = "Writes work.";

/** On a busy machine, a node can be late with its status. */
function opening(run: (line: string) => Promise<string>, expected: string, line = "status"): Promise<unknown> {
  return poll(
    async () => (await run(line)).split("\n")[0],
    (first) => first === expected,
  );
}

for (const [options, node, first] of [
  [{}, "n2", "Writes fail: n2 is down."],
  [{}, "c1", "Writes fail: c1 is down."],
  [{ protocol: "3pc", membership: "all" }, "c1", WORK],
  [{ coordinators: 2 }, "c1", WORK],
  [{ protocol: "3pc", membership: "up-set" }, "n1", WORK],
] as const) {
  t.test(`${node} is down in a cluster with the options ${JSON.stringify(options)}`, async (t) => {
    const cluster = await open({ temporary: true, replicas: 2, chaos: true, aborts: "return", ...options });
    t.teardown(() => cluster.close());
    const run = promptOn(cluster);
    t.equal(await opening(run, WORK), WORK);
    await run(`crash ${node} stay`);
    t.equal(await opening(run, first), first);
    const { outcome } = await cluster.put("a", 1, first === WORK ? {} : { deadlineMs: 1000 });
    t.equal(outcome === "committed", first === WORK);
    const answer = await run(`tx --deadline ${first === WORK ? 120_000 : 1000} put b 1`);
    t.equal(/^committed/m.test(answer), first === WORK, "also at the prompt");
    t.equal(await run(`restart ${node}`), `${node} is up. It has replayed its log`);
    t.equal(await opening(run, WORK), WORK);
  });
}

t.test("faults that leave every node up", async (t) => {
  const cluster = await open({ temporary: true, replicas: 2, chaos: true });
  t.teardown(() => cluster.close());
  const run = promptOn(cluster);
  for (const [fault, cause, undo] of [
    ["cut c1 n2", "the link between c1 and n2 is cut (to undo, run: mend c1 n2)", "mend c1 n2"],
    ["delay c1 n2 9s", "the link between c1 and n2 is delayed by 9000 ms (to undo, run: mend c1 n2)", "mend c1 n2"],
    ["validator n2 person", "n2 waits for a person to vote", "validator n2 always"],
    ["crash n2 at vote-no", "n2 will vote no once", "validator n2 always"],
    ["step on", "the protocol runs step by step (to undo, run: step off)", "step off"],
  ] as const) {
    await promptOn(cluster)(fault);
    const first = `Writes may wait or fail: ${cause}.`;
    t.equal(await opening(run, first), first);
    t.equal(await opening(run, first, "status n1"), first, "also for one node");
    t.match(await promptOn(cluster, PIPE)("status"), /^node\trole\t/i, "a pipe gets only the tables");
    await run(undo);
    t.equal(await opening(run, WORK), WORK);
  }

  const status = await cluster.status();
  const withFirst = (fault: Partial<NodeStatus>): NodeStatus[] =>
    status.nodes.map((node) => (node.id === "n1" ? { ...node, ...fault } : { ...node, state: "up" }));
  const full = withFirst({ state: "up", reason: "its disk is full" });
  t.same(obstaclesIn({ ...status, nodes: full }).certain, ["the disk of n1 is full"]);
  const hung = withFirst({ state: "silent" });
  t.same(obstaclesIn({ ...status, membership: "up-set", nodes: hung }).certain, ["n1 does not answer"]);
  const inDoubt = [{ txn: "T1", ageMs: 5000, keys: ["a"], waitingFor: ["db"], phases: {} }];
  t.same(obstaclesIn({ ...status, nodes: withFirst({ state: "up" }), inDoubt }).possible, [
    "keys are locked by 1 transaction in doubt",
  ]);
});

t.test("a server claims nothing about what it cannot see", async (t) => {
  const cluster = await open({ temporary: true, replicas: 2 });
  t.teardown(() => cluster.close());
  const status = await answeredStatus(cluster);
  const firstLine = (changes: Partial<Status>) => writesText(PIPE, obstaclesIn({ ...status, ...changes }));
  t.equal(firstLine({ register: true }), "Writes work if the external decision log is reachable.");
  for (const state of ["up", "silent"] as const) {
    const nodes = status.nodes.map((node) => (node.id === "n1" ? node : { ...node, host: "machine" as const, state }));
    t.equal(
      firstLine({ nodes }),
      "This participant serves only reads. To see whether writes work, ask the coordinator, c1.",
    );
  }
});

t.test("the answer to a restart ends with what the node waits for", async (t) => {
  const cluster = await open({ temporary: true, replicas: 2, chaos: true });
  t.teardown(() => cluster.close());
  const run = promptOn(cluster);
  await run("cut c1 n1");
  await run("crash c1 stay");
  t.match(await run("restart c1"), /^c1 is running but not serving requests yet: .* data is current$/);
});
