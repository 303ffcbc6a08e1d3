/** The server is killed at each step of an automatic repair, under load. Its next start heals, and has every acknowledged write. */

import { cpSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { nodeOf } from "../../../cli/prove/torture/nodes.js";
import { until } from "../../../cli/terminal/polling.js";
import { open } from "../../fixture.js";
import { gateSample, sample } from "../../sample.js";
import { temporaryFolder } from "../../storage/folder.js";
import { harmSilently } from "../../storage/harm.js";
import { t } from "../../tap.js";
import { runChild } from "../kill-loop.js";
import { type Told, violationsOf } from "./ledger.js";

const PROGRAM = new URL("./auto-repair-program.js", import.meta.url);
/** `steps` is one more than the flushes and renames of the repair. */
const SETUPS = [
  { hosts: "threads", hasOwnDisk: false, steps: 15 },
  { hosts: "processes", hasOwnDisk: true, steps: 47 },
];
const CASES = SETUPS.flatMap((one) => Array.from({ length: one.steps }, (_, index) => ({ ...one, step: index + 1 })));

const template = temporaryFolder(t);
const first = await open({ data: template, replicas: 2 });
// The keys around the damaged one keep the load away from its page.
await first.transact(
  Array.from({ length: 90 }, (_, key) => ({ op: "put", key: `key-${key + 10}`, value: "v".repeat(400) })),
);
await first.close();

for (const { hosts, hasOwnDisk, step, steps } of gateSample(sample(CASES, { stride: 14, first: 5 }), {
  outerStride: 14,
})) {
  t.test(`in ${hosts}${hasOwnDisk ? ", on a disk of its own" : ""}, killed at step ${step}`, async (t) => {
    const [data, disk] = [temporaryFolder(t), temporaryFolder(t)];
    const [source, folder] = [join(template, "nodes", "n2"), join(data, "nodes", "n2")];
    cpSync(template, data, { recursive: true, filter: (path) => path !== source });
    cpSync(source, hasOwnDisk ? disk : folder, { recursive: true });
    if (hasOwnDisk) symlinkSync(disk, folder, "junction");
    harmSilently(folder, "key-77".length + 1);
    const { lines, signal, stderr } = await runChild<Told>(PROGRAM, [data, hosts, String(step)]);
    t.equal(signal, "SIGKILL", stderr);
    const ends = lines.filter(([, outcome]) => outcome === "done").map(([end]) => end);
    t.same(ends, step === steps ? [`step ${steps}`] : [], "the cases reach every step");
    const cluster = await open({ data });
    t.teardown(() => cluster.close());
    const isWhole = () => cluster.get("key-77", { replica: "n2" }).then(Boolean, () => false);
    await until("n2 is whole", isWhole);
    t.match(await cluster.put("after", 1), { outcome: "committed" });
    t.equal(nodeOf(await cluster.status(), "n2").state, "up");
    t.same(await violationsOf(cluster, lines), []);
  });
}
