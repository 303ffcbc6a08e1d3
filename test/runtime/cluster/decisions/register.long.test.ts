/** A cluster whose decisions are in etcd: nobody waits for a dead coordinator, and a late one obeys. */

import { until } from "../../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import type { OpenOptions } from "../../../../runtime/api/cluster/open-options.js";
import type { Result } from "../../../../runtime/api/operations.js";
import { runAyes } from "../../../cli/ayes.js";
import { newAuthority, serverCertificate } from "../../../contract/certificates.js";
import { defaultDeadlines } from "../../../fixture.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";

const folder = temporaryFolder(t);
const etcd = NO_ETCD ? undefined : await EtcdServer.start(1);
t.teardown(() => etcd?.stop());
const register = etcd?.url("register") ?? "";

async function opened(t: Test, options: OpenOptions): Promise<ReturningCluster> {
  const cluster = await defaultDeadlines.open({ register, chaos: true, ...options });
  t.teardown(() => cluster.close());
  return cluster;
}

async function phasesIn(cluster: ReturningCluster): Promise<string[]> {
  return (await cluster.status()).inDoubt.flatMap(({ phases }) => Object.values(phases));
}

t.test("the coordinator is killed after the votes, and the participants finish", { skip: NO_ETCD }, async (t) => {
  const cluster = await opened(t, { temporary: true, hosts: "processes" });

  async function finished(txn: string, outcome: string, value: number | undefined, told: Promise<Result>) {
    await until("the participants have finished alone", async () => {
      const { nodes, inDoubt } = await cluster.status();
      return nodes.find(({ id }) => id === "c1")?.state !== "up" && inDoubt.length === 0;
    });
    for (const replica of ["n1", "n2", "n3"]) t.equal((await cluster.get(txn, { replica })).value, value, replica);
    t.match(await told, { outcome }, "the client is told by a participant");
    await cluster.cut("c1", "register", false);
    await cluster.restart("c1");
    t.match(await cluster.outcome(txn), { outcome }, "the coordinator learns it from the register");
  }

  await cluster.crash("c1", { at: "after-decision", txn: "decided", restart: false });
  await finished("decided", "committed", 1, cluster.put("decided", 1, { id: "decided" }));
  await cluster.cut("c1", "register");
  const told = cluster.put("undecided", 1, { id: "undecided" });
  await until("c1 wants to commit", async () => (await phasesIn(cluster)).includes("asking"));
  await cluster.crash("c1", { restart: false });
  await finished("undecided", "aborted", undefined, told);
});

t.test("a coordinator that slept obeys its participants", { skip: NO_ETCD }, async (t) => {
  const cluster = await opened(t, { temporary: true, hosts: "processes" });
  await cluster.cut("c1", "register");
  const told = cluster.put("a", 1, { id: "late", deadlineMs: 2000 });
  await until("c1 wants to commit", async () => (await phasesIn(cluster)).includes("asking"));
  await cluster.pause("c1");
  await until("the participants have given up", async () => !(await phasesIn(cluster)).includes("prepared"));
  t.equal((await cluster.get("a")).value, undefined);
  await cluster.cut("c1", "register", false);
  await cluster.resume("c1");
  await until("c1 obeys", async () => (await cluster.outcome("late")).outcome === "aborted");
  t.not((await told).outcome, "committed");
});

t.test("over TLS, with an authority of one's own", { skip: NO_ETCD }, async (t) => {
  const authority = await newAuthority("test");
  const secured = await EtcdServer.start(1, { certificate: await serverCertificate(["127.0.0.1"], authority) });
  t.teardown(() => secured.stop());
  const there = secured.url().replace("etcd:", "etcds:");
  await t.rejects(defaultDeadlines.open({ temporary: true, register: there }), { message: /certificate/ });
  const cluster = await opened(t, { temporary: true, register: there, registerCa: authority.certificate });
  t.match(await cluster.put("a", 1), { outcome: "committed" });
});

t.test("while etcd is away transactions wait, and entries go in the end", { skip: NO_ETCD }, async (t) => {
  const cluster = await opened(t, { temporary: true });
  const { cluster: name, register: isKept } = await cluster.status();
  t.ok(isKept, "the status says that there is a register");
  t.match(await cluster.put("a", 1), { outcome: "committed" });
  t.match(await cluster.get("a", { replica: "n1" }), { value: 1 });
  etcd?.members[0]?.pause();
  const told = cluster.put("a", 2);
  t.match(await cluster.get("a", { replica: "n1", read: "committed" }), { value: 1 });
  etcd?.members[0]?.resume();
  t.match(await told, { outcome: "committed" });
  const client = etcd?.client("register");
  t.teardown(() => client?.close());
  await until("no entry is left", async () => {
    const answer = await client?.transact({ do: [{ get: `register/${name}/`, end: `register/${name}0` }] });
    return answer?.found[0]?.entries.map(({ key }) => key).join() === `register/${name}/mark`;
  });
});

t.test("a cluster is opened with its own register only", { skip: NO_ETCD }, async (t) => {
  const data = `${folder}/with`;
  await (await defaultDeadlines.open({ data, register })).close();
  await t.rejects(defaultDeadlines.open({ data }), {
    code: "wrong-cluster",
    message: /uses an external decision log \(register\)\. Pass its address with `--register/,
  });
  t.match(await runAyes(folder, ["backup", data, "saved", "--register", register]), { code: 0 });
  t.match(await runAyes(folder, ["export", data], { AYES_REGISTER: register }), { code: 0, out: /"end"/ });
  const lost = await defaultDeadlines.open({ data, register: etcd?.url("other") });
  t.match(await lost.get("a"), { value: undefined }, "without its decisions it reads");
  t.match(
    await lost.put("a", 0, { deadlineMs: 2000 }),
    { outcome: "unknown" },
    "and an empty one is never made its own",
  );
  await lost.close();
  const cluster = await defaultDeadlines.open({ data, register });
  t.match(await cluster.put("a", 1), { outcome: "committed" });
  await cluster.close();
  await (await defaultDeadlines.open({ data: `${folder}/without` })).close();
  await t.rejects(defaultDeadlines.open({ data: `${folder}/without`, register }), {
    message: /can be set only for a new cluster/,
  });
});

t.test("what can have no register is refused before anything is made", async (t) => {
  for (const [options, message] of [
    [{ register: "etcd" }, /the etcd URL is not valid/],
    [{ register: "etcd://127.0.0.1:1", protocol: "3pc" }, /works only with two-phase commit/],
    [{ register: "etcd://127.0.0.1:1", membership: "up-set" }, /works only with two-phase commit/],
  ] as const) {
    await t.rejects(defaultDeadlines.open({ data: `${folder}/none`, ...options }), { code: "invalid", message });
  }
});
