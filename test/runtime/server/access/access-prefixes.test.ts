/** Tokens with prefixes see nothing of other keys, over HTTP and links. */

import { until } from "../../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import type { Key } from "../../../../runtime/api/operations.js";
import { connect } from "../../../fixture.js";
import { t } from "../../../tap.js";
import { COMMITTED } from "../../cluster/validators/ruled-cluster.js";
import { GuardedCluster } from "./guarded-cluster.js";

const guarded = await GuardedCluster.start();
const { cluster, serving } = guarded;
const FORBIDDEN = { code: "forbidden" };
const PREFIXES: Key[] = ["mine/", ["team", 7], "also/"];
const token = await guarded.add({ name: "part", role: "client", prefixes: PREFIXES });
const link = await connect(serving.url, { token });
t.teardown(() => link.close());

const OWN: Key[] = [["team", 7, "a"], ["team", 7, "b"], "also/1", "mine/1", "mine/2"];
const FOREIGN: Key[] = [["team", 6], ["team", 70], "alsb", "m", "mine", "mine0", "secret", "z"];
await cluster.transact(
  [...OWN, ...FOREIGN].map((key) => ({ op: "put", key, value: "x" })),
  { id: "setup" },
);
await cluster.files.write("mine/report.txt", "mine");
await cluster.files.write("secret/plan.txt", "secret");

async function scanned(seen: ReturningCluster, query: object): Promise<Key[]> {
  const keys: Key[] = [];
  for await (const { key } of seen.scanAll(query)) keys.push(key);
  return keys;
}

t.test("ranges hold nothing foreign, in both directions and page by page", async (t) => {
  t.same(await scanned(link, {}), OWN);
  t.same(await scanned(link, { limit: 1 }), OWN);
  t.same(await scanned(link, { reverse: true, limit: 1 }), OWN.toReversed());
  t.same(await scanned(link, { start: "also/1", end: "mine/2" }), ["also/1", "mine/1"]);
  t.same(await scanned(link, { prefix: "m" }), ["mine/1", "mine/2"]);
  t.same(await scanned(link, { prefix: ["team"] }), OWN.slice(0, 2));
  t.same(await link.keys(), OWN);
  t.same(await link.keys("", 3), OWN.slice(0, 3));
  t.same(await link.keys("mine/1"), ["mine/1"]);
  await t.rejects(scanned(link, { prefix: "secret" }), FORBIDDEN);
  await t.rejects(scanned(link, { start: "n", end: "z" }), FORBIDDEN);
  await t.rejects(link.keys("secret"), FORBIDDEN);
});

t.test("whether a foreign key exists cannot be found out", async (t) => {
  const messages = new Set<string>();
  for (const key of ["secret", "nothing"]) {
    for (const ask of [
      () => link.get(key),
      () => link.put(key, 1),
      () => link.del(key),
      () => link.put("mine/1", 1, { checks: [{ key, is: "absent" }] }),
      () =>
        link.put("mine/1", 1, { checks: [{ range: { start: "a", end: "z" }, is: "rangeUnchanged", version: "0.0" }] }),
      () => link.snapshot({ keys: ["mine/1"], held: [{ key, is: "exists" }] }),
      () => link.files.stat(key),
      () => link.files.read(key),
      () => link.files.copy(`${key}/plan.txt`, "mine/stolen.txt"),
      () => link.files.copy("mine/report.txt", key),
    ]) {
      await t.rejects(ask() as Promise<unknown>, FORBIDDEN);
      await (ask() as Promise<unknown>).catch(({ message }: Error) => messages.add(message));
    }
  }
  t.equal(messages.size, 1, "one answer for all of them");
  t.notMatch([...messages][0], /secret|plan/);
  t.match(await cluster.get("mine/1"), { value: "x" }, "and nothing changed");
});

t.test("files are those below a prefix", async (t) => {
  t.match(await link.files.list(), { files: [{ path: "mine/report.txt" }] });
  t.equal((await link.files.list()).files.length, 1);
  t.equal(await (await link.files.read("mine/report.txt")).text(), "mine");
  t.match(await link.files.write("mine/more.txt", "x".repeat(100_000)), { outcome: "committed" });
});

t.test("uploads and open files of another token are refused, though their ids can be guessed", async (t) => {
  const open = await cluster.traffic.openFile("secret/plan.txt");
  const staged = await cluster.files.stage("x".repeat(100_000));
  await t.rejects(link.traffic.readFile(open.id, 0), { code: "not-found" });
  await t.rejects(link.files.write("mine/stolen.txt", staged), { code: "no-content" });
  await link.traffic.dropUpload(staged.staged);
  t.match(await cluster.files.write("secret/large.txt", staged), { outcome: "committed" }, "nor can it be dropped");
  await cluster.traffic.closeFile(open.id);
});

t.test("changes are told of without foreign ones", async (t) => {
  const seen: Key[][] = [];
  const watch = link.watch({ since: "begin" });
  await cluster.put("secret", 2);
  await cluster.transact([
    { op: "put", key: "secret", value: 3 },
    { op: "put", key: "mine/2", value: 3 },
  ]);
  for await (const { changes } of watch) {
    seen.push(changes.map(({ key }) => key));
    if (seen.length === 2) break;
  }
  t.same([...(seen[0] ?? [])].map(String).sort(), OWN.map(String).sort());
  t.same(seen[1], ["mine/2"]);
  await t.rejects(link.changes({ prefix: "secret" }), FORBIDDEN);
});

t.test("what people see of the cluster names nothing foreign", async (t) => {
  await cluster.constrain("secret", { min: 0 }).catch(() => undefined);
  t.match(await cluster.constrain("secrets/", { min: 0 }), { outcome: "committed" });
  t.match(await cluster.constrain("mine/numbers/", { min: 0 }), { outcome: "committed" });
  t.match(await cluster.constrain("", { maxBytes: 1_000_000 }), { outcome: "committed" });
  t.same(
    (await link.constraints()).map(({ prefix }) => prefix),
    ["", "mine/numbers/"],
  );
  const { traffic: before } = await link.status();
  t.match([await link.put("mine/1", 1), await cluster.put("secret", 1)], [COMMITTED, COMMITTED]);
  const status = await link.status();
  t.match(status, { data: "", nodes: [{ id: "c1", state: "up" }, Object, Object] });
  t.equal(status.traffic.committed, before.committed + 1, "its own commits are counted, and no others");
  t.notOk(
    status.nodes.some(({ details }) => details),
    "how much there is of others is theirs to know",
  );
  for (const ask of [
    () => link.log("n1"),
    () => link.tracing.traces(),
    () => link.tracing.trace("setup"),
    () => link.doubt.list(),
    () => link.ballots(),
    () => link.validator("n1"),
  ]) {
    await t.rejects(ask() as Promise<unknown>, { code: "forbidden", message: /all keys/ });
  }
});

t.test("locks and doubts are cut to what is one's own", async (t) => {
  await cluster.crash("c1", { at: "after-decision", txn: "both", restart: false });
  const both = cluster.transact(
    [
      { op: "put", key: "secret", value: 4 },
      { op: "put", key: "mine/1", value: 4 },
    ],
    { id: "both", deadlineMs: 60_000 },
  );
  const isDown = async () => (await cluster.status()).nodes.some(({ state }) => state === "held");
  await until("the coordinator is gone", isDown);
  const text = JSON.stringify([await link.locks(), await link.status()]);
  t.match(text, /mine\/1/);
  t.notMatch(text, /secret/);
  await cluster.restart("c1");
  await both;
});

t.test("the outcome of a foreign transaction does not say what it was about", async (t) => {
  const checks = [{ key: "secret", is: "absent" }] as const;
  t.match(await cluster.put("secret", 1, { id: "theirs", checks }), { outcome: "aborted", why: { key: "secret" } });
  t.same(await link.outcome("theirs"), { outcome: "aborted", txn: "theirs", why: { code: "check-failed" } });
});

t.test("the same holds over HTTP", async (t) => {
  const keysAt = async (path: string) => (await guarded.ask(token, path)).body;
  t.match(await keysAt("/v1/scan"), { entries: [{ key: ["team", 7, "a"] }, { key: ["team", 7, "b"] }] });
  t.equal((await guarded.ask(token, "/v1/keys/secret")).status, 403);
  t.equal((await guarded.ask(token, "/v1/keys/nothing")).status, 403);
  t.equal((await guarded.ask(token, "/v1/keys/mine%2F2")).status, 200);
  t.equal((await guarded.ask(token, "/v1/files/secret/plan.txt")).status, 403);
  t.equal((await guarded.ask(token, "/v1/live")).status, 403, "a stream that is refused does not begin");
  t.equal((await guarded.ask(token, "/v1/files/mine/report.txt", { method: "HEAD" })).status, 200);
  const lines = await fetch(new URL("/v1/scan?limit=1", serving.url), {
    headers: { authorization: `Bearer ${token}`, accept: "application/x-ndjson" },
  });
  t.equal((await lines.text()).trim().split("\n").length, OWN.length);
});

t.test("a function that reads all that it may is as serializable as others", async (t) => {
  let runs = 0;
  const count = link.transaction(async (seen) => {
    let keys = 0;
    for await (const _ of seen.scanAll({ prefix: "" })) keys += 1;
    runs += 1;
    if (runs === 1) await cluster.put("also/new", "x");
    seen.put("mine/count", keys);
    return keys;
  });
  t.match(await count, { outcome: "committed", value: OWN.length + 1 }, "it is run again for a key that came between");
  await cluster.transact(["also/new", "mine/count"].map((key) => ({ op: "del", key })));
  t.equal(runs, 2);
});
