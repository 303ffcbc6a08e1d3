/** A cluster whose replicas are participants of their own, reached over lines: what it does, refuses, and survives. */

import { cpSync, statSync } from "node:fs";
import { until } from "../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import type { Status } from "../../runtime/api/cluster/status.js";
import type { LogEntry } from "../../runtime/api/log.js";
import { checkParticipants } from "../../runtime/cluster/machines/options.js";
import { type BackupEntry, readBackup } from "../../runtime/cluster/maintenance/backup/backup-format.js";
import { connectLink } from "../../runtime/connect-link.js";
import { type RunningParticipant, startParticipant } from "../../runtime/server/replica-server.js";
import { requireProof } from "../../runtime/validation/machine-addresses.js";
import { defaultDeadlines, GENEROUS, open } from "../fixture.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";

const folder = temporaryFolder(t);
const data = `${folder}/a`;
const running = new Map<string, RunningParticipant>();
const places: Record<string, string> = { B: "127.0.0.1:0", C: "127.0.0.1:0" };

/** Starts a participant where it was before. */
async function start(id: string, folderOf = id): Promise<void> {
  const listen = places[id] ?? "127.0.0.1:0";
  const participant = await startParticipant({ id, listen, data: `${folder}/${folderOf}` });
  places[id] = new URL(participant.url).host;
  running.set(id, participant);
}

async function stop(id: string): Promise<void> {
  await running.get(id)?.close();
  running.delete(id);
}

/** Asks a participant by itself. */
async function askAt<Answer>(id: string, question: (cluster: ReturningCluster) => Promise<Answer>): Promise<Answer> {
  const link = await connectLink(running.get(id)?.url ?? "");
  return question(link).finally(() => link.close());
}

const knownTo = (id: string): Promise<Status> => askAt(id, (link) => link.status());

const stateOf = async (cluster: Pick<ReturningCluster, "status">, id: string) =>
  (await cluster.status()).nodes.find((node) => node.id === id)?.state;

t.teardown(() => Promise.all([...running.keys()].map(stop)));
await Promise.all([start("B"), start("C")]);

t.test("they commit, and each tells what it knows", async (t) => {
  await t.rejects(knownTo("B"), /is waiting for its coordinator to connect/);
  const cluster = await defaultDeadlines.open({ data, participants: places });
  t.match(await cluster.transact([{ op: "put", key: "balance", value: 1000 }], { id: "TX1" }), {
    outcome: "committed",
  });
  // The read waits until C has applied the commit, which its status below must show.
  t.match(await cluster.get("balance", { replica: "C" }), { value: 1000 });
  t.match((await cluster.status()).nodes, [
    { id: "c1", host: "thread", state: "up" },
    { id: "B", host: "machine", state: "up" },
    { id: "C", host: "machine", state: "up" },
  ]);
  // It may hold the password of a register.
  t.equal(statSync(`${folder}/C/participant.json`).mode & 0o777, 0o600, "what C remembers is its owner's alone");
  const seen = await knownTo("C");
  t.match(seen, { cluster: (await cluster.status()).cluster, inDoubt: [] });
  t.match(seen.nodes[0], { id: "C", host: "thread", state: "up", details: { keys: 1 } });
  await cluster.close();
  t.match(await askAt("C", (link) => link.get("balance")), { value: 1000 }, "it reads without its coordinator");
  t.match(await askAt("C", (link) => link.verify()), { whole: true, nodes: [{ node: "C", keys: 1 }] });
  t.match(await askAt("C", (link) => link.outcome("TX1")), { outcome: "committed" });
  await t.rejects(
    askAt("C", (link) => link.outcome("TX0")),
    /Send the request to the coordinator, c1/,
  );
  await t.rejects(
    askAt("C", (link) => link.transact([{ op: "del", key: "balance" }])),
    /Send the request to the coordinator, c1/,
  );
  t.match((await knownTo("C")).nodes, [
    { id: "C", state: "up" },
    { id: "c1", state: "silent" },
    { id: "B", state: "up" },
  ]);
});

t.test("what needs all replicas on one machine is refused in words", async (t) => {
  const cluster = await defaultDeadlines.open({ data, participants: places });
  t.teardown(() => cluster.close());
  t.match(await cluster.files.write("a.txt", "small"), { outcome: "committed" });
  t.equal(await (await cluster.files.read("a.txt")).text(), "small");
  await t.rejects(cluster.compact(), { code: "invalid" });
  const entries: BackupEntry[] = [];
  for await (const entry of readBackup(cluster.backup())) entries.push(entry);
  t.match(entries[0], { shape: { replicas: ["B", "C"] } }, "a participant sends the backup, for as many replicas");
  await t.rejects(cluster.nodes.add(), { code: "invalid" });
  t.match(await cluster.verify(), {
    whole: true,
    nodes: [{ node: "c1" }, { node: "B", keys: 1 }, { node: "C", keys: 1 }],
    differences: [],
  });
  await t.rejects(cluster.put("a", 1, { protocol: "3pc" }), { code: "invalid", message: /--accept-unsafe-3pc/ });
});

t.test("a pause between the phases is added to every deadline", async (t) => {
  const cluster = await defaultDeadlines.open({ data, participants: places, delayMs: 2000 });
  t.teardown(() => cluster.close());
  const add = (value = 0) => Number(value) + 1;
  t.match(await cluster.update("paused", add, { deadlineMs: 1900 }), { outcome: "committed", value: 1 });
});

t.test("a participant that is away stops writes, and is found again", async (t) => {
  const cluster = await defaultDeadlines.open({ data, participants: places });
  t.teardown(() => cluster.close());
  await stop("B");
  await until("it is missed", async () => (await stateOf(cluster, "B")) === "down");
  t.match(await cluster.put("balance", 1, { retry: false }), {
    outcome: "aborted",
    why: { code: "unavailable", node: "B" },
  });
  t.match(await cluster.get("balance"), { value: 1000 }, "reads go on");
  await t.rejects(cluster.verify(), { code: "unavailable", message: /B is unavailable/ });
  await start("B");
  await until("it is back", async () => (await stateOf(cluster, "B")) === "up");
  t.match(await cluster.put("balance", 2), { outcome: "committed" });
});

t.test("a coordinator opens while a participant is away, and while both are", async (t) => {
  await Promise.all([stop("B"), stop("C")]);
  const cluster = await defaultDeadlines.open({ data, participants: places });
  t.teardown(() => cluster.close());
  t.equal(await stateOf(cluster, "B"), "down");
  await Promise.all([start("B"), start("C")]);
  await until(
    "both are back",
    async () => (await stateOf(cluster, "B")) === "up" && (await stateOf(cluster, "C")) === "up",
  );
  t.match(await cluster.get("balance"), { value: 2 });
});

t.test("a participant serves only its own cluster, with its own name and data", async (t) => {
  const another = defaultDeadlines.open({ data: `${folder}/another`, participants: places });
  await t.rejects(another, { code: "foreign-store", message: /belongs to another cluster/ });
  const misnamed = { B: places.C ?? "", C: places.B ?? "" };
  await t.rejects(defaultDeadlines.open({ data: `${folder}/misnamed`, participants: misnamed }), {
    message: /the participant at this address is ., not/,
  });
  await t.rejects(defaultDeadlines.open({ data, participants: { ...places, D: places.C ?? "" } }), {
    code: "wrong-cluster",
  });
  await stop("B");
  await t.rejects(defaultDeadlines.open({ data: `${folder}/B` }), {
    code: "wrong-cluster",
    message: /ayes participant/,
  });
  await t.rejects(startParticipant({ id: "C", listen: "127.0.0.1:0", data: `${folder}/B` }), { code: "wrong-cluster" });
  await t.rejects(startParticipant({ id: "B", listen: "127.0.0.1:0", data }), { code: "wrong-cluster" });
  await start("B");
});

t.test("a coordinator that comes back with an older log is refused", async (t) => {
  cpSync(data, `${folder}/copy`, { recursive: true });
  const newer = await defaultDeadlines.open({ data, participants: places });
  t.match(await newer.put("balance", 2), { outcome: "committed" });
  await newer.close();
  const older = defaultDeadlines.open({ data: `${folder}/copy`, participants: places });
  await t.rejects(older, { code: "stale-store", message: /the data folder of coordinator c1 is an outdated copy/ });
});

t.test("a participant that has lost its folder gets a copy of another one", async (t) => {
  await stop("B");
  await start("B", "emptied");
  const damages: string[] = [];
  const log = ({ event, says }: LogEntry) => event === "node-damaged" && damages.push(says);
  const cluster = await defaultDeadlines.open({ data, participants: places, log });
  t.teardown(() => cluster.close());
  const [, lost] = (await cluster.status()).nodes;
  t.match(lost, { id: "B", state: "gave-up", reason: /participant B has lost its data/, next: /ayes repair B/ });
  await t.rejects(cluster.repair("C"), { code: "invalid", message: /C is up/ });
  t.match(await cluster.repair("B"), { node: "B", source: "C" });
  t.match(damages, [/participant B has lost its data/], "a repair is no damage");
  t.match(await cluster.get("balance", { replica: "B" }), { value: 2 });
  t.match(await cluster.put("balance", 3), { outcome: "committed" });
  await stop("B");
  await start("B", "emptied");
  await until("it is back by itself", async () => (await stateOf(cluster, "B")) === "up");
  t.match(await cluster.get("balance", { replica: "B" }), { value: 3 });
});

t.test("another machine takes the place of one that is lost, and the lost one is not heard again", async (t) => {
  const cluster = await defaultDeadlines.open({ data, participants: places });
  const before = { ...places };
  const replace = (at?: string) => cluster.nodes.replace("B", { at });
  await t.rejects(replace("127.0.0.1:1"), {
    code: "invalid",
    message: /B is still running at .*\. Stop it there permanently/,
  });
  await stop("B");
  await until("it is missed", async () => (await stateOf(cluster, "B")) === "down");
  await t.rejects(replace(), { code: "unavailable", message: /nothing is listening there.*Nothing was changed/ });
  await t.rejects(replace(places.C), { code: "unavailable", message: /the participant at this address is C/ });
  places.B = "127.0.0.1:0";
  await start("B", "another-machine");
  t.match(await replace(places.B), { node: "B", source: "C", keys: 2 });
  t.match(await cluster.put("balance", 4), { outcome: "committed" });
  await cluster.close();

  const said: string[] = [];
  const log = ({ event, says }: LogEntry) => said.push(`${event} ${says}`);
  const old = await startParticipant({ id: "B", listen: before.B ?? "", data: `${folder}/emptied`, log });
  t.teardown(() => old.close());
  await until("C refuses it", () => said.some((line) => /^neighbour-refuses .*C expects B at/.test(line)));
  const again = await defaultDeadlines.open({ data, participants: before, log });
  t.ok(said.some((line) => line.startsWith("participant-moved B was replaced and is now at")));
  t.teardown(() => again.close());
  t.match(await again.get("balance", { replica: "B" }), { value: 4 }, "an address that was given up is not used again");
  t.match(await again.put("balance", 5), { outcome: "committed" });
  t.match(await askAt("B", (link) => link.get("balance")), { value: 5 });
  await stop("B");
  await until("it is missed again", async () => (await stateOf(again, "B")) === "down");
  const stale = again.nodes.replace("B", { at: before.B });
  await t.rejects(stale, { code: "unavailable", message: /participant B already has data in/ });
});

t.test("beyond this computer nothing is reached or served without certificates", async (t) => {
  // These look at addresses and dial nothing.
  t.throws(() => requireProof("10.0.0.2:8001", false), { code: "invalid", message: /ayes cert/ });
  t.throws(() => checkParticipants({ participants: { B: "10.0.0.2:8001" } }), {
    code: "invalid",
    message: /ayes cert/,
  });
  t.throws(() => checkParticipants({ participants: { B: "10.0.0.2" } }), { code: "invalid", message: /HOST:PORT/ });
  t.doesNotThrow(() => checkParticipants({ participants: { B: "127.0.0.1:8001", C: "[::1]:8002" } }));
});

t.test("a participant does not deny a retry that has committed under an idempotency key", async (t) => {
  const participants: Record<string, string> = {};
  for (const id of ["D", "E"]) {
    const participant = await startParticipant({ id, listen: "127.0.0.1:0", data: `${folder}/keyed-${id}` });
    running.set(id, participant);
    participants[id] = new URL(participant.url).host;
  }
  const cluster = await open({ data: `${folder}/keyed`, participants });
  t.teardown(() => cluster.close());
  const headers = { "idempotency-key": "order" };
  const body = JSON.stringify({ operations: [{ op: "add", key: "paid", delta: 1 }], ...GENEROUS });
  const pay = () =>
    cluster.dashboard({ authorize: () => true })(
      new Request("http://127.0.0.1/v1/transactions", { method: "POST", headers, body }),
    );
  await cluster.validate("E", { rule: "no-next" });
  t.equal((await pay()).status, 409);
  t.equal((await pay()).status, 200);
  await cluster.close();
  t.match(await askAt("D", (link) => link.outcome("order")), { outcome: "committed" });
});
