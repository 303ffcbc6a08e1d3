/** Processes of a cluster on machines of their own, with certificates: each is killed or stopped, and what then holds. */

import { join } from "node:path";
import { until } from "../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import type { Status } from "../../runtime/api/cluster/status.js";
import { runAyes, startAyes } from "../cli/ayes.js";
import { freePorts } from "../contract/ports.js";
import { defaultDeadlines } from "../fixture.js";
import { gateSample } from "../sample.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";
import { credentialsIn } from "./service.js";

type Running = Awaited<ReturnType<typeof startAyes>>;

const folder = temporaryFolder(t);
const [port = 0, atB = 0, atC = 0] = await freePorts(3);
const places = { B: `127.0.0.1:${atB}`, C: `127.0.0.1:${atC}` };
const IDS = ["B", "C"] as const;
const running = new Map<string, Running>();
t.teardown(() => Promise.all([...running.values()].map(({ kill }) => kill())));

async function startParticipant(id: "B" | "C"): Promise<void> {
  const words = ["participant", "--id", id, "--listen", places[id], "--data", id, "--cert", `certs/${id}`];
  running.set(id, await startAyes(folder, words));
}

async function startCoordinator(...more: string[]): Promise<void> {
  const participants = `B=${places.B},C=${places.C}`;
  const words = [
    "coordinator",
    "--participants",
    participants,
    "--data",
    "a",
    "--port",
    String(port),
    "--cert",
    "certs/A",
  ];
  running.set("A", await startAyes(folder, [...words, ...more]));
}

async function kill(id: string): Promise<void> {
  await running.get(id)?.kill();
}

async function ask<Answer>(url: string, question: (cluster: ReturningCluster) => Promise<Answer>): Promise<Answer> {
  const cluster = await defaultDeadlines.connect(url, credentialsIn(join(folder, "certs/A")));
  return question(cluster).finally(() => cluster.close());
}

const COORDINATOR = `http://127.0.0.1:${port}`;
const statusOf = (id: "B" | "C"): Promise<Status> => ask(`https://${places[id]}`, (cluster) => cluster.status());
const phaseAt = async (id: "B" | "C", txn: string) =>
  (await statusOf(id)).inDoubt.find((doubt) => doubt.txn === txn)?.phases[id];

/** Begins a transaction, and waits until both participants have come to this phase of it. */
async function begin(txn: string, value: number, how: { protocol?: "3pc"; phase?: string } = {}) {
  const { protocol = "2pc", phase = "prepared" } = how;
  const cluster = await defaultDeadlines.connect(COORDINATOR);
  const asked = cluster.put("balance", value, { id: txn, protocol, retry: false });
  const done = asked.then(({ outcome }) => outcome).finally(() => cluster.close());
  for (const id of IDS) await until(`${id} has ${phase}`, async () => (await phaseAt(id, txn)) === phase);
  return { done };
}

/** Waits until no participant is in doubt, and compares what each holds. */
async function settled(t: Test, balance: number | undefined): Promise<void> {
  for (const id of IDS) {
    await until(`${id} is not in doubt`, async () => (await statusOf(id)).inDoubt.length === 0);
    await until(`${id} is connected`, async () => (await stateOf(id)) === "up");
    t.match(await ask(COORDINATOR, (cluster) => cluster.get("balance", { replica: id })), { value: balance }, id);
  }
}

/** The state of a participant as the coordinator sees it. */
const stateOf = async (id: string) =>
  (await ask(COORDINATOR, (cluster) => cluster.status())).nodes.find((node) => node.id === id)?.state;

await runAyes(folder, ["cert", "A=127.0.0.1", "B=127.0.0.1", "C=127.0.0.1"]);
await Promise.all([startParticipant("B"), startParticipant("C"), startCoordinator("--delay-ms", "3000")]);

t.test("killed between votes and decision, the coordinator leaves all prepared, and its restart ends it", async (t) => {
  const { done } = await begin("TX1", 1);
  await kill("A");
  t.equal(await done, "unknown");
  for (const id of IDS) {
    const { inDoubt, nodes } = await statusOf(id);
    t.match(await ask(`https://${places[id]}`, (cluster) => cluster.outcome("TX1")), { outcome: "undecided" }, id);
    t.match(inDoubt, [{ txn: "TX1", waitingFor: ["A"], phases: { [id]: "prepared" }, keys: ["balance"] }]);
    t.match(
      nodes.find((node) => node.id === "A"),
      { state: "silent" },
    );
  }
  await startCoordinator("--delay-ms", "3000");
  await settled(t, undefined);
  t.match(await ask(COORDINATOR, (cluster) => cluster.outcome("TX1")), { outcome: "aborted" });
});

t.test(
  "a participant that dies after its vote learns the outcome, also from a coordinator that died too",
  async (t) => {
    const { done } = await begin("TX2", 2);
    await kill("C");
    t.equal(await done, "committed");
    await kill("A");
    await startParticipant("C");
    await startCoordinator();
    await settled(t, 2);
  },
);

t.test("a participant that dies before its vote aborts the transaction", async (t) => {
  process.kill(running.get("C")?.pid ?? 0, "SIGSTOP");
  const cluster = await defaultDeadlines.connect(COORDINATOR);
  t.teardown(() => cluster.close());
  const asked = cluster.put("balance", 3, { id: "TX3", retry: false, deadlineMs: 60_000 });
  await until("B has voted", async () => (await phaseAt("B", "TX3")) === "prepared");
  await kill("C");
  t.match(await asked, { outcome: "aborted", why: { code: "unavailable", node: "C" } });
  await startParticipant("C");
  await settled(t, 2);
});

t.test("a machine that says nothing is let go, and found again when it speaks", async (t) => {
  const { pid = 0 } = running.get("B") ?? {};
  process.kill(pid, "SIGSTOP");
  await until("it is missed", async () => (await stateOf("B")) === "down");
  process.kill(pid, "SIGCONT");
  await until("it is found", async () => (await stateOf("B")) === "up");
  t.match(await ask(COORDINATOR, (cluster) => cluster.put("balance", 4)), { outcome: "committed" });
  await settled(t, 4);
});

t.test("all killed, they find each other in any order", async (t) => {
  for (const order of gateSample(["ABC", "CBA"])) {
    await Promise.all(["A", "B", "C"].map(kill));
    for (const id of order)
      await (id === "A" ? startCoordinator("--delay-ms", "3000", "--accept-unsafe-3pc") : startParticipant(id as "B"));
    await settled(t, 4);
  }
});

t.test("in three-phase commit the participants end without their coordinator what was pre-committed", async (t) => {
  const { done } = await begin("TX5", 5, { protocol: "3pc", phase: "precommitted" });
  await kill("A");
  t.equal(await done, "unknown");
  for (const id of IDS) await until(`${id} decides`, async () => (await statusOf(id)).inDoubt.length === 0);
  await startCoordinator();
  await settled(t, 5);
});

t.test("participants hide an expired key while their coordinator is down", async (t) => {
  const put = await ask(COORDINATOR, (cluster) => cluster.put("session", 1, { ttlMs: 2000, deadlineMs: 60_000 }));
  t.equal(put.outcome, "committed");
  await settled(t, 5);
  await kill("A");
  for (const id of IDS) {
    await ask(`https://${places[id]}`, async (cluster) => {
      await until(`${id} hides the key`, async () => (await cluster.get("session")).value === undefined);
      t.same([await cluster.count("session"), await cluster.keys("session")], [0, []], id);
    });
  }
});

t.test("who has no certificate of the authority, or that of another machine, is refused in words", async (t) => {
  const status = await runAyes(folder, ["status", "--url", `https://${places.B}`, "--ca", "certs/B/ca.pem"]);
  t.match(status, { code: 2, err: /did not present a certificate from the cluster's certificate authority/ });
  t.equal((await runAyes(folder, ["cert", "--out", "others", "A=127.0.0.1", "B=127.0.0.1"])).code, 0);
  const impostor = ["participant", "--id", "C", "--listen", "127.0.0.1:0", "--data", "d", "--cert", "certs/B"];
  t.match(await runAyes(folder, impostor), { code: 2, err: /was issued for node B, not for C/ });
});
