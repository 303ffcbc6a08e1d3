/** A credential that ends takes its rights and its streams with it, and never gives a right to anybody else. */

import { once } from "node:events";
import { existsSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { until } from "../../../../cli/terminal/polling.js";
import type { LogEntry } from "../../../../runtime/api/log.js";
import { tokensPath } from "../../../../runtime/cluster/data-folder/token-file.js";
import { readCertificates, renewableCertificates } from "../../../../runtime/network/certificates.js";
import { peerOf } from "../../../../runtime/network/tls-peer.js";
import { addToken, allowAnonymous, removeToken } from "../../../../runtime/server/access/token-desk.js";
import { open, serve } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { contains, type Test, t } from "../../../tap.js";
import { DAY_MS, install, issue } from "./machine-files.js";
import { CONNECTIONS, PlainClient } from "./plain-client.js";

const folder = temporaryFolder(t);
const cluster = await open({ temporary: true, replicas: 1 });
t.teardown(() => cluster.close());
const { data } = await cluster.status();
const file = tokensPath(data);
const root = await issue("root");
const READ = { path: "/v1/scan" };
const ANN = { name: "ann", role: "admin" } as const;
/** What 0.6.0 leaves after its last token. */
const EMPTY = '{"format":1,"tokens":[]}';

const mark = join(data, "tokens-required");
t.beforeEach(() => {
  for (const path of [file, mark]) rmSync(path, { force: true });
});

async function start(t: Test) {
  const required: unknown[] = [];
  const log = ({ event, requires }: LogEntry) => void (event === "access" && required.push(requires));
  const serving = await serve(cluster, { log });
  t.teardown(() => serving.close());
  const client = new PlainClient(serving.url, "first");
  return { client, required, read: async (headers = {}) => (await client.send({ ...READ, headers })).status };
}

const LOSSES = {
  removed: () => removeToken(data, "ann"),
  deleted: () => rmSync(file),
  truncated: () => writeFileSync(file, ""),
  "removed by an earlier release": () => writeFileSync(file, EMPTY),
};

for (const [name, lose] of Object.entries(LOSSES)) {
  t.test(`a server stays closed when its tokens are ${name}, also after a restart`, async (t) => {
    const { read, required } = await start(t);
    const { secret } = await addToken(data, ANN);
    await until("the server has logged the change", () => required.length === 2);
    await lose();
    t.same([await read(), await read({ authorization: `Bearer ${secret}` })], [401, 401]);
    t.same([...new Set(required.slice(1))], ["token"]);
    if (name !== "truncated") t.equal(await (await start(t)).read(), 401);
  });
}

t.test("a server that has lost its token file says so, and each way back works", async (t) => {
  const ways = {
    "ayes token add": async () => ({ authorization: `Bearer ${(await addToken(data, ANN)).secret}` }),
    "ayes token remove --allow-anonymous": () => allowAnonymous(data).then(() => ({})),
  };
  for (const [command, follow] of Object.entries(ways)) {
    await addToken(data, { name: "lost", role: "admin" });
    rmSync(file);
    const logged: LogEntry[] = [];
    const serving = await serve(cluster, { log: (entry) => void logged.push(entry) });
    const client = new PlainClient(serving.url, "first");
    const refused = await client.send(READ);
    t.match(refused, { status: 401, text: /tokens.json is missing/ });
    t.match(refused.text, contains(command));
    t.match(logged[0], { level: "warn", event: "access", requires: "token", says: contains(command) });
    t.match(await client.send({ ...READ, headers: await follow() }), { status: 200 });
    await serving.close();
    rmSync(file);
  }
  t.equal(await (await start(t)).read(), 200, "a server that was opened stays open without its file");
});

t.test("a server records that it requires the tokens of an earlier release, and restores a lost record", async (t) => {
  await addToken(data, ANN);
  rmSync(mark);
  await start(t);
  t.ok(existsSync(mark));
  for (const path of [file, mark]) rmSync(path);
  await until("the record is back", () => existsSync(mark));
  t.equal(await (await start(t)).read(), 401);
});

t.test("only the operator opens a server again", async (t) => {
  await addToken(data, ANN);
  const running = await start(t);
  await t.rejects(allowAnonymous(data), { code: "invalid", message: /ann still exists, so nothing was changed/ });
  await removeToken(data, "ann");
  const restarted = await start(t);
  t.same([await restarted.read(), restarted.required], [401, ["token"]]);
  await allowAnonymous(data);
  t.same([await running.read(), await (await start(t)).read()], [200, 200]);
  await addToken(data, ANN);
  await removeToken(data, "ann");
  t.equal(await running.read(), 401, "a new token withdraws that decision");
});

t.test("a folder that was open in an earlier release stays open", async (t) => {
  writeFileSync(file, EMPTY, { mode: 0o600 });
  await t.rejects(removeToken(data, "nobody"), { code: "not-found" });
  t.equal(await (await start(t)).read(), 200);
});

t.test("the advice for a damaged file ends the failure", async (t) => {
  writeFileSync(file, "{", { mode: 0o600 });
  await t.rejects(start(t), { code: "invalid", message: /move NEW_FOLDER\/tokens\.json over the damaged file/ });
  const { secret } = await addToken(folder, ANN);
  renameSync(tokensPath(folder), file);
  const { read } = await start(t);
  t.same([await read(), await read({ authorization: `Bearer ${secret}` })], [401, 200]);
});

t.test("signing out ends the streams of that session only", async (t) => {
  const { secret: token } = await addToken(data, ANN);
  const { client } = await start(t);
  const watch = async () => {
    const signedIn = await client.send({ method: "POST", path: "/v1/session", body: { token } });
    const headers = { cookie: String(signedIn.headers["set-cookie"]).split(";")[0], "x-ayes": "1" };
    return { headers, socket: (await client.send({ path: "/v1/watch", headers })).socket };
  };
  const [staying, leaving] = [await watch(), await watch()];
  await client.send({ method: "DELETE", path: "/v1/session", headers: leaving.headers });
  await until("the watch has ended", () => leaving.socket?.destroyed === true);
  t.equal(staying.socket?.destroyed, false);
});

for (const ending of ["certificate", "intermediate", "root", "trust"] as const) {
  t.test(`a client is refused on every connection when its ${ending} ends`, async (t) => {
    const days = (part: string) => (part === ending ? 1 : 365);
    const other = await issue("other", { days: days("root") });
    const by = await issue("team", { by: other, isAuthority: true, days: days("intermediate") });
    const own = await issue("B", { by: root });
    const files = install(join(folder, ending), { ...own, ca: `${root.ca}\n${other.ca}` });
    const serving = await serve(cluster, { tls: renewableCertificates(files) });
    const chain = { ...(await issue("A", { by, days: days("certificate") })), ca: root.ca };
    const clients = CONNECTIONS.map((connection) => new PlainClient(serving.url, connection, chain));
    const innocent = new PlainClient(serving.url, "kept-alive", own);
    const read = () => Promise.all([...clients, innocent].map(async (client) => (await client.send(READ)).status));
    const { now } = Date;
    t.teardown(() => {
      Date.now = now;
      return serving.close();
    });
    for (const round of [1, 2]) t.same(await read(), [200, 200, 200, 200], `round ${round}`);
    const watch = await clients[0]?.send({ path: "/v1/watch" });
    if (ending === "trust") install(files, own);
    else Date.now = () => now() + 2 * DAY_MS;
    await until("the watch has ended", () => watch?.socket?.destroyed === true);
    t.same(await read(), [401, 401, 401, 200]);
  });
}

t.test("a client without a certificate is a stranger even to a listener that resumes sessions", async (t) => {
  const options = { ...(await issue("B", { by: root })), requestCert: true, rejectUnauthorized: false };
  const server = createServer(options, ({ socket }, response) => response.end(`${peerOf(socket, root.ca).isTrusted}`));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => void server.close());
  const client = new PlainClient(`https://127.0.0.1:${(server.address() as AddressInfo).port}`, "resumed", {
    ca: root.ca,
  });
  t.same([(await client.send(READ)).text, (await client.send(READ)).text, client.used.resumed], ["false", "false", 1]);
});

t.test("a machine says what its own chain lacks", async (t) => {
  const chain = await issue("B", { by: await issue("team", { by: root, isAuthority: true, days: -1 }) });
  const read = (cert = "") => readCertificates(install(join(folder, "chain"), { ...chain, cert }));
  t.throws(() => read(chain.cert), { message: /an intermediate certificate in .*cert\.pem expired/ });
  t.throws(() => read(chain.cert.split(/\n(?=-----BEGIN)/)[0]), { message: /append the intermediate certificate/ });
});
