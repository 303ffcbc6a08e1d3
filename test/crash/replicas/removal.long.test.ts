/** A removal together with other things: a second hung replica in each protocol, files that have one copy, and a copy that hangs. */

import { randomBytes } from "node:crypto";
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { nodeOf } from "../../../cli/prove/torture/nodes.js";
import { until } from "../../../cli/terminal/polling.js";
import { startParticipant } from "../../../runtime/server/replica-server.js";
import { open } from "../../fixture.js";
import { sample } from "../../sample.js";
import { FaultProxy } from "../../servers/fault-proxy.js";
import { fillUp, noDisk, smallDisk } from "../../small-disk.js";
import { temporaryFolder } from "../../storage/folder.js";
import { type Test, t } from "../../tap.js";
import { Ledger, violationsOf } from "./ledger.js";

async function machine(t: Test, id: string, data = temporaryFolder(t)): Promise<URL> {
  const { url, close } = await startParticipant({ id, listen: "127.0.0.1:0", data });
  t.teardown(close);
  return new URL(url);
}

for (const shape of sample([{}, { protocol: "3pc" }, { membership: "up-set" }] as const, { stride: 3 })) {
  t.test(`two replicas hang, with ${JSON.stringify(shape)}`, async (t) => {
    const cluster = await open({ temporary: true, hosts: "processes", watchdogMs: 0, ...shape });
    t.teardown(() => cluster.close());
    await cluster.put("listed", 1);
    const ledger = new Ledger(cluster);
    await until("the clients write", () => ledger.committed >= 10);
    const status = await cluster.status();
    for (const node of ["n1", "n2"]) process.kill(Number(nodeOf(status, node).pid), "SIGSTOP");
    t.same(await cluster.keys("listed"), ["listed"]);
    await cluster.nodes.remove("n1");
    await until("n2 was restarted", async () => nodeOf(await cluster.status(), "n2").state === "up");
    t.match(await cluster.put("after", 1), { outcome: "committed" });
    await ledger.stop();
    t.same([...ledger.staleReads, ...(await violationsOf(cluster, ledger.told))], []);
  });
}

t.test("the only copy of a file does not leave in silence", async (t) => {
  const data = temporaryFolder(t);
  const cluster = await open({ data, replicas: 2, chaos: true });
  t.teardown(() => cluster.close());
  await cluster.files.write("report", randomBytes(200_000));
  const contents = join(data, "nodes", "n2", "contents");
  for (const name of readdirSync(contents)) rmSync(join(contents, name), { recursive: true });
  const refusal = { code: "unavailable", message: /n1 has the only copy of the file "report"/ };
  await t.rejects(cluster.nodes.remove("n1"), refusal);
  await cluster.crash("n1", { restart: false });
  t.match(await cluster.nodes.remove("n1"), { lost: ["report"] });
});

t.test("a removal cancels the copy of a new machine", async (t) => {
  const [b, d] = await Promise.all([machine(t, "B"), machine(t, "D")]);
  const proxy = await FaultProxy.to(Number(d.port));
  t.teardown(() => proxy.close());
  // The heartbeats pass, but the coordinator never learns that D is ready.
  proxy.rule = () => ({ response: (chunk, forward) => chunk.includes("ready") || forward(chunk) });
  const cluster = await open({ data: temporaryFolder(t), participants: { B: b.host } });
  t.teardown(() => cluster.close());
  const refused = t.rejects(cluster.nodes.add("D", { at: new URL(proxy.url).host }), { message: /D was not added/ });
  await until("the status has advice", async () =>
    (await cluster.status()).nodes.some(({ next }) => next?.includes("ayes node remove D")),
  );
  t.match(await cluster.nodes.remove("D"), { node: "D" });
  await refused;
  t.match(await cluster.put("a", 1), { outcome: "committed" });
});

const disk = smallDisk(t, 100);
t.test(
  "a full machine is named after a restart of the coordinator, and returns by itself",
  { skip: noDisk(disk) },
  async (t) => {
    const [b, c] = await Promise.all([machine(t, "B", `${disk}/b`), machine(t, "C")]);
    const options = { data: temporaryFolder(t), participants: { B: b.host, C: c.host } };
    await (await open(options)).close();
    const free = fillUp(disk ?? "");
    const cluster = await open(options);
    t.teardown(() => cluster.close());
    t.match(nodeOf(await cluster.status(), "B"), { reason: /its disk is (almost )?full/, next: /ayes node remove B/ });
    free();
    await until("B is back", async () => nodeOf(await cluster.status(), "B").next === undefined);
    t.match(await cluster.put("a", 1), { outcome: "committed" });
  },
);
