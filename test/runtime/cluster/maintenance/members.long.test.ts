/** Replicas are added, removed and replaced while clients write: nobody is refused, nothing is lost, and all agree. */

import { randomBytes } from "node:crypto";
import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { nodeOf } from "../../../../cli/prove/torture/nodes.js";
import { until } from "../../../../cli/terminal/polling.js";
import type { Status } from "../../../../runtime/api/cluster/status.js";
import { defaultDeadlines, serve } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";
import { Writers } from "./members.js";

const LARGE = 200_000;
const data = temporaryFolder(t);
const cluster = await defaultDeadlines.open({ data, chaos: true });
const serving = await serve(cluster);
const url = `http://127.0.0.1:${serving.port}`;
t.teardown(async () => {
  await serving.close();
  await cluster.close();
});

const names = ({ nodes }: Status) => nodes.map(({ id }) => id).join(" ");
const post = async (path: string, body: object, headers = {}) => {
  const type = { "content-type": "application/json", ...headers };
  const answer = await fetch(`${url}${path}`, { method: "POST", headers: type, body: JSON.stringify(body) });
  return { status: answer.status, body: (await answer.json()) as Record<string, unknown> };
};
const MEANT = { "x-ayes": "nodes" };

t.test("under load, embedded, over a link and over HTTP", async (t) => {
  const file = randomBytes(LARGE);
  await cluster.files.write("before", file);
  const staged = await cluster.files.stage(randomBytes(LARGE));
  const writers = new Writers(cluster);
  const upload = await cluster.traffic.beginUpload({});
  await cluster.traffic.upload(upload, file);
  t.match(await cluster.nodes.add(), { node: "n4", source: "n1", contents: 1, lost: undefined });
  const ended = await cluster.traffic.endUpload(upload);
  const both = [
    { op: "writeFile", path: "staged-before", content: staged },
    { op: "writeFile", path: "half-sent", content: ended },
  ] as const;
  t.match(await cluster.transact(both), { outcome: "committed" }, "what was on its way reached the newcomer too");
  const remote = await defaultDeadlines.connect(url);
  t.teardown(() => remote.close());
  t.match(await remote.nodes.replace("n2"), { node: "n2", kept: /n2\.replaced-/ });
  t.match(await post("/v1/nodes/n1/remove", {}, MEANT), { status: 200, body: { node: "n1" } });
  await writers.stop();
  t.same([...writers.refused], [], "no transaction was refused");
  t.equal(names(await cluster.status()), "c1 n2 n3 n4");
  for (const replica of ["n2", "n3", "n4"]) t.same(await writers.wrongAt(replica), [], replica);
  t.match(await cluster.verify(), { whole: true });
});

t.test("a watch from a position that only a guest had reached misses nothing", async (t) => {
  await cluster.nodes.add("n9");
  const { position = "" } = await cluster.get("before", { replica: "n9" });
  await cluster.nodes.remove("n9");
  for (const node of ["c1", "n2", "n3", "n4"]) await cluster.crash(node);
  const { txn, outcome } = await cluster.put("after", 1, { deadlineMs: 60_000 });
  t.equal(outcome, "committed");
  for await (const event of cluster.watch({ since: position, prefix: "after" })) {
    t.equal(event.txn, txn);
    break;
  }
});

t.test("a dead replica stops all writes until it is removed or replaced", async (t) => {
  await cluster.crash("n3", { restart: false });
  t.match(await cluster.put("a", 1), { outcome: "aborted", why: { code: "unavailable", node: "n3" } });
  t.match(await cluster.nodes.remove("n3"), { node: "n3", kept: join(data, "nodes", "n3") });
  t.match(await cluster.put("a", 2), { outcome: "committed" });
  await cluster.crash("n4", { restart: false });
  rmSync(join(data, "nodes", "n4"), { recursive: true });
  t.match(await cluster.nodes.replace("n4"), { node: "n4", source: "n2", kept: undefined });
  t.match(await cluster.put("a", 3), { outcome: "committed" });
  t.match(await cluster.nodes.add("n3"), { node: "n3", kept: /n3\.removed-/ }, "its old folder is not opened");
  for (const replica of ["n2", "n3", "n4"]) t.match(await cluster.get("a", { replica }), { value: 3 }, replica);
});

t.test("what is in doubt is named, and nothing has changed", async (t) => {
  await cluster.crash("c1", { at: "after-decision", restart: false });
  const answer = cluster.put("doubt", 1, { id: "the-one", deadlineMs: 120_000 });
  await until("all replicas promised", async () => (await cluster.locks()).length === 3);
  await until("the coordinator is away", async () => nodeOf(await cluster.status(), "c1").state === "held");
  await t.rejects(cluster.nodes.remove("n2"), { code: "in-doubt", message: /the-one is prepared at n2.*c1/ });
  const folders = () => readdirSync(join(data, "nodes")).sort();
  const before = folders();
  await t.rejects(cluster.nodes.add("n5"), { code: "in-doubt" });
  await t.rejects(cluster.nodes.replace("n2"), { code: "in-doubt" });
  t.same(folders(), before, "the copies for the refused changes take no space");
  t.equal(names(await cluster.status()), "c1 n2 n4 n3");
  await cluster.restart("c1");
  t.match(await answer, { outcome: "committed" });
  t.match(await cluster.put("doubt", 2), { outcome: "committed" });
});

t.test("what cannot be is refused, and changes nothing", async (t) => {
  const { nodes } = cluster;
  const before = readFileSync(join(data, "cluster.json"), "utf8");
  await t.rejects(nodes.remove("c1"), {
    code: "invalid",
    message: /it is a coordinator, and its log is the only record/,
  });
  await t.rejects(nodes.replace("c1"), { code: "invalid" });
  await t.rejects(nodes.remove("n9"), { code: "no-such-node", message: /The nodes are c1, n2, n4, n3/ });
  await t.rejects(nodes.add("n2"), { code: "invalid", message: /a node named n2 already exists/ });
  for (const name of ["", "../n5", "N5", "n.5", "gateway", "constructor", "a".repeat(17), 5]) {
    await t.rejects(nodes.add(name as string), { code: "invalid" }, String(name));
  }
  const adding = nodes.add("n5");
  await t.rejects(nodes.remove("n2"), { code: "changing", message: /add n5/ });
  await t.rejects(cluster.repair("n2", { force: true }), { code: "changing" });
  t.match((await cluster.status()).tasks, [{ what: "add n5" }], "status tells how far it is");
  await adding;
  await nodes.remove("n5");
  t.equal(readFileSync(join(data, "cluster.json"), "utf8"), before.replace(/\s+$/, "\n"));
  t.match(await post("/v1/nodes", {}), { status: 403 }, "it must be meant");
  t.match(await post("/v1/nodes", { name: "n5" }, MEANT), { status: 400 });
  t.match(await post("/v1/nodes/n9/replace", {}, MEANT), { status: 404 });
});

t.test("the last replica stays, and those that are opened again are the members", async (t) => {
  const folder = temporaryFolder(t);
  const small = await defaultDeadlines.open({ data: folder, replicas: 1 });
  await small.put("a", 1);
  await t.rejects(small.nodes.remove("n1"), {
    code: "invalid",
    message: /n1 cannot be removed, because it is the last replica/,
  });
  await t.rejects(small.nodes.replace("n1"), {
    code: "unavailable",
    message: /no running replica other than n1 has all the data/,
  });
  await small.nodes.add();
  await small.nodes.remove("n1");
  await small.close();
  const again = await defaultDeadlines.open({ data: folder, replicas: 1 });
  t.teardown(() => again.close());
  t.equal(names(await again.status()), "c1 n2");
  t.match(await again.get("a"), { value: 1 });
  t.ok(existsSync(join(folder, "nodes", "n1")), "the old folder is still there");
});
