/** Disks that take long to flush: nobody is taken for dead, and nobody asks, sends or gives up again and again for it. */

import { setTimeout as sleep } from "node:timers/promises";
import { nodeOf } from "../../../cli/prove/torture/nodes.js";
import { poll, until } from "../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import type { JournalLine } from "../../../runtime/api/cluster/journal.js";
import type { NodeStatus } from "../../../runtime/api/cluster/status.js";
import type { LogEntry } from "../../../runtime/api/log.js";
import { defaultDeadlines, GENEROUS, settled } from "../../fixture.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";
import { afflict, compileFaultyDisk } from "./faulty-disk.js";

/** Longer than the default time-outs of nodes. */
const SLOW_MS = 800;
/** Longer than the router waits for an answer behind a deadline, where disks are fast. */
const LATE_MS = 1500;
/** Longer than a node may take for an answer. */
const STUCK_MS = 3000;
/** Longer than any test waits. */
const HUNG_MS = 600_000;
const NODES = ["c1", "n1", "n2", "n3"];
/** The timers under test are those of a coordinator and its participants. */
const LED = { protocol: "2pc" } as const;
const ROUNDS = 2;
const AT_ONCE = 4;

const disk = compileFaultyDisk(temporaryFolder(t));

t.test("slow disks", typeof disk === "string" ? { skip: disk } : {}, async (t) => {
  const data = temporaryFolder(t);
  const lines: JournalLine[] = [];
  if (typeof disk === "object") process.env.LD_PRELOAD = disk.library;
  t.teardown(() => {
    delete process.env.LD_PRELOAD;
  });
  const told: LogEntry[] = [];
  const hear = { journal: (line: JournalLine) => lines.push(line), log: (entry: LogEntry) => told.push(entry) };
  const cluster = await defaultDeadlines.open({ data, hosts: "processes", chaos: true, ...hear });
  t.teardown(() => cluster.close());

  await t.test("commits go on without a needless question, word or abort", async (t) => {
    for (const node of NODES) afflict(data, node, SLOW_MS);
    t.match(await cluster.put("measured", 1, LED), { outcome: "committed" });
    await settled(cluster);
    lines.length = 0;
    const watched = watch(cluster);
    for (let round = 0; round < ROUNDS; round += 1) {
      const results = Array.from({ length: AT_ONCE }, (_, index) => cluster.put(`${round}/${index}`, "v", LED));
      for (const result of await Promise.all(results)) t.match(result, { outcome: "committed" });
    }
    await settled(cluster);
    t.same(await watched.end(), ["up"], "no other state was seen of any node");
    const said = lines.flatMap(({ messages }) => messages.map(({ body }) => body.kind));
    const commits = ROUNDS * AT_ONCE;
    const count = (kind: string) => said.filter((other) => other === kind).length;
    t.equal(count("decide"), 3 * commits, "each decision is sent to each replica once");
    t.equal(count("inquire"), 0, "nobody asks for one that is on its way");
    const slow = told.filter(({ event }) => event === "slow-flush").map(({ node }) => node);
    t.same(slow.sort(), NODES, "the log tells of each node once");
    const { details } = nodeOf(await cluster.status(), "n1");
    t.ok((details?.flushMs ?? 0) >= SLOW_MS, `the status says how slow it is: ${details?.flushMs} ms`);
  });

  await t.test("who gives up in time hears that it was aborted, though that takes a flush too", async (t) => {
    // In a flush of its last records the coordinator would hear of votes and deadline in the same moment.
    await sleep(2 * SLOW_MS);
    afflict(data, "c1", LATE_MS);
    t.match(await cluster.put("late", 1, { ...LED, deadlineMs: 100 }), {
      outcome: "aborted",
      why: { code: "unavailable" },
    });
    afflict(data, "c1", SLOW_MS);
  });

  await t.test("a node that stands in a flush is up, and the status says what it does", async (t) => {
    afflict(data, "n2", STUCK_MS);
    const writing = cluster.put("stuck", 1, { ...LED, deadlineMs: 30_000 });
    let seen: NodeStatus | undefined;
    await until("the status was asked for in a flush", async () => {
      seen = nodeOf(await cluster.status(), "n2");
      return seen.reason !== undefined;
    });
    t.match(seen, { state: "up", reason: /(has been flushing to disk for|last flush to disk took) \d+\.\d s/ });
    for (const node of NODES) afflict(data, node, "none");
    t.match(await writing, { outcome: "committed" });
  });

  await t.test("a node whose flush does not end is silent, and the status says why", async (t) => {
    await settled(cluster);
    afflict(data, "n2", HUNG_MS);
    const writing = cluster.put("hung", 1, { ...LED, ...GENEROUS });
    const seen = await poll(
      async () => nodeOf(await cluster.status(), "n2"),
      ({ state }) => state !== "up",
    );
    t.match(seen, { state: "silent", reason: /has been flushing to disk for \d+\.\d s/ });
    afflict(data, "n2", "none");
    await cluster.crash("n2");
    await writing;
    await settled(cluster);
  });

  await t.test("a cluster that is closed lets what is under way come to its end", async (t) => {
    for (const node of NODES) afflict(data, node, SLOW_MS);
    const last = cluster.put("last", 1, LED);
    await cluster.close();
    t.match(await last, { outcome: "committed" });
  });
});

/** Which states nodes are seen in until the end. */
function watch(cluster: ReturningCluster): { end(): Promise<string[]> } {
  const states = new Set<string>();
  let isOver = false;
  const watching = until("it is over", async () => {
    for (const { state } of (await cluster.status()).nodes) states.add(state);
    return isOver;
  });
  return {
    end: async () => {
      isOver = true;
      await watching;
      return [...states];
    },
  };
}
