/** Where a server without tokens cannot name the user of a request, it requires the owner's token, which Ayes's clients find by themselves. */

import { execFileSync, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, chownSync, existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { addToken, allowAnonymous } from "../../../../runtime/server/access/token-desk.js";
import { runAyes, startAyes, type Within } from "../../../cli/ayes.js";
import { freePorts } from "../../../contract/ports.js";
import { connect, GENEROUS, open, serve } from "../../../fixture.js";
import { installDriver } from "../../../servers/sqlite-file.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { contains, type Test, t } from "../../../tap.js";
import { NO_MOUNTS, ONLY_PROCESSES, WITHOUT_PROC } from "./systems.js";

type Headers = Record<string, string>;

const home = temporaryFolder(t);
process.env.HOME = home;
const UP = ["up", "--replicas", "1"];
const PROXIED = { "x-forwarded-for": "192.0.2.1" };
const HAS_IPV6 = Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === "::1"));

const nameOf = (url: string): string => `127.0.0.1-${new URL(url).port}.token`;
const fileOf = (url: string): string => join(home, ".ayes-tokens", nameOf(url));
const tokenOf = (url: string): string => readFileSync(fileOf(url), "utf8").trim();
const bearer = (token: string): Headers => ({ authorization: `Bearer ${token}` });
const statusOf = async (url: string, headers: Headers = {}): Promise<number> =>
  (await fetch(`${url}/v1/session`, { headers })).status;

async function start(t: Test, folder: string, words: string[], extra: Headers = {}, within: Within = WITHOUT_PROC) {
  const server = await startAyes(folder, words, extra, within);
  t.teardown(server.stop);
  return { ...server, url: server.ready.replace("ready ", "").trim() };
}

/** Listens in place of a server. Returns the headers of the requests that it gets. */
async function listenAt(t: Test, host: string, url: string): Promise<string[]> {
  const heard: string[] = [];
  const server = createServer(({ rawHeaders }, response) => {
    heard.push(rawHeaders.join(" "));
    response.writeHead(401).end();
  });
  await once(server.listen(Number(new URL(url).port), host), "listening");
  t.teardown(() => server.close());
  return heard;
}

t.test("a request through a proxy needs the token of this server", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1 });
  const [{ url, close }, other] = [await serve(cluster), await serve(cluster)];
  t.teardown(() => Promise.all([close(), other.close()]));
  const token = tokenOf(url);
  for (const name of ["forwarded", "via", "x-real-ip", "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto"])
    t.equal(await statusOf(url, { [name]: "a" }), 401, name);
  t.match(await (await fetch(`${url}/v1/keys/a`, { headers: PROXIED })).json(), {
    error: { message: /a proxy/, next: contains(`Bearer $(cat ~/.ayes-tokens/${nameOf(url)})`) },
  });
  t.equal((await fetch(`${url}/readyz`, { headers: PROXIED })).status, 200);
  t.equal(await statusOf(url, { ...PROXIED, ...bearer(tokenOf(other.url)) }), 401);
  const owner = { ...PROXIED, ...bearer(token) };
  const body = JSON.stringify({ ...GENEROUS, operations: [{ op: "add", key: "a", delta: 1 }] });
  await cluster.put("a", 0);
  for (const headers of [owner, {}]) {
    const request = { method: "POST", body, headers: { ...headers, "idempotency-key": "once" } };
    t.equal((await fetch(`${url}/v1/transactions`, request)).status, 200);
  }
  t.match(await cluster.get("a"), { value: 1 }, "an idempotency key is the same with and without the token");

  const { data } = await cluster.status();
  await allowAnonymous(data);
  t.equal(await statusOf(url, PROXIED), 200);
  await addToken(data, { name: "ann", role: "reader" });
  t.equal(await statusOf(url, owner), 401, "the owner's token ends when tokens are required");
  await t.rejects(connect(url), { code: "unauthenticated", message: /no token was sent/ });
});

t.test("without /proc, Ayes's clients get in, also after a restart", { skip: NO_MOUNTS }, async (t) => {
  const [folder, words] = [temporaryFolder(t), [...UP, "--port", String(await freePorts(1))]];
  const first = await start(t, folder, [...words, "--log-level", "debug"]);
  const [{ url }, token] = [first, tokenOf(first.url)];
  t.same([await statusOf(url), await statusOf(url, bearer(token))], [401, 200]);
  t.equal(statSync(fileOf(url)).mode & 0o777, 0o600);
  const named = url.replace("127.0.0.1", "localhost");
  t.match(await runAyes(temporaryFolder(t), ["put", "a", "1", "--url", named], {}, WITHOUT_PROC), { code: 0 });
  await using client = await connect(url);
  await first.stop();
  t.notOk(existsSync(fileOf(url)));
  t.notMatch(first.ready + first.log(), /ayes_/);

  await start(t, folder, words);
  t.match(await client.get("a"), { value: 1 });
  t.equal(await statusOf(url, bearer(token)), 401);
});

t.test("no other process gets the token", { skip: process.platform !== "linux" }, async (t) => {
  const server = await start(t, temporaryFolder(t), [...UP, "--port", "0"], {}, []);
  const { url } = server;
  await t.test("at the other address of localhost", { skip: !HAS_IPV6 }, async (t) => {
    const heard = await listenAt(t, "::1", url);
    await (await connect(url.replace("127.0.0.1", "localhost"))).close();
    await t.rejects(connect(url.replace("127.0.0.1", "[::1]")), { code: "no-cluster" });
    t.match(heard, [/^(?!.*ayes_)/]);
  });
  await t.test("at the same address in another network namespace", { skip: NO_MOUNTS }, async (t) => {
    const find = `import { findOwnerTokenAt } from "${new URL("../../../../runtime/network/owner-token.js", import.meta.url)}";
      console.log(findOwnerTokenAt(new URL("${url}")) !== undefined)`;
    const found = (...flags: string[]): string =>
      execFileSync("unshare", [...flags, process.execPath, "--eval", find], { encoding: "utf8" }).trim();
    t.same([found(), found("--net")], ["true", "false"]);
  });
  await server.kill();
  const heard = await listenAt(t, "127.0.0.1", url);
  await t.rejects(connect(url), { code: "no-cluster" });
  t.match([existsSync(fileOf(url)), heard], [true, [/^(?!.*ayes_)/]], "at the port of a killed server");
  await start(t, temporaryFolder(t), [...UP, "--port", "0"], {}, []);
  t.notOk(existsSync(fileOf(url)), "the next server removes the file");
});

t.test("the token is only in a private folder outside the data", { skip: NO_MOUNTS }, async (t) => {
  const [folder, TMPDIR] = [temporaryFolder(t), temporaryFolder(t)];
  const spare = join(TMPDIR, "ayes-tokens-0");
  for (const HOME of [join(folder, "missing"), folder]) {
    const { url, stop } = await start(t, folder, [...UP, "--port", "0", "--data", folder], { HOME, TMPDIR });
    t.same(readdirSync(spare), [nameOf(url)]);
    t.match(await runAyes(folder, ["status", "--url", url], { HOME, TMPDIR }), { code: 0 });
    await stop();
  }
  for (const spoil of [() => chmodSync(spare, 0o755), () => chownSync(spare, 65_534, 65_534)]) {
    chmodSync(spare, 0o700);
    spoil();
    const { url, stop } = await start(t, folder, [...UP, "--port", "0", "--data", folder], { HOME: folder, TMPDIR });
    t.same([readdirSync(spare), await statusOf(url)], [[], 401]);
    t.match(await runAyes(folder, ["status", "--url", url]), { err: /a writable home folder/ });
    await stop();
  }
});

t.test("ayes dashboard and a participant require it too", { skip: NO_MOUNTS }, async (t) => {
  const folder = temporaryFolder(t);
  installDriver(folder);
  await runAyes(folder, ["put", "a", "1", "--url", "sqlite:shop.db"]);
  const dashboard = await start(t, folder, ["dashboard", "--url", "sqlite:shop.db", "--port", "0"]);
  const address = `127.0.0.1:${await freePorts(1)}`;
  const participant = await start(t, folder, ["participant", "--id", "n1", "--listen", address, "--data", "n1"]);
  await using cluster = await open({ data: join(folder, "c1"), participants: { n1: address } });
  t.match(await cluster.put("a", 1), { outcome: "committed" });
  for (const { url } of [dashboard, participant])
    t.same([await statusOf(url), await statusOf(url, bearer(tokenOf(url)))], [401, 200]);
});

t.test("under ProcSubset=pid, the owner needs no token", { skip: NO_MOUNTS }, async (t) => {
  const { url } = await start(t, temporaryFolder(t), [...UP, "--port", "0"], {}, ONLY_PROCESSES);
  t.same([await statusOf(url), await statusOf(url, PROXIED)], [200, 401]);
});

const NO_GVISOR = NO_MOUNTS || (spawnSync("runsc", ["--version"]).status !== 0 && "gVisor's runsc is not installed");

t.test("under gVisor, the owner needs no token", { skip: NO_GVISOR }, async (t) => {
  const ask = `import { open, serve } from "${new URL("../../../fixture.js", import.meta.url)}";
    const { url } = await serve(await open({ temporary: true, replicas: 1 }));
    console.log((await fetch(url + "/v1/session")).status);
    process.exit()`;
  const folder = temporaryFolder(t);
  writeFileSync(join(folder, "ask.mjs"), ask);
  const sandbox = ["--root", join(folder, "state"), "--network=none", "--ignore-cgroups", "do"];
  t.equal(
    execFileSync("runsc", [...sandbox, process.execPath, join(folder, "ask.mjs")], { encoding: "utf8" }),
    "200\n",
  );
});
