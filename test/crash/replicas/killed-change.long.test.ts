/** The coordinator is killed at each step of a change of members. It starts with its old options, and the operator tries again. */

import { join } from "node:path";
import { startParticipant } from "../../../runtime/server/replica-server.js";
import { open } from "../../fixture.js";
import { sample } from "../../sample.js";
import { temporaryFolder } from "../../storage/folder.js";
import { type Test, t } from "../../tap.js";
import { runChild } from "../kill-loop.js";
import { type Told, violationsOf } from "./ledger.js";

const PROGRAM = new URL("./change-program.js", import.meta.url);
/** `steps` is one more than the flushes of the change. */
const CHANGES = [
  { change: "remove", hosts: "processes", steps: 5 },
  { change: "remove", hosts: "machines", steps: 5 },
  { change: "add", hosts: "machines", steps: 9 },
];
const CASES = CHANGES.flatMap((one) => Array.from({ length: one.steps }, (_, index) => ({ ...one, step: index + 1 })));

async function machine(t: Test, id: string): Promise<string> {
  const { url, close } = await startParticipant({ id, listen: "127.0.0.1:0", data: temporaryFolder(t) });
  t.teardown(close);
  return new URL(url).host;
}

for (const { change, hosts, step, steps } of sample(CASES, { stride: 5, first: 1 })) {
  t.test(`${change} on ${hosts}, killed at step ${step}`, async (t) => {
    const data = join(temporaryFolder(t), "data");
    const all = hosts === "machines" ? { n1: await machine(t, "n1"), n2: await machine(t, "n2") } : undefined;
    const { lines, signal, stderr } = await runChild<Told>(PROGRAM, [
      data,
      change,
      String(step),
      JSON.stringify(all ?? {}),
    ]);
    t.equal(signal, "SIGKILL", stderr);
    t.equal(
      lines.some(([, outcome]) => outcome === "done"),
      step === steps,
      "the cases reach every step",
    );
    const cluster = await open({ data, ...(all && { participants: change === "add" ? { n1: all.n1 } : all }) });
    t.teardown(() => cluster.close());
    const isMember = async () => (await cluster.status()).nodes.some(({ id }) => id === "n2");
    const isDone = (await isMember()) === (change === "add");
    t.equal(isDone, step >= steps - 1, "the last rename is the commit point");
    t.match(await cluster.put("before", 1), { outcome: "committed" });
    if (!isDone && change === "remove") await cluster.nodes.remove("n2");
    if (!isDone && change === "add") await cluster.nodes.add("n2", { at: await machine(t, "n2") });
    t.match(await cluster.put("after", 1), { outcome: "committed" });
    t.same(await violationsOf(cluster, lines), []);
  });
}
