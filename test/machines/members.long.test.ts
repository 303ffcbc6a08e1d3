/** Machines are added and removed, and those that have left neither vote nor serve ordinary reads. */

import { randomBytes } from "node:crypto";
import { nodeOf } from "../../cli/prove/torture/nodes.js";
import { until } from "../../cli/terminal/polling.js";
import { startParticipant } from "../../runtime/server/replica-server.js";
import { runAyes, startAyes } from "../cli/ayes.js";
import { Ledger, violationsOf } from "../crash/replicas/ledger.js";
import { connect, open } from "../fixture.js";
import { FaultProxy } from "../servers/fault-proxy.js";
import { temporaryFolder } from "../storage/folder.js";
import { contains, type Test, t } from "../tap.js";
import { Laboratory, NO_MACHINES } from "./laboratory.js";

const UNCONFIRMED = { code: "unavailable", message: /may have been removed/ };

async function machine(t: Test, id: string) {
  const events: string[] = [];
  const log = ({ event }: { event: string }) => void events.push(event);
  const { url, close } = await startParticipant({ id, listen: "127.0.0.1:0", data: temporaryFolder(t), log });
  t.teardown(close);
  return { url, events, at: new URL(url).host, port: Number(new URL(url).port) };
}

async function checkRetired(t: Test, url: string): Promise<void> {
  const client = await connect(url);
  const soon = { deadlineMs: 1000 };
  const reads: Promise<unknown>[] = [
    client.get("a", soon),
    client.count("", soon),
    client.files.read("f", soon),
    client.keys(""),
    client.changes(),
  ];
  await Promise.all(reads.map((read) => t.rejects(read, UNCONFIRMED)));
  t.match(await client.get("a", { read: "committed" }), { value: "old" });
  t.equal((await fetch(`${url}/readyz`)).status, 503);
  await client.close();
}

t.jobs = 3;

t.test("a new machine takes over from all the old ones under load", async (t) => {
  const [b, c, d] = await Promise.all([machine(t, "B"), machine(t, "C"), machine(t, "D")]);
  const options = { data: temporaryFolder(t), participants: { B: b.at, C: c.at } };
  const cluster = await open(options);
  t.teardown(() => cluster.close());
  const file = randomBytes(200_000);
  await cluster.files.write("f", file);
  await cluster.put("a", "old");
  await t.rejects(cluster.nodes.add("D"), { code: "invalid", message: /--at HOST:PORT/ });
  await t.rejects(cluster.nodes.add("D", { at: "nowhere" }), { code: "invalid", message: /HOST:PORT/ });
  await t.rejects(cluster.nodes.add("E", { at: d.at }), { message: /is D, not E. Nothing was changed/ });
  const ledger = new Ledger(cluster);
  t.match(await cluster.nodes.add("D", { at: d.at }), { node: "D", source: "B", contents: 1 });
  for (const node of ["B", "C"]) {
    const { committed } = ledger;
    await until("the clients write", () => ledger.committed > committed + 5);
    t.match(await cluster.nodes.remove(node), { node, kept: undefined });
  }
  await ledger.stop();
  await cluster.put("a", "new");
  await t.rejects(cluster.nodes.add("B", { at: b.at }), { message: /B already has data/ });
  await cluster.close();
  await Promise.all([b, c].map(({ url }) => checkRetired(t, url)));
  t.equal((await fetch(`${d.url}/v1/keys/a`)).status, 200, "the only member needs no witness");

  const again = await open(options);
  t.teardown(() => again.close());
  t.match((await again.status()).nodes, [{ id: "c1" }, { id: "D", state: "up" }]);
  await again.nodes.add("B", { at: (await machine(t, "B")).at });
  t.ok(file.equals(await (await again.files.read("f", { replica: "B" })).bytes()));
  t.same([...ledger.staleReads, ...(await violationsOf(again, ledger.told))], []);
});

t.test("a replaced machine that returns at the same address does not vote", async (t) => {
  const [b, old, fresh] = await Promise.all([machine(t, "B"), machine(t, "C"), machine(t, "C")]);
  const address = await FaultProxy.to(old.port);
  t.teardown(() => address.close());
  const cluster = await open({ data: temporaryFolder(t), participants: { B: b.at, C: new URL(address.url).host } });
  t.teardown(() => cluster.close());
  const moveTo = async (port: number) => {
    address.target = port;
    address.cut();
    await until("C is refused", async () => nodeOf(await cluster.status(), "C").state === "gave-up");
  };
  await cluster.put("a", "old");
  await cluster.get("a", { replica: "C" });
  await moveTo(fresh.port);
  await cluster.nodes.replace("C");
  const outages = (await cluster.status()).lives.filter(({ node, state }) => node === "B" && state === "held");
  t.same(outages, [], "the healthy replica has served throughout");
  t.match(await cluster.put("a", "new"), { outcome: "committed" });
  await moveTo(old.port);
  t.match(nodeOf(await cluster.status(), "C"), { reason: /from before C was replaced/ });
  await checkRetired(t, old.url);
  await until("the old machine knows", () => old.events.includes("participant-removed"));
});

t.test("a machine keeps its data at a new address, and logs its removal", async (t) => {
  const [b, c] = await Promise.all([machine(t, "B"), machine(t, "C")]);
  const before = await FaultProxy.to(c.port);
  const data = temporaryFolder(t);
  const cluster = await open({ data, participants: { B: b.at, C: new URL(before.url).host } });
  t.teardown(() => cluster.close());
  await cluster.put("a", "old");
  await before.close();
  await until("C is down", async () => nodeOf(await cluster.status(), "C").state === "down");
  const advice = contains(`keep its data folder, and restart the coordinator with C=${c.at} in --participants`);
  await t.rejects(cluster.nodes.replace("C", { at: c.at }), { message: advice });
  await cluster.close();
  const again = await open({ data, participants: { B: b.at, C: c.at } });
  t.teardown(() => again.close());
  t.match(await again.get("a", { replica: "C" }), { value: "old" });
  t.notOk(c.events.includes("participant-removed"));
  await again.nodes.remove("C");
  await until("C knows", () => c.events.includes("participant-removed"));
  t.notOk(b.events.includes("participant-removed"));
});

t.test("an export does not wait a minute for a coordinator that is down", async (t) => {
  const [b, folder] = [await machine(t, "B"), temporaryFolder(t)];
  const c = await machine(t, "C");
  const words = `coordinator --port 0 --participants B=${b.at},C=${c.at} --delay-ms 60000`;
  const coordinator = await startAyes(folder, words.split(" "));
  t.teardown(coordinator.kill);
  const [app, ...views] = await Promise.all(
    [coordinator.ready.trim().slice(6), b.url, c.url].map((url) => connect(url)),
  );
  t.teardown(() => Promise.all([app, ...views].map((client) => client?.close())));
  const written = app?.put("a", 1).then(({ outcome }) => outcome, String);
  for (const view of views) await until("it is prepared", async () => (await view.locks()).length > 0);
  await coordinator.kill();
  const { err } = await runAyes(folder, ["export", b.url]);
  t.match(err, /B cannot reach its coordinator, and has transactions in doubt \(1,.*ayes doubt/s);
  await app?.close();
  t.not(await written, "committed");
});

t.test(
  "two machines that are removed behind a partition do not confirm each other",
  { skip: NO_MACHINES },
  async (t) => {
    const folder = temporaryFolder(t);
    const laboratory = new Laboratory(t, ["A", "B", "C", "D"]);
    const at = (name: string) => `${laboratory.machine(name).address}:8001`;
    const type = (name: string, line: string) => {
      const place =
        name === "A"
          ? { AYES_URL: "http://127.0.0.1:8000" }
          : { AYES_URL: `https://${at(name)}`, AYES_CERT: `certs/${name}` };
      return runAyes(folder, line.split(" "), place, laboratory.machine(name).within);
    };
    const start = (name: string, line: string) =>
      startAyes(folder, `${line} --data ${name} --cert certs/${name}`.split(" "), {}, laboratory.machine(name).within);
    await type("A", `cert ${laboratory.machines.map(({ name, address }) => `${name}=${address}`).join(" ")}`);
    await Promise.all(["B", "C", "D"].map((name) => start(name, `participant --id ${name} --listen ${at(name)}`)));
    await start("A", `coordinator --port 8000 --participants B=${at("B")},C=${at("C")}`);
    t.match(await type("A", `node add D --at ${at("D")}`), { code: 0 });
    t.match(await type("A", "tx --deadline 60000 put a 1"), { code: 0 });
    t.match(await type("C", "get a --deadline 60000"), { out: "1\n" });
    for (const near of ["A", "B"]) {
      for (const far of ["C", "D"]) {
        laboratory.cut(near, far);
        laboratory.cut(far, near);
      }
    }
    for (const line of ["node remove C", "node remove D", "tx --deadline 60000 put a 2"])
      t.match(await type("A", line), { code: 0 }, line);
    const refused = { out: "", err: /may have been removed/ };
    t.match(await type("C", "get a --deadline 1000"), refused);
    laboratory.heal();
    t.match(await Promise.all(["C", "D"].map((name) => type(name, "get a"))), [refused, refused]);
    t.match(await type("B", "get a --deadline 60000"), { out: "2\n" });
  },
);
