/** A failure names its cause, and a user who follows the advice gets past it. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { gunzipSync, gzipSync } from "node:zlib";
import { poll } from "../../../cli/terminal/polling.js";
import { AyesError, type Result, type ReturningStore, type TransactOptions } from "../../../runtime/client.js";
import { connect, givenUpWhen, isHeld, leftInDoubt, open, serve, settled } from "../../fixture.js";
import { inEtcd } from "../../runtime/addons/jobs/shops.js";
import { takeWarning } from "../../runtime/addons/jobs/warnings.js";
import { NO_ETCD } from "../../servers/etcd-server.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";
import { CLOSED_URL, MAIN, runAyes } from "../ayes.js";

const NEW_ID = /a repeated id only returns its earlier outcome, so retry with a new id/i;

const cluster = await open({ temporary: true, chaos: true });
const serving = await serve(cluster, { chaos: true });
const connected = await connect(serving.url);
t.teardown(async () => {
  await connected.close();
  await serving.close();
  await cluster.close();
});
const folder = temporaryFolder(t);
const ayes = (...words: string[]) => runAyes(folder, words, { AYES_URL: serving.url });

function said(result: Result): string {
  return result.outcome === "committed" ? "committed" : `${result.why.code}: ${AyesError.ofResult(result).message}`;
}

async function post(body: object, headers: Record<string, string> = {}): Promise<string> {
  const operations = [{ op: "put", key: "seat", value: 1 }];
  const response = await fetch(`${serving.url}/v1/transactions`, {
    method: "POST",
    headers: { "content-type": "application/json", ...headers },
    body: JSON.stringify({ operations, deadlineMs: 60_000, ...body }),
  });
  return response.ok ? "committed" : response.text();
}

/** Each way to write the key `seat` under an id, with all that it tells the user. */
const WRITERS: Record<string, (id: string) => Promise<string>> = {
  library: async (id) => said(await cluster.put("seat", 1, { id })),
  connection: async (id) => said(await connected.put("seat", 1, { id })),
  http: (id) => post({ id }),
  pipe: async (id) => {
    const { code, out, err } = await ayes("tx", "--id", id, "--deadline", "60000", "put", "seat", "1");
    return code === 0 ? "committed" : out + err;
  },
};

/** Each begins a cause of an abort, and returns the function that ends it. */
const CAUSES: Record<string, () => Promise<() => Promise<unknown>>> = {
  unavailable: async () => {
    await cluster.crash("n2", { restart: false });
    return () => cluster.restart("n2");
  },
  vetoed: async () => {
    await cluster.validate("n2", { rule: "minimum", keys: "seat", least: 2 });
    return () => cluster.validate("n2", { rule: "always" });
  },
  constraint: async () => {
    await cluster.del("seat");
    await settled(cluster);
    await cluster.constrain("seat", { min: 2 });
    return () => cluster.unconstrain("seat");
  },
  conflict: async () => {
    await cluster.cut("c1", "n3");
    const winner = cluster.put("seat", 2, { protocol: "2pc", retry: false });
    await poll(
      () => cluster.locks(),
      (locks) => locks.length === 2,
    );
    return async () => {
      await cluster.crash("n3", { restart: false });
      t.match(await winner, { outcome: "aborted" });
      await cluster.cut("c1", "n3", false);
      await cluster.restart("n3");
    };
  },
};

for (const [code, begin] of Object.entries(CAUSES)) {
  await t.test(`an id that has aborted with ${code} needs a new id`, async (t) => {
    const end = await begin();
    const writers = Object.entries(WRITERS);
    for (const [name, write] of writers) t.match(await write(`${code}-${name}`), NEW_ID, name);
    await end();
    t.match(await ayes("outcome", `${code}-pipe`), { code: 1, err: NEW_ID });
    for (const [name, write] of writers) {
      await settled(cluster);
      const repeated = await write(`${code}-${name}`);
      t.match(repeated, new RegExp(code), name);
      t.match(repeated, NEW_ID);
      t.notMatch(repeated, /is down/);
      t.notMatch(JSON.stringify(await connected.outcome(`${code}-${name}`)), /is down/);
      t.equal(await write(`${code}-${name}-2`), "committed");
    }
    await settled(cluster);
  });
}

await t.test("an id that a crash of the coordinator has abandoned needs a new id", async (t) => {
  await cluster.crash("c1", { at: "before-decision", restart: false });
  await givenUpWhen(
    () => isHeld(cluster, "c1"),
    (how) => cluster.put("seat", 1, { ...how, id: "abandoned", protocol: "2pc", retry: false }),
  );
  await cluster.restart("c1");
  await settled(cluster);
  t.match(await ayes("outcome", "abandoned"), { out: /^aborted abandoned abandoned/, err: NEW_ID });
  t.match(said(await cluster.put("seat", 1, { id: "abandoned" })), /new id/);
  t.equal(said(await cluster.put("seat", 1, { id: "abandoned-2" })), "committed");
  await settled(cluster);
});

const failedCheck = (store: ReturningStore, how: TransactOptions) =>
  store.put("checked", 1, { ...how, checks: [{ key: "ready", is: "exists" }] }).then(said);

await t.test("a write that can be repeated as it is gets no advice about ids", async (t) => {
  t.notMatch(await failedCheck(cluster, {}), /new id/);
  t.notMatch(await failedCheck(connected, {}), /new id/);
  const checks = [{ key: "ready", is: "exists" }];
  t.notMatch(await post({ checks }, { "idempotency-key": "header" }), /new id/);
  t.notMatch((await ayes("outcome", "header")).err, /new id/);
  await cluster.put("ready", 1);
  await settled(cluster);
  t.equal(await post({ checks }, { "idempotency-key": "header" }), "committed");
  t.match(said(await cluster.files.write("f", "", { id: "file", checks: [{ key: "ready", is: "absent" }] })), NEW_ID);
});

await t.test("etcd needs a new id too", { skip: NO_ETCD }, async (t) => {
  const { programs, close } = await inEtcd();
  t.teardown(close);
  const [store] = programs;
  t.match(await failedCheck(store, { id: "first" }), NEW_ID);
  await store.put("ready", 1);
  t.match(await failedCheck(store, { id: "first" }), /earlier .*new id/is);
  t.equal(await failedCheck(store, { id: "second" }), "committed");
});

await t.test("a read exits with 3 in an outage, and an aborted write with 1", async (t) => {
  t.match(await ayes("get", "missing"), { code: 1 });
  for (const node of ["n1", "n2", "n3"]) await cluster.crash(node, { restart: false });
  for (const words of ["get seat", "scan", "keys", "stat f"])
    t.match(await ayes(...words.split(" "), "--deadline", "500"), { code: 3 }, words);
  t.match(await ayes("put", "seat", "1"), { code: 1, out: /^aborted/ });
  await Promise.all(["n1", "n2", "n3"].map((node) => cluster.restart(node)));
  await settled(cluster);
  const database = `postgres://shop@${new URL(CLOSED_URL).host}/shop`;
  for (const words of ["get seat", "export", "jobs list mails"])
    t.match(await ayes(...words.split(" "), "--url", database), { code: 3 }, words);
  t.match(await ayes("put", "seat", "1", "--url", database), { code: 1 });
});

await t.test("the advice for a compressed backup works", async (t) => {
  await ayes("backup", "monday.ayes");
  writeFileSync(`${folder}/monday.gz`, gzipSync(readFileSync(`${folder}/monday.ayes`)));
  for (const words of ["restore monday.gz restored", "restore monday.gz --check", "export monday.gz"]) {
    const { code, err } = await ayes(...words.split(" "));
    t.match({ code, err }, { code: 3, err: /not an Ayes backup.*decompress it first/s }, words);
    t.notMatch(err, /another backup/);
  }
  writeFileSync(`${folder}/plain`, gunzipSync(readFileSync(`${folder}/monday.gz`)));
  t.match(await ayes("restore", "plain", "restored"), { code: 0 });
});

await t.test("a script that would ignore the configured URL is refused", async (t) => {
  const local = await ayes("--replicas", "1", "--execute", "put place here");
  t.match(local, { code: 2, err: /^error: nothing was run.* the URL from AYES_URL.*`ayes exec`.*--data ayes-data/ });
  t.match(await ayes("--data", "ayes-data", "--replicas", "1", "--execute", "put place here"), { code: 0 });
  t.match(await ayes("exec", "put place there"), { code: 0, err: /^$/ });
  t.match(await cluster.get("place"), { value: "there" });
  t.match(await ayes("--data", "ayes-data", "--execute", "get place"), { out: "here\n", err: /^$/ });
  t.match(await runAyes(folder, ["--execute", "get place"], { AYES_URL: "" }), { out: "here\n", err: /^$/ });
});

await t.test("a script with --config does not depend on the settings file that it replaces", async (t) => {
  const project = temporaryFolder(t);
  writeFileSync(`${project}/.ayesrc`, "export AYES_PORT=7500\n");
  writeFileSync(`${project}/ayes.conf`, "replicas = 1\n");
  const words = ["--config", "ayes.conf", "--execute", "keys"];
  t.match(await runAyes(project, words, { AYES_URL: "" }), { code: 0 });
});

await t.test("other data for a failed job", async (t) => {
  const mails = cluster.queue("mails");
  await mails.send("wrong", { id: "m1" });
  await mails.drain((job) => job.fail("no such address"));
  await takeWarning("no such address");
  const { err } = await ayes("jobs", "retry", "mails", "m1", "--data", "right");
  t.match(err, /`ayes jobs send QUEUE DATA --id ID --replace`/);
  t.match(await ayes("jobs", "send", "mails", "right", "--id", "m1", "--replace"), { code: 0 });
  t.match(await mails.get("m1"), { state: "waiting", data: "right" });
});

await t.test("mistakes in the input", async (t) => {
  const token = `ayes_${"x".repeat(43)}`;
  const { code, err } = await ayes("get", "seat", "--token-file", token);
  t.match({ code, err }, { code: 2, err: /but got a token/ });
  t.notOk(err.includes(token));
  writeFileSync(`${folder}/pasted.jsonl`, '{"key":"a",\u00a0"value":1}');
  t.match(await ayes("import", "pasted.jsonl"), { code: 2, err: /\\u00a0 is a no-break space/ });
  // A stalled node does not take the order in time.
  const armed = await poll(
    () => ayes("crash", "c1", "at", "before-precommit"),
    ({ code }) => code === 0,
  );
  t.match(armed, { out: /^c1 will crash .* only in .* --protocol 3pc/ });
  await cluster.restart("c1");
});

await t.test("the log of a node that is down comes before the cause of its outage", async (t) => {
  t.match(await leftInDoubt(cluster, "stock", 1), { outcome: "unknown" });
  const logs = (await cluster.doubt.list())[0]?.logs;
  const proves = /^is down\. Its log shows that the transaction committed\. It went down because its thread/;
  t.match(
    logs?.find(({ node }) => node === "c1"),
    { proves },
  );
  await cluster.restart("c1");
  await settled(cluster);
});

await t.test("simulate shows a violation without the messages of its run", async (t) => {
  const { code, out } = await ayes(..."simulate --protocol 3pc --partition --seeds 20".split(" "));
  t.match({ code, out }, { code: 1, out: /violated: .*minimized run: ayes simulate .* --minimize --trace\n$/s });
  t.notMatch(out, /n\d < /);
});

await t.test("an interrupted import says how to resume it", { skip: process.platform === "win32" }, async (t) => {
  const lines = Array.from({ length: 2500 }, (_, index) => `{"key":"line/${index + 1}","value":1}\n`);
  const child = spawn(process.execPath, [MAIN, "import", serving.url], { cwd: folder, env: {} });
  t.teardown(() => void child.kill("SIGKILL"));
  const err = child.stderr.toArray();
  child.stdin.write(lines.join(""));
  await poll(
    () => cluster.count("line/"),
    (count) => count >= 2000,
  );
  child.kill("SIGINT");
  t.same(await once(child, "close"), [null, "SIGINT"], "a shell ends its loop only if the command dies by the signal");
  const skip = /Resume with --skip (\d+)/.exec((await err).join(""))?.[1] ?? "none";
  writeFileSync(`${folder}/lines.jsonl`, lines.join(""));
  await settled(cluster);
  t.match(await ayes("import", "lines.jsonl", "--skip", skip), { code: 0 });
  t.equal(await cluster.count("line/"), lines.length);
});
