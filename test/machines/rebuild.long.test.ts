/** A coordinator is rebuilt from its participants, and its predecessor decides nothing afterwards. */

import { once } from "node:events";
import { cpSync, readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { nodeOf } from "../../cli/prove/torture/nodes.js";
import { until } from "../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import type { OpenOptions } from "../../runtime/api/cluster/open-options.js";
import type { LogEntry } from "../../runtime/api/log.js";
import { changeTokens } from "../../runtime/cluster/data-folder/token-file.js";
import { adoptCluster } from "../../runtime/cluster/machines/rebuild.js";
import { verifyBackup } from "../../runtime/cluster/maintenance/backup/verified-backup.js";
import { startParticipant } from "../../runtime/server/replica-server.js";
import { runAyes, startAyes } from "../cli/ayes.js";
import { Shell } from "../cli/shell.js";
import { silentUrl } from "../contract/ports.js";
import { open, settled } from "../fixture.js";
import { gateSample, sample } from "../sample.js";
import { EtcdProxy } from "../servers/etcd-proxy.js";
import { EtcdServer, NO_ETCD } from "../servers/etcd-server.js";
import { FaultProxy } from "../servers/fault-proxy.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";

type Machine = { at: string; port: number; stop(): Promise<void>; restart(): Promise<Machine> };

async function machine(t: Test, id: string, data = temporaryFolder(t), listen = "127.0.0.1:0"): Promise<Machine> {
  const { url, close } = await startParticipant({ id, listen, data });
  let closed: Promise<void> | undefined;
  const stop = () => (closed ??= close());
  t.teardown(stop);
  const at = new URL(url).host;
  return { at, port: Number(new URL(url).port), stop, restart: () => stop().then(() => machine(t, id, data, at)) };
}

/** The participants B and C, and a way to open their coordinator. */
async function site(t: Test) {
  const [b, c] = await Promise.all([machine(t, "B"), machine(t, "C")]);
  const participants = { B: b.at, C: c.at };
  const events: LogEntry[] = [];
  const opened = async (data: string, more: OpenOptions = {}) => {
    const cluster = await open({ data, participants, log: (entry) => events.push(entry), ...more });
    t.teardown(() => cluster.close());
    return cluster;
  };
  return { b, c, participants, opened, last: (name: string) => events.findLast(({ event }) => event === name) };
}

/** Addresses that lead through proxies. `cut` resolves with the functions that heal the partition. */
async function partitionable(t: Test, b: Machine, c: Machine) {
  const proxies = await Promise.all([b, c].map(({ port }) => FaultProxy.to(port)));
  t.teardown(() => proxies.map((proxy) => proxy.close()));
  const [B = "", C = ""] = proxies.map(({ url }) => new URL(url).host);
  const cut = async () => {
    const nowhere = Number(new URL(await silentUrl()).port);
    return proxies.map((proxy) => {
      const [{ target }, end] = [proxy, proxy.mute("both")];
      proxy.target = nowhere;
      return () => {
        proxy.target = target;
        end();
      };
    });
  };
  return { participants: { B, C }, cut };
}

const pay = (cluster: ReturningCluster, id: string, more = {}) =>
  cluster.transact([{ op: "add", key: "paid", delta: 1 }], { id, ...more });

const FAULTS: Record<string, (data: string) => void> = {
  "an empty folder": (data) => rmSync(data, { recursive: true }),
  "a damaged log": (data) => truncateSync(`${data}/nodes/c1/lmdb/data.mdb`, 4096),
  "a damaged cluster.json": (data) => writeFileSync(`${data}/cluster.json`, "{"),
  "a missing cluster.json": (data) => rmSync(`${data}/cluster.json`),
  "a missing node": (data) => rmSync(`${data}/nodes`, { recursive: true }),
};

t.test("a rebuilt coordinator requires tokens if its predecessor did, also in a backup of a participant", async (t) => {
  const [stored, data] = [temporaryFolder(t), `${temporaryFolder(t)}/a`];
  const b = await machine(t, "B", stored);
  const isNoted = (): unknown => JSON.parse(readFileSync(`${stored}/participant.json`, "utf8")).requiresTokens;
  const first = await open({ data, participants: { B: b.at } });
  await first.put("a", 1);
  await changeTokens(data, () => [{ name: "ann", role: "admin", digest: "1".repeat(64), createdAt: 0 }]);
  await until("the participant knows of the token", () => isNoted() === true);
  await first.close();
  rmSync(data, { recursive: true });
  await runAyes(stored, ["backup", `${stored}/nodes/B`, "saved"]);
  t.equal((await verifyBackup(`${stored}/saved`, { what: "verify", done: 0, of: 0 })).beginning.requiresTokens, true);

  const words = ["coordinator", "--participants", `B=${b.at}`, "--data", data, "--port", "0", "--rebuild"];
  const { ready, kill } = await startAyes(stored, words);
  const url = ready.replace("ready ", "").trim();
  t.teardown(kill);
  const refusal = await fetch(`${url}/v1/keys/a`);
  t.match([refusal.status, await refusal.text()], [401, /ayes token add/]);
  await changeTokens(data, () => [], "allowed");
  await until("a write commits", async () => (await fetch(`${url}/v1/keys/a`, { method: "DELETE" })).ok);
  await until("the participant knows that the server is open", () => isNoted() === false);
});

t.test("versions, positions, ids, files and validators outlast each kind of loss", async (t) => {
  const { b, opened, last } = await site(t);
  const data = `${temporaryFolder(t)}/a`;
  let cluster = await opened(data);
  await cluster.validate("B", { rule: "minimum", keys: "paid", least: 0 });
  await cluster.files.write("f", Buffer.alloc(100_000, 1));
  await b.restart();
  await until("B is back", async () => (await cluster.put("probe", 1)).outcome === "committed");
  for (const [round, [name, strike]] of gateSample(sample(Object.entries(FAULTS)), { outerStride: 2 }).entries()) {
    const id = `payment-${round}`;
    t.match(await pay(cluster, id), { outcome: "committed" });
    const { value, version } = await cluster.get("paid");
    const { position } = await cluster.changes();
    await cluster.put("unseen", round);
    await cluster.close();
    strike(data);
    await t.rejects(opened(data), { message: /--rebuild/ }, `${name} is refused`);

    cluster = await opened(data, { rebuild: true });
    t.match(await cluster.put("other", 1, { id }), { outcome: "aborted", why: { code: "id-reused" } });
    t.match(await pay(cluster, id), { outcome: "committed" });
    t.match(await cluster.get("paid"), { value, version }, `after ${name}, the payment does not run again`);
    await cluster.put("later", round);
    const seen = () => cluster.changes({ since: position }).then(({ events }) => JSON.stringify(events));
    await until("the watch has both writes", async () => /"unseen".*"later"/.test(await seen()));
    t.match(await cluster.put("paid", -1), { outcome: "aborted", why: { code: "vetoed", node: "B" } });
    await settled(cluster);
  }
  t.equal((await (await cluster.files.read("f")).bytes()).length, 100_000);
  t.equal(last("rebuild-unneeded"), undefined);

  await cluster.close();
  const stored = readdirSync(`${data}/nodes`);
  cluster = await opened(data, { rebuild: true });
  t.match(last("rebuild-unneeded"), { level: "warn" });
  t.same(readdirSync(`${data}/nodes`), stored, "a current folder stays as it is");
  await cluster.close();
  await t.rejects(opened(data, { rebuild: true, replicas: 3 }), { code: "wrong-cluster" }, "a wrong option");
  t.match(await (await opened(data)).put("a", 1), { outcome: "committed" }, "the next start needs no flag");
});

t.test("a wrong list is refused by name, and changes nothing", async (t) => {
  const { b, c, participants, opened } = await site(t);
  const [d, empty, newC] = await Promise.all([machine(t, "D"), machine(t, "D"), machine(t, "C")]);
  const first = await opened(temporaryFolder(t));
  await first.nodes.add("D", { at: d.at });
  const data = temporaryFolder(t);
  const refuses = (list: Record<string, string>, message: RegExp, more = {}) =>
    t.rejects(opened(data, { rebuild: true, participants: list, ...more }), { message }, `${message}`);
  const all = { ...participants, D: d.at };
  await refuses(participants, new RegExp(`lacks D.*B=${b.at},C=${c.at},D=${d.at}`));
  await refuses({ ...all, E: empty.at }, /E is not a member/);
  await refuses({ ...all, D: empty.at }, /cannot ask D .* its data folder is empty/);
  await refuses({ ...all, B: c.at }, /cannot ask B .* is C, not B/);
  await refuses({ ...all, D: new URL(await silentUrl()).host }, /cannot ask D .* nothing is listening/);
  await refuses(all, /the coordinator of participant B is c1, not A/, { id: "A" });
  await refuses(all, /without an external decision log/, { register: "etcd://127.0.0.1:1/none" });
  t.same(readdirSync(data), [], "the folder is still empty");

  await c.stop();
  await until("C is down", async () => nodeOf(await first.status(), "C").state !== "up");
  await first.nodes.replace("C", { at: newC.at });
  await c.restart();
  await refuses(all, new RegExp(`from before C was replaced.*C=${newC.at}`));
  t.match(await first.put("a", 1), { outcome: "committed" }, "the coordinator was not disturbed");

  const other = temporaryFolder(t);
  await (await open({ data: other, replicas: 1 })).close();
  const own = { rebuild: true, participants: { ...all, C: newC.at } };
  await t.rejects(opened(other, own), { code: "wrong-cluster", message: /another cluster/ });
  const foreign = temporaryFolder(t);
  writeFileSync(`${foreign}/participant.json`, "{}");
  await t.rejects(opened(foreign, own), { code: "wrong-cluster", message: /another cluster or node/ });
  await t.rejects(open({ data: other, rebuild: true }), { code: "invalid", message: /ayes repair/ });
  t.match(await (await opened(data, own)).get("a"), { value: 1 });
});

t.test("a coordinator behind a partition commits, aborts and reads nothing", async (t) => {
  const { b, c, opened } = await site(t);
  const { participants, cut } = await partitionable(t, b, c);
  const data = temporaryFolder(t);
  const old = await opened(data, { participants });
  await old.put("a", "old");
  await settled(old);
  const { position: since } = await old.changes();
  await old.changes({ since, deadlineMs: 1 });
  const watched = (async () => {
    for await (const event of old.watch({ since })) return event;
    return undefined;
  })().catch((error: unknown) => error);
  const heal = await cut();
  const successor = await opened(temporaryFolder(t), { rebuild: true });
  await successor.put("a", "new");
  const checkOld = async (id: string) => {
    const soon = { deadlineMs: 500, retry: false };
    t.match(await pay(successor, id), { outcome: "committed" });
    t.match(await pay(old, id, soon), { outcome: "unknown" });
    await t.rejects(old.outcome(id), { code: /unavailable|timeout/ });
    await t.rejects(old.get("a", { deadlineMs: 500 }), { code: /unavailable|timeout/ });
    t.not((await old.put("a", "late", soon)).outcome, "committed");
  };
  await checkOld("during");
  for (const mend of heal) mend();
  await until("it has learned of its successor", async () =>
    /rebuilt on another data folder/.test(nodeOf(await old.status(), "c1").reason ?? ""),
  );
  t.match(nodeOf(await old.status(), "c1"), { next: /leave this one stopped/ });
  t.match(await watched, { code: "stale-store" }, "a watch does not miss the successor's commits in silence");
  await checkOld("after");
  await t.rejects(old.repair("c1"), { code: "invalid" });
  await old.close();
  await t.rejects(opened(data), { code: "stale-store", message: /leave this one stopped/ });
  await t.rejects(opened(data, { rebuild: true }), { code: "stale-store", message: /is connected to it/ });
  t.match(await successor.put("b", 1), { outcome: "committed" });
  t.match(await successor.get("a"), { value: "new" });
});

t.test("the external decision log refuses the late claim of a replaced coordinator", { skip: NO_ETCD }, async (t) => {
  const etcd = await EtcdServer.start(1);
  const { proxy, url: register } = await EtcdProxy.before(etcd.url("lab"));
  const client = etcd.client("lab");
  t.teardown(() => etcd.stop());
  t.teardown(() => [client, proxy].map((part) => part.close()));
  const { b, c, opened, last } = await site(t);
  const { participants, cut } = await partitionable(t, b, c);
  const old = await opened(temporaryFolder(t), { participants, register });
  let [claims, isHeld] = [0, true];
  proxy.fault = ({ body }) => {
    const values = [...body.matchAll(/"value":"([^"]*)"/g)].map(([, value = ""]) => atob(value));
    if (!values.some((value) => value.includes('"committed"'))) return undefined;
    claims += 1;
    return isHeld ? { trouble: "503", isLate: false } : undefined;
  };
  const payment = pay(old, "late");
  await until("it has all votes", () => claims > 0);
  await cut();

  const successor = await opened(temporaryFolder(t), { rebuild: true, register });
  t.match(await successor.outcome("late"), { outcome: "aborted" }, "the participants have given up");
  const entries = () => client.transact({ do: [{ get: "register/", end: "register0" }] });
  await until("their entry is deleted", async () => !JSON.stringify(await entries()).includes("txn/late"));
  let hasEnded = false;
  void payment.then(() => (hasEnded = true));
  isHeld = false;
  await until("the claim has an answer", () => hasEnded || /was rebuilt/.test(last("register-away")?.says ?? ""));
  await old.close();
  t.match(await payment, { outcome: "unknown" });
  t.match(await pay(successor, "next"), { outcome: "committed" });
  t.match(await successor.get("paid"), { value: 1 });
});

t.test("after all machines went back to before a rebuild, the advice works", { skip: NO_ETCD }, async (t) => {
  const etcd = await EtcdServer.start(1);
  const client = etcd.client("lab");
  t.teardown(() => etcd.stop());
  t.teardown(() => client.close());
  const [today, yesterday] = [temporaryFolder(t), temporaryFolder(t)];
  let advice = "";
  const run = async (folder: string, rebuild: boolean, work: (cluster: ReturningCluster) => Promise<unknown>) => {
    const [b, c] = await Promise.all([machine(t, "B", `${folder}/b`), machine(t, "C", `${folder}/c`)]);
    const log = ({ says }: LogEntry) => (advice ||= /delete the keys that contain (\S+)/.exec(says)?.[1] ?? "");
    const participants = { B: b.at, C: c.at };
    const cluster = await open({ data: `${folder}/a`, participants, register: etcd.url("lab"), rebuild, log });
    await work(cluster).finally(() => cluster.close());
    await Promise.all([b.stop(), c.stop()]);
  };
  await run(today, false, (cluster) => pay(cluster, "kept"));
  cpSync(today, yesterday, { recursive: true });
  rmSync(`${today}/a`, { recursive: true });
  await run(today, true, (cluster) => pay(cluster, "lost"));
  await run(yesterday, false, async (cluster) => {
    const waiting = cluster.put("waiting", 1);
    await until("the log has advice", () => advice !== "");
    const { found } = await client.transact({ do: [{ get: advice, end: `${advice}~` }] });
    await client.remove(...found.flatMap(({ entries }) => entries.map(({ key }) => key)));
    await waiting;
    t.match(await pay(cluster, "next"), { outcome: "committed" });
    t.match(await cluster.get("paid"), { value: 2 });
  });
});

/** Each of these files marks a step of a rebuild. */
const KILL_AFTER = ["a/cluster.json", "b/participant.json", "a/nodes", "a/nodes/c1"];

t.test("a rebuild that is killed can be repeated", async (t) => {
  const folder = temporaryFolder(t);
  const [b, c] = await Promise.all([machine(t, "B", `${folder}/b`), machine(t, "C")]);
  const options = { data: `${folder}/a`, participants: { B: b.at, C: c.at } };
  const words = `coordinator --rebuild --participants B=${b.at},C=${c.at} --data a --port 0`.split(" ");
  let cluster = await open(options);
  t.teardown(() => cluster.close());
  for (const [round, file] of gateSample(sample(KILL_AFTER), { outerStride: 2 }).entries()) {
    await pay(cluster, `payment-${round}`);
    await cluster.close();
    rmSync(options.data, { recursive: true });
    const changedAt = () => statSync(`${folder}/${file}`, { throwIfNoEntry: false })?.ctimeMs;
    const before = changedAt();
    const rebuilding = new Shell(t, folder).start(...words);
    const ended = once(rebuilding, "exit");
    await until(`the rebuild has changed ${file}`, () => changedAt() !== before);
    rebuilding.kill("SIGKILL");
    t.same(await ended, [null, "SIGKILL"]);

    cluster = await open({ ...options, rebuild: true });
    t.match(await pay(cluster, `payment-${round}`), { outcome: "committed" });
    t.match(await cluster.get("paid"), { value: round + 1 }, `after a kill at ${file}, no payment runs again`);
  }
});

t.test("a rebuild that has ended early can be repeated, here or elsewhere", async (t) => {
  const { participants, opened } = await site(t);
  const first = await opened(temporaryFolder(t));
  await pay(first, "once");
  await first.close();
  const [here, elsewhere] = [temporaryFolder(t), temporaryFolder(t)];
  for (const folder of [here, elsewhere]) await adoptCluster(folder, { participants }, undefined);
  await t.rejects(opened(elsewhere), { message: /--rebuild/ }, "this start fences the participants, and ends");
  const cluster = await opened(here, { rebuild: true });
  t.match(await pay(cluster, "once"), { outcome: "committed" });
  t.match(await cluster.get("paid"), { value: 1 });
});

t.test("the operator decides through the new coordinator what only the lost log knew", async (t) => {
  const { b, c, opened } = await site(t);
  const first = await opened(temporaryFolder(t), { chaos: true, delayMs: 60_000 });
  const writes = ["wanted", "unwanted"].map((id) => first.put(id, 1, { id }));
  await until("both are prepared everywhere", async () => {
    const prepared = (await first.doubt.list()).flatMap(({ logs }) =>
      logs.filter(({ proves }) => /voted yes/.test(proves)),
    );
    return prepared.filter(({ proves }) => /is prepared/.test(proves)).length === 4;
  });
  await first.crash("c1", { restart: false });
  await first.close();
  t.match(await Promise.all(writes), [{ outcome: "unknown" }, { outcome: "unknown" }]);

  const folder = temporaryFolder(t);
  const words = `coordinator --rebuild --quiet --participants B=${b.at},C=${c.at} --data a --port 0`;
  const server = await startAyes(folder, words.split(" "));
  t.teardown(server.kill);
  const ayes = (line: string) =>
    runAyes(folder, line.split(" "), { AYES_URL: server.ready.trim().replace("ready ", "") });
  t.match(server.log(), /only the lost log of c1 had their outcomes: .*wanted.*`ayes repair c1 force`/);
  t.match(await ayes("status"), { out: /`ayes repair c1 force`/ });
  t.match(await ayes("crash B"), { err: /chaos/ }, "the flag allows no faults");
  t.match(await ayes("doubt resolve unwanted abort --reason cancelled"), { code: 0 });
  t.match(await ayes("repair c1"), { err: /outcomes: wanted\./ });
  t.match(await ayes("repair c1 force"), { code: 0 });
  t.match(await ayes("tx --deadline 60000 put unwanted 2"), { code: 0 });
  t.match(await ayes("get wanted --deadline 60000"), { out: "1\n" });
  t.match(await ayes("outcome unwanted"), { out: /aborted/ });
});

t.test("`repair` mends a log that is damaged while the server runs", async (t) => {
  const { opened } = await site(t);
  const data = temporaryFolder(t);
  const cluster = await opened(data, { chaos: true });
  await pay(cluster, "once");
  await cluster.crash("c1", { restart: false });
  truncateSync(`${data}/nodes/c1/lmdb/data.mdb`, 4096);
  await t.rejects(cluster.restart("c1"), { code: "damaged-store" });
  t.match(nodeOf(await cluster.status(), "c1"), { next: /`ayes repair c1`/ });
  await cluster.repair("c1");
  t.match(await pay(cluster, "once"), { outcome: "committed" });
  t.match(await cluster.get("paid"), { value: 1 });
});
