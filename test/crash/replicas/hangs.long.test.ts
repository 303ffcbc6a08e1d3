/** A node that hangs or was given up comes back: through the advised command, or through the watchdog. */

import { execFileSync } from "node:child_process";
import { closeSync, constants, openSync, renameSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { nodeOf } from "../../../cli/prove/torture/nodes.js";
import { poll, until } from "../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import type { NodeStatus } from "../../../runtime/api/cluster/status.js";
import { WATCHDOG_MS } from "../../../runtime/nodes/supervisor/watchdog.js";
import { runAyes, startAyes } from "../../cli/ayes.js";
import { pageAfter } from "../../cli/diagram/first-page.js";
import { silentUrl } from "../../contract/ports.js";
import { connect, open } from "../../fixture.js";
import { compileFaultyDisk } from "../../runtime/nodes/faulty-disk.js";
import { runInThread } from "../../runtime/nodes/supervisor/threads.js";
import { gateSample } from "../../sample.js";
import { temporaryFolder } from "../../storage/folder.js";
import { contains, type Test, t } from "../../tap.js";
import { Ledger, violationsOf } from "./ledger.js";

const faulty = compileFaultyDisk(temporaryFolder(t));
const needsDisk = { skip: typeof faulty === "string" && faulty };
const COMMITTED = { outcome: "committed" };

/** Starts a server that has a token, and no --chaos. */
async function deploy(t: Test, folder: string, words: string[], environment: Record<string, string> = {}) {
  const token = (await runAyes(folder, "token add operator --role admin --quiet".split(" "))).out.trim();
  const server = await startAyes(folder, [...words, "--port", "0"], environment);
  t.teardown(server.kill);
  const url = server.ready.trim().replace("ready ", "");
  const cluster = await connect(url, { token });
  t.teardown(() => cluster.close());
  const ayes = (line: string) => runAyes(folder, line.split(" "), { AYES_URL: url, AYES_TOKEN: token });
  return { server, cluster, ayes, url, token };
}

function becomes(cluster: ReturningCluster, node: string, state: string): Promise<NodeStatus> {
  return poll(
    async () => nodeOf(await cluster.status(), node),
    (found) => found.state === state,
  );
}

/** Returns the command that keeps the node, once the status, the log, the doctor and the dashboard all advise it. */
async function adviceAt({ server, cluster, ayes }: Awaited<ReturnType<typeof deploy>>, node: string, state: string) {
  const status = await becomes(cluster, node, state);
  const [advice = "no restart", command = ""] = /`ayes (restart \w+)`/.exec(status.next ?? "") ?? [];
  await until("the log advises it", () => server.log().includes(advice));
  for (const line of ["status", "doctor --port 0"])
    await until(`${line} advises it`, async () => (await ayes(line)).out.includes(advice));
  await until("the dashboard advises it", async () => {
    const now = await cluster.status();
    return (await pageAfter(now, now, (txn) => cluster.tracing.trace(txn))).headlines.join().includes(advice);
  });
  return command;
}

// The cases mostly wait.
t.jobs = 3;

t.test("the advised command restarts a frozen process, and spares a node that responds", async (t) => {
  const site = await deploy(t, temporaryFolder(t), ["up", "--hosts=processes", "--replicas=2", "--watchdog-ms=0"]);
  const { cluster, ayes, url, token } = site;
  for (const node of ["n2", "c1"]) {
    process.kill(Number(nodeOf(await cluster.status(), node).pid), "SIGSTOP");
    t.match(await ayes(await adviceAt(site, node, "silent")), { code: 0, out: `${node} is up\n` });
    t.match(await cluster.put(node, 1, { protocol: "3pc" }), COMMITTED);
  }
  t.match(await ayes("restart n1"), { code: 0, out: "n1 is up and responding, so it was not restarted\n" });
  const headers = { authorization: `Bearer ${token}`, "content-type": "application/json", "x-ayes": "chaos" };
  const response = await fetch(`${url}/v1/nodes/n1/restart`, { method: "POST", headers, body: "{}" });
  t.same(await response.json(), { node: "n1", state: "up", restarted: false });
});

t.test("the advised command starts a thread whose disk was missing, or has hung", needsDisk, async (t) => {
  const folder = temporaryFolder(t);
  const [data, disk, unmounted] = [join(folder, "ayes-data"), join(folder, "disk"), join(folder, "unmounted")];
  await runAyes(folder, ["--execute", "put a 1"], { AYES_URL: "" });
  renameSync(join(data, "nodes", "n2"), unmounted);
  symlinkSync(disk, join(data, "nodes", "n2"));
  const site = await deploy(t, folder, ["up"], typeof faulty === "string" ? {} : { LD_PRELOAD: faulty.library });
  const { cluster, ayes } = site;
  const command = await adviceAt(site, "n2", "gave-up");
  renameSync(unmounted, disk);
  t.match(await ayes(command), { code: 0, out: "n2 is up\n" });
  t.match(await cluster.put("a", 2), COMMITTED);

  // Each flush opens this file, and the opening of a pipe blocks until the pipe has a writer.
  const pipe = join(disk, "lmdb", "fault");
  execFileSync("mkfifo", [pipe]);
  const writing = cluster.put("a", 3);
  await becomes(cluster, "n2", "silent");
  t.match(await ayes(command), { err: /n2 cannot start yet: it was killed, but is still waiting for its disk/ });
  renameSync(pipe, `${pipe}.old`);
  closeSync(openSync(`${pipe}.old`, constants.O_RDWR));
  await writing;
  t.match(await cluster.put("a", 4), COMMITTED);
});

t.test("for a node on another machine, the reply says what to do there", async (t) => {
  const folder = temporaryFolder(t);
  const at = new URL(await silentUrl()).host;
  const participant = await startAyes(folder, ["participant", "--id", "A", "--listen", at, "--data", "a"]);
  t.teardown(participant.kill);
  const { cluster, ayes } = await deploy(t, folder, ["coordinator", "--participants", `A=${at}`]);
  await using direct = await connect(`http://${at}`);
  const refusal = { code: "no-chaos", message: /against the coordinator/ };
  await t.rejects(direct.doubt.resolve("t1", "abort", { reason: "lost" }), refusal, "a participant knows no admin");
  await t.rejects(direct.doubt.forget("t1"), refusal);
  const reply = { err: new RegExp(`A runs at ${at} and was not restarted.*restart .ayes participant. on that`, "s") };
  process.kill(participant.pid, "SIGSTOP");
  await t.rejects(cluster.restart("A"), { code: "unavailable", message: reply.err });
  await participant.kill();
  await becomes(cluster, "A", "down");
  t.match(await ayes("restart A"), reply);
});

t.test("a frozen thread is ended by `restart`, or by the watchdog", async (t) => {
  for (const watchdogMs of [0, 3000]) {
    await using cluster = await open({ temporary: true, replicas: 1, watchdogMs });
    await runInThread("n1", "Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);");
    if (watchdogMs === 0) await becomes(cluster, "n1", "silent").then(() => cluster.restart("n1"));
    await until("n1 has restarted", async () => nodeOf(await cluster.status(), "n1").restarts > 0);
    t.match(await cluster.put("a", 1), COMMITTED);
  }
  await t.rejects(open({ temporary: true, watchdogMs: 3 }), { code: "invalid", message: /watchdogMs.*from 2000/ });
});

for (const [setup, nodes] of gateSample(
  [
    ["--protocol=2pc", ["n2", "c1"]],
    ["--protocol=3pc", ["c1"]],
    ["--membership=up-set", ["n1"]],
  ] as const,
  { stride: 3 },
)) {
  t.test(`${setup}: the watchdog restarts a frozen process, and no write is lost`, async (t) => {
    const words = ["up", setup, "--hosts=processes", "--replicas=2", "--watchdog-ms=3000"];
    const { server, cluster } = await deploy(t, temporaryFolder(t), words);
    const ledger = new Ledger(cluster);
    for (const node of nodes) {
      const { committed } = ledger;
      await until("the clients write", () => ledger.committed >= committed + 5);
      process.kill(Number(nodeOf(await cluster.status(), node).pid), "SIGSTOP");
      const reason = `${node} is down: the watchdog has ended it, because it has not responded`;
      await until("the log has the reason", () => server.log().includes(reason));
      t.match(await cluster.metrics(), contains(`ayes_node_watchdog_restarts_total{node="${node}"} 1`));
      t.match(await becomes(cluster, node, "up"), { state: "up" });
      t.match(await cluster.put(node, 1), COMMITTED);
    }
    await ledger.stop();
    t.same([...ledger.staleReads, ...(await violationsOf(cluster, ledger.told))], []);
  });
}

t.test("with `chaos`, a frozen node stays frozen", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1, hosts: "processes", chaos: true });
  const pid = Number(nodeOf(await cluster.status(), "n1").pid);
  process.kill(pid, "SIGSTOP");
  await sleep(WATCHDOG_MS + 2000);
  t.match(nodeOf(await cluster.status(), "n1"), { state: "silent", restarts: 0 });
  process.kill(pid, "SIGCONT");
});

t.test("the watchdog spares a paused node, but `restart` ends it", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1, hosts: "processes", chaos: true, watchdogMs: 2000 });
  await cluster.pause("n1");
  await sleep(6000);
  t.match(nodeOf(await cluster.status(), "n1"), { state: "silent", restarts: 0 });
  await cluster.restart("n1");
  t.match(await cluster.put("a", 1), COMMITTED);
});
