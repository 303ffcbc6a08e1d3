/** The daily scrub finds a damaged row that nobody reads, continues after a restart, and reports its passes and its failures. */

import { cpSync, mkdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { nodeOf } from "../../../../cli/prove/torture/nodes.js";
import { until } from "../../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import type { LogEntry } from "../../../../runtime/api/log.js";
import { startParticipant } from "../../../../runtime/server/replica-server.js";
import { open } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { harmSilently } from "../../../storage/harm.js";
import { type Test, t } from "../../../tap.js";
import { readExposition, sumOf } from "../exposed.js";

const TWO_DAYS_AGO = Math.floor(Date.now() / 1000) - 2 * 86_400;
/** A damaged key would be found at once, by the first scan of its page. */
const IN_VALUE = "key-77".length + 1;

const template = temporaryFolder(t);
const first = await open({ data: template, replicas: 1 });
for (let key = 70; key < 90; key += 1) await first.put(`key-${key}`, key);
await first.close();

async function opened(t: Test, prepare: (data: string) => void): Promise<[ReturningCluster, LogEntry[], string]> {
  const [data, log] = [temporaryFolder(t), [] as LogEntry[]];
  cpSync(template, data, { recursive: true });
  prepare(data);
  const cluster = await open({ data, log: (entry) => log.push(entry) });
  t.teardown(() => cluster.close());
  return [cluster, log, data];
}

async function scrubbedAt(cluster: ReturningCluster, node: string): Promise<number> {
  return sumOf(readExposition(await cluster.metrics()), "ayes_node_scrub_timestamp_seconds", `node="${node}"`);
}

t.test("a damaged node is given up, and the others serve on", async (t) => {
  const [cluster, log, data] = await opened(t, (data) => {
    harmSilently(join(data, "nodes", "n1"), IN_VALUE);
    utimesSync(join(data, "nodes"), TWO_DAYS_AGO, TWO_DAYS_AGO);
  });
  await until("n1 is given up", () => log.some(({ event }) => event === "node-damaged"));
  t.match(
    log.filter(({ event }) => /^scrub|damaged/.test(event)),
    [
      { event: "scrub-finding", node: "n1" },
      { event: "node-damaged", node: "n1", code: "corrupt-data" },
    ],
  );
  t.equal(nodeOf(await cluster.status(), "c1").state, "up");
  t.equal(await scrubbedAt(cluster, "n1"), 0);
  t.ok((await scrubbedAt(cluster, "c1")) > TWO_DAYS_AGO);
  t.match(JSON.parse(readFileSync(join(data, "scrub"), "utf8")), { c1: { checkedAt: Number }, n1: undefined });
});

t.test("a pass continues where the last run has stopped, and a node that is not due is left alone", async (t) => {
  const recent = Math.floor(Date.now() / 1000) - 3600;
  const [cluster, log] = await opened(t, (data) => {
    // A pass from the beginning would find this damage.
    harmSilently(join(data, "nodes", "n1"), IN_VALUE);
    const n1 = { checkedAt: TWO_DAYS_AGO * 1000, cursor: { table: 1, key: "", rows: 0, commit: 0 } };
    writeFileSync(join(data, "scrub"), JSON.stringify({ c1: { checkedAt: recent * 1000 }, n1 }));
    mkdirSync(join(data, "scrub.draft", "obstacle"), { recursive: true });
  });
  await until("the pass has ended", async () => (await scrubbedAt(cluster, "n1")) > recent);
  t.equal(await scrubbedAt(cluster, "c1"), recent);
  t.equal(nodeOf(await cluster.status(), "n1").restarts, 0);
  const events = log.filter(({ event }) => event.startsWith("scrub")).map(({ event }) => event);
  t.same([...new Set(events)], ["scrub-failed"], "progress that cannot be saved is logged");
});

t.test("a participant scrubs its own node, and its coordinator exports the time", async (t) => {
  const data = temporaryFolder(t);
  writeFileSync(join(data, "scrub"), JSON.stringify({ n1: { checkedAt: TWO_DAYS_AGO * 1000 } }));
  const machine = await startParticipant({ id: "n1", listen: "127.0.0.1:0", data });
  t.teardown(machine.close);
  const cluster = await open({ temporary: true, participants: { n1: new URL(machine.url).host } });
  t.teardown(() => cluster.close());
  await until("the pass has ended", async () => (await scrubbedAt(cluster, "n1")) > TWO_DAYS_AGO);
  t.equal(JSON.parse(readFileSync(join(data, "scrub"), "utf8")).n1.checkedAt / 1000, await scrubbedAt(cluster, "n1"));
});
