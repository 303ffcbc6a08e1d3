/** The limit on unread writes stops the writes to a node that hangs, and changes nothing for a cluster that only takes its time. */

import { nodeOf } from "../../../../cli/prove/torture/nodes.js";
import { poll, until } from "../../../../cli/terminal/polling.js";
import type { Result, ReturningCluster, TransactOptions } from "../../../../runtime/client.js";
import { tryOr } from "../../../../runtime/support/thrown-values.js";
import { open } from "../../../fixture.js";
import { skipOnWindows } from "../../../requirements.js";
import { t } from "../../../tap.js";

const skip = skipOnWindows("SIGSTOP");
const VALUE = "x".repeat(1_000_000);
/** Twice as much as a backlog holds, and more than a socket buffers before it counts as congested. */
const WRITES = 70;
const PROCESSES = { temporary: true, hosts: "processes", replicas: 2, chaos: true } as const;

let written = 0;
function burst(cluster: ReturningCluster, options: TransactOptions = {}, length = WRITES): Promise<Result[]> {
  const put = () => cluster.put(`key/${written++}`, VALUE, { retry: false, ...options });
  return Promise.all(Array.from({ length }, put));
}

const endOf = (result: Result) => (result.outcome === "committed" ? result.outcome : result.why.code);
const endsOf = (results: readonly Result[]) => [...new Set(results.map(endOf))];

/** A file that bails out skips its teardowns, and a stopped process would then keep the file's output open. */
function freeze(pid: number): void {
  process.kill(pid, "SIGSTOP");
  process.once("exit", () => tryOr(false, () => process.kill(pid, "SIGCONT")));
}

async function backlogOf(cluster: ReturningCluster, node: string): Promise<number> {
  return Number(new RegExp(`ayes_node_backlog_bytes\\{node="${node}"\\} (\\d+)`).exec(await cluster.metrics())?.[1]);
}

t.test("writes wait for a replica that stalls, and those that cannot wait are refused", { skip }, async (t) => {
  await using cluster = await open(PROCESSES);
  await cluster.pause("n2");
  const patient = burst(cluster, { protocol: "3pc" });
  const hasty = () => cluster.put("hasty", 1, { deadlineMs: 200 });
  t.match(await hasty(), { outcome: "aborted", why: { code: "unavailable" } });
  await until("a write is refused at once", async () => endOf(await hasty()) === "overloaded");
  t.match(await hasty(), { outcome: "aborted", why: { node: "n2", detail: /n2 has not read the earlier writes/ } });
  t.match(await cluster.put("keyed", 1, { id: "keyed", deadlineMs: 200 }), { outcome: "unknown" });
  const bytes = await backlogOf(cluster, "n2");
  t.ok(bytes >= 2 ** 25 && bytes < 2 ** 25 + 2 ** 20, `${bytes} bytes wait`);
  t.match(await cluster.get("hasty"), { value: undefined }, "the other replica serves reads");
  await cluster.resume("n2");
  t.not(endOf(await hasty()), "overloaded", "a write waits again as soon as the replica is resumed");
  t.same(endsOf(await patient), ["committed"]);
  t.match(await cluster.put("keyed", 1, { id: "keyed" }), { outcome: "committed" }, "a refused id is still unused");
});

t.test("a hung coordinator stops only the writes that need it, until it is restarted", { skip }, async (t) => {
  await using cluster = await open({ ...PROCESSES, chaos: false, watchdogMs: 0 });
  freeze(Number(nodeOf(await cluster.status(), "c1").pid));
  const led = await burst(cluster, { protocol: "2pc", deadlineMs: 2000 });
  t.equal(endsOf(led).includes("committed"), false);
  t.match(led.at(-1), { outcome: "aborted", why: { node: "c1" } });
  t.match(await cluster.put("counted", 1), { outcome: "committed" });
  await cluster.restart("c1");
  t.same(endsOf(await burst(cluster, { protocol: "2pc" })), ["committed"]);
});

t.test("a write that waits for room ends when the cluster closes", { skip }, async (t) => {
  const cluster = await open(PROCESSES);
  await cluster.pause("n2");
  const waiting = burst(cluster);
  await until("the backlog is full", async () => (await backlogOf(cluster, "n2")) >= 2 ** 25);
  await cluster.close();
  t.ok(endsOf(await waiting).some((end) => end !== "committed"));
});

t.test("more than a backlog of writes can wait for people's votes", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 2 });
  await cluster.validate("n1", { rule: "person" });
  // The ballots have a limit of their own, which is 64 MiB.
  const voted = burst(cluster, {}, 40);
  await until("every write has a ballot", async () => (await cluster.ballots()).length === 40);
  for (const { txn } of await cluster.ballots()) await cluster.castVote(txn, "n1", true);
  t.same(endsOf(await voted), ["committed"]);
});

t.test("more than a backlog of writes can be held while a person steps", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 2, chaos: true });
  await cluster.step({});
  const stepped = burst(cluster, {}, 40);
  await until("every write is held", async () => (await cluster.held()).held.length >= 40);
  // The nodes take the held writes in one turn, and may respond late because of that.
  await until("stepping has ended", () => cluster.step("off").then(Boolean, () => false));
  t.same(endsOf(await stepped), ["committed"]);
});

t.test("in-sync replicas commit without a replica that hangs while it catches up", { skip }, async (t) => {
  await using cluster = await open({ ...PROCESSES, membership: "up-set" });
  await cluster.crash("n2", { restart: false });
  t.same(endsOf(await burst(cluster, { retry: true }, 40)), ["committed"]);
  const restarting = cluster.restart("n2").catch(() => undefined);
  const { pid } = await poll(
    async () => nodeOf(await cluster.status(), "n2"),
    ({ state }) => state === "catching-up",
  );
  freeze(Number(pid));
  t.same(endsOf(await burst(cluster, { deadlineMs: 60_000 }, 40)), ["committed"]);
  t.ok((await backlogOf(cluster, "n2")) >= 2 ** 25, "although it has confirmed none of them");
  process.kill(Number(pid), "SIGCONT");
  await restarting;
  await until("it has caught up", async () => nodeOf(await cluster.status(), "n2").state === "up");
});
