/** The first line of `status` and the dashboard's banner agree with what happens to a write. */

import { obstaclesIn, writesText } from "../../../cli/statements/families/write-obstacles.js";
import { poll, until } from "../../../cli/terminal/polling.js";
import type { NodeStatus, Status } from "../../../runtime/api/cluster/status.js";
import { answeredStatus, isHeld, open, settled } from "../../fixture.js";
import { gateSample } from "../../sample.js";
import { t } from "../../tap.js";
import { views } from "../diagram/first-page.js";
import { PIPE, promptOn } from "./terminal.js";

const WORK = "Writes work.";

/** On a busy machine, a node can be late with its status. */
function opening(run: (line: string) => Promise<string>, expected: string, line = "status"): Promise<unknown> {
  return poll(
    async () => (await run(line)).split(/\ncluster /)[0]?.replaceAll(/\n */g, " "),
    (first) => first === expected,
  );
}

const DOWN = "c1 is down";
const TWO_PHASE = `Two-phase writes fail: ${DOWN}. Three-phase writes need no coordinator node.`;
const HUNG = "c1 does not answer";
/** With two coordinators, the id "b" belongs to c1. */
const WRITES = { plain: {}, "2pc": { protocol: "2pc" }, "3pc": { protocol: "3pc" }, id: { id: "b" } } as const;

/** Each row has a fault, the first line of `status`, the banner's explanation, and the kinds of writes that still commit. */
for (const [options, fault, first, banner, commits] of gateSample([
  [{}, "crash n2", "Writes fail: n2 is down.", /^Every write needs n2, so/, []],
  [{}, "crash c1", TWO_PHASE, /^Two-phase writes need c1, so they are refused\. Three-phase writes do not/, ["3pc"]],
  [{ protocol: "3pc" }, "crash c1", TWO_PHASE, /^Two-phase writes need c1/, ["plain", "3pc", "id"]],
  [{ replicas: 1 }, "crash c1", `Writes may wait or fail: ${DOWN}.`, /^Some writes need c1/, ["plain", "3pc"]],
  [
    { coordinators: 2 },
    "crash c1",
    "Writes work, but a two-phase write with an idempotency key may need c1.",
    /^Writes work, but a two-phase write with an idempotency key may need c1\./,
    ["plain", "2pc", "3pc"],
  ],
  [{ membership: "up-set" }, "crash n1", WORK, /^Reads and writes continue/, ["plain", "3pc", "id"]],
  [{ hosts: "processes" }, "hang c1", `Writes may wait or fail: ${HUNG}.`, /^Some writes need c1/, ["plain"]],
  [{ hosts: "processes", protocol: "3pc" }, "hang c1", `Writes fail: ${HUNG}.`, /^Writes wait for c1/, []],
  [{ hosts: "processes", membership: "up-set" }, "hang n2", "Writes fail: n2 does not answer.", /^Writes wait/, []],
] as const)) {
  t.test(`${fault} in a cluster with the options ${JSON.stringify(options)}`, async (t) => {
    const cluster = await open({ temporary: true, replicas: 2, chaos: true, aborts: "return", ...options });
    t.teardown(() => cluster.close());
    const [run, [kind, node]] = [promptOn(cluster), fault.split(" ")];
    t.equal(await opening(run, WORK), WORK);
    const { nodes, membership } = await cluster.status();
    const pid = nodes.find(({ id }) => id === node)?.pid as number;
    // `pause` would count as an injected fault, under which every write goes through the coordinator.
    if (kind === "hang") process.kill(pid, "SIGSTOP");
    else await run(`crash ${node} stay`);
    try {
      t.equal(await opening(run, first), first);
      await poll(
        async () => views.headlinesOf(await cluster.status(), [])[0]?.so ?? "",
        (so) => banner.test(so),
      );
      const writes = Object.entries(WRITES).filter(([name]) => name !== "2pc" || membership === "all");
      const committed = writes.map(async ([name, write]) => {
        const isExpected = commits.some((one) => one === name);
        const { outcome } = await cluster.put(name, 1, { ...write, ...(!isExpected && { deadlineMs: 1000 }) });
        return outcome === "committed" ? [name] : [];
      });
      t.same((await Promise.all(committed)).flat(), commits);
    } finally {
      if (kind === "hang") process.kill(pid, "SIGCONT");
    }
    if (kind === "crash") t.equal(await run(`restart ${node}`), `${node} is up. It has replayed its log`);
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

t.test("a restart names a presumed abort, and only where there is one", async (t) => {
  const cluster = await open({ temporary: true, replicas: 2, chaos: true, aborts: "return" });
  t.teardown(() => cluster.close());
  const run = promptOn(cluster);
  const restarted = async (id: string, protocol: "2pc" | "3pc", at: "before-decision" | "after-decision") => {
    await cluster.crash("c1", { at, restart: false });
    const write = cluster.put(id, 1, { id, protocol, retry: false });
    await until("c1 is down", () => isHeld(cluster, "c1"));
    const answer = await run("restart c1");
    await write;
    await settled(cluster);
    return answer;
  };
  const up = "c1 is up. It has replayed its log";
  t.equal(
    await restarted("A", "2pc", "before-decision"),
    `c1 has no decision for A in its log, so it presumes an abort\n${up}`,
  );
  t.equal(await restarted("B", "2pc", "after-decision"), up);
  t.equal(await restarted("C", "3pc", "before-decision"), up);
});
