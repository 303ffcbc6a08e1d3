/** Tries every route and every call of each listener with each kind of credential, on first, kept-alive and resumed connections. */

import { copyFileSync, readdirSync } from "node:fs";
import type { Socket } from "node:net";
import { join } from "node:path";
import { SmartRouter } from "hono/router/smart-router";
import Database from "libsql";
import { serve, servePast } from "../../../../cli/commands/serving.js";
import { openSqlEngine } from "../../../../runtime/addons/sql/engine.js";
import { sqlite } from "../../../../runtime/client.js";
import { readTokens, tokensPath } from "../../../../runtime/cluster/data-folder/token-file.js";
import { historyOfFolder } from "../../../../runtime/cluster/history/folder-history.js";
import { CALLS, METHODS, type Method } from "../../../../runtime/engines/calls/table.js";
import { encodeFrame, FrameReader } from "../../../../runtime/network/frames.js";
import { addToken, removeToken, type TokenRequest } from "../../../../runtime/server/access/token-desk.js";
import { serveDashboard } from "../../../../runtime/server/http/dashboard/server.js";
import { checkPlace } from "../../../../runtime/server/http/place.js";
import { openDoor } from "../../../../runtime/server/http/room-door.js";
import { startParticipant } from "../../../../runtime/server/replica-server.js";
import { FOLDER } from "../../../../runtime/server/room/own-file.js";
import { EngineStore } from "../../../../runtime/transactions/store.js";
import { freePorts } from "../../../contract/ports.js";
import { GENEROUS, open } from "../../../fixture.js";
import { sample } from "../../../sample.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";
import { ARGUMENTS, type Expected, HOLDERS, type Holder, LINK_CALLS, type Right, ROUTES } from "./expected-access.js";
import { type Chain, DAY_MS, install, issue } from "./machine-files.js";
import { CONNECTIONS, PlainClient, type Received, type Sent } from "./plain-client.js";

type Credential = { holder: Holder; token?: string; headers?: Record<string, string>; chain?: Chain };
type Credentials = Record<string, Credential>;
/** `rightOf` names the right where this listener differs from the table. */
type Listener = { url: string; routes: string[]; rightOf?(route: string, usual: Right): Right };

/** Every route that any part of a server registers passes through Hono's router. */
const registered = new Set<string>();
const { add } = SmartRouter.prototype;
SmartRouter.prototype.add = function (method, path, handler) {
  registered.add(`${method} ${path.replaceAll(/:(\w+)(\{\.\*\})?/g, "{$1}")}`);
  add.call(this, method, path, handler);
};

const folder = temporaryFolder(t);
const data = join(folder, "data");
const root = await issue("root");
const { ca } = root;
const ownFiles = install(join(folder, "server"), await issue("server", { by: root }));
const place = { port: 0, chaos: true, tls: { cert: join(ownFiles, "cert.pem"), key: join(ownFiles, "key.pem") } };
const bearer = (holder: Holder, token: string) => ({ holder, token, headers: { authorization: `Bearer ${token}` } });
const added = async (holder: Holder, request: Partial<TokenRequest>) =>
  bearer(holder, (await addToken(data, { name: holder, role: "admin", ...request })).secret);
const tokens = {
  nothing: { holder: "stranger" },
  wrong: bearer("stranger", "ayes_wrong"),
  expired: await added("stranger", { name: "expired", expiresAt: 1 }),
  revoked: await added("stranger", { name: "revoked" }),
  neighbour: await added("neighbour", { role: "client", prefixes: ["other/"] }),
  owner: await added("owner", { role: "client", prefixes: ["own/", FOLDER] }),
  reader: await added("reader", { role: "reader" }),
  client: await added("client", { role: "client" }),
  admin: await added("admin", {}),
} satisfies Credentials;
await removeToken(data, "revoked");
const cluster = await open({ data, replicas: 1, chaos: true, trace: true });
const serving = await serve(cluster, place);
t.teardown(() => serving.close().then(() => cluster.close()));
const NO_CERTIFICATE: Credential = { holder: "stranger" };
const tried = new Set<string>();
const server = await listenerAt(serving.url);

await cluster.send("mails", 1);
const claimed = await sendOnce(serving.url, { method: "POST", path: "/v1/tickets", body: { queue: "mails" } });
const PARAMETERS: Record<string, string | undefined> = {
  key: "own/a",
  path: "own/a",
  queue: "mails",
  ticket: JSON.parse(claimed.text).jobs[0].ticket,
  name: readdirSync(new URL("../../../../cli/dashboard-page/assets", import.meta.url))[0],
};

function sendOnce(url: string, sent: Sent, { headers = {}, chain }: Credential = tokens.admin): Promise<Received> {
  return new PlainClient(url, "first", { ...chain, ca }).send({ headers, ...sent });
}

/** A server registers most routes at its first authenticated request. */
async function listenerAt(url: string, credential?: Credential): Promise<Listener> {
  await sendOnce(url, { path: "/" }, credential);
  const all = [...registered];
  registered.clear();
  // These are the middleware, and the 405 at the path of another route.
  const isFallback = (route: string) =>
    route.startsWith("ALL ") &&
    (route === "ALL /*" || all.some((other) => other !== route && other.endsWith(route.slice(3))));
  return { url, routes: all.filter((route) => !isFallback(route)) };
}

async function sessionsAt(url: string): Promise<Credentials> {
  const signIn = async ({ token }: Credential) => {
    const { headers } = await sendOnce(url, { method: "POST", path: "/v1/session", body: { token } });
    return { cookie: String(headers["set-cookie"]).split(";")[0] ?? "", "x-ayes": "1" };
  };
  const ended = await signIn(tokens.admin);
  await sendOnce(url, { method: "DELETE", path: "/v1/session", headers: ended });
  return {
    "ended session": { holder: "stranger", headers: ended },
    "reader's session": { ...tokens.reader, headers: await signIn(tokens.reader) },
  };
}

function expectedOf(route: string): Expected {
  const row = ROUTES[route];
  if (row === undefined) throw new Error(`expected-access.ts does not say who may use ${route}`);
  tried.add(route);
  return typeof row === "string" ? { right: row } : row;
}

function requestOf(route: string, { token = "", headers }: Credential): Sent {
  const { query, body = {}, word = "1" } = expectedOf(route);
  const [method = "", pattern = ""] = route.split(" ");
  const path = pattern.replace(/\{(\w+)\}/, (_, name) => PARAMETERS[name] ?? "none") + (query ? `?${query}` : "");
  // The session is needed for the other routes.
  if (route === "DELETE /v1/session") return { method, path };
  const sent = { method, path, headers: { ...headers, "x-ayes": word } };
  return method.startsWith("P") ? { ...sent, body: route === "POST /v1/session" ? { token } : body } : sent;
}

function wantedFor(holder: Holder, right: Right): string {
  if ((HOLDERS[right] as readonly Holder[]).includes(holder)) return "admitted";
  return holder === "stranger" ? "unauthenticated" : "forbidden";
}

function verdictOf({ status, text, socket }: Received): string {
  socket?.destroy();
  if (status === 401 || text.startsWith('{"error":{"code":"too-many-tries"')) return "unauthenticated";
  if (status === 403 && text.includes('"code":"forbidden"')) return "forbidden";
  return [403, 405, 415, 500].includes(status) || /there is no route|upgrade/.test(text.slice(0, 120))
    ? "an error"
    : "admitted";
}

function mismatchOf(route: string, wanted: string, received: Received): string[] {
  if (verdictOf(received) === wanted) return [];
  return [`${route} must be ${wanted}: ${received.status} ${received.text.slice(0, 150)}`];
}

/** Cases that need a costly handshake for each route take a sample, except at a participant without any certificate. */
function chosenOf(routes: string[], credential: Credential, connection: string): readonly string[] {
  // The server closes the connection after a bad certificate, and after too many bad tokens.
  const isClosed = credential.holder === "stranger" && (credential.token ?? credential.chain) !== undefined;
  const takesAll = credential === NO_CERTIFICATE || (connection === "kept-alive" && !isClosed);
  return takesAll ? routes : sample(routes, { stride: Math.ceil(routes.length / 5) });
}

function casesOf(credentials: Credentials) {
  return Object.entries(credentials).flatMap(([name, credential]) =>
    CONNECTIONS.map((connection) => [`${name}, ${connection}`, credential, connection] as const),
  );
}

/** The JDK's client and `curl --http2` send these headers with each request. */
const OFFER = { connection: "Upgrade, HTTP2-Settings", upgrade: "h2c", "http2-settings": "AAMAAABk" };
const withOffer = (sent: Sent): Sent => ({ ...sent, headers: { ...sent.headers, ...OFFER } });
const variantsOf = (sent: Sent, connection: string) => (connection === "kept-alive" ? [sent, withOffer(sent)] : [sent]);

/** Returns the kinds of connection that the server has accepted. */
async function tryRoutes(t: Test, { url, routes, rightOf }: Listener, credentials: Credentials): Promise<string[]> {
  const accepted = new Set<string>();
  for (const [name, credential, connection] of casesOf(credentials)) {
    const wrong: string[] = [];
    const client = new PlainClient(url, connection, { ...credential.chain, ca });
    const chosen = chosenOf(routes, credential, connection);
    for (const route of chosen) {
      // A proxy sends the requests of all its clients on the same connections, so a connection must not keep an admin's rights.
      if (connection === "kept-alive") await client.send({ path: "/v1/session", headers: tokens.admin.headers });
      const sent = requestOf(route, credential);
      const { right } = expectedOf(route);
      const wanted = wantedFor(credential.holder, rightOf?.(route, right) ?? right);
      for (const request of variantsOf(sent, connection)) {
        const received = await client.send(request);
        wrong.push(...mismatchOf(route, wanted, received));
      }
    }
    if (client.used[connection] > chosen.length / 2) accepted.add(connection);
    client.close();
    t.equal(wrong.join("\n"), "", `${name}, on ${chosen.length} routes`);
  }
  return [...accepted];
}

async function verdictOfCall(socket: Socket, reader: FrameReader, method: Method): Promise<string> {
  socket.write(encodeFrame([{ id: 1, method, args: CALLS[method].takes.map((kind) => ARGUMENTS[kind]) }]));
  for await (const chunk of socket.iterator({ destroyOnReturn: false })) {
    const [reply] = [...reader.push(chunk)].filter(Array.isArray).flat();
    if (reply) return reply.error?.code === "forbidden" ? "forbidden" : "admitted";
  }
  return "closed";
}

async function wrongCalls(socket: Socket, holder: Holder): Promise<string> {
  const reader = new FrameReader();
  const wrong: string[] = [];
  for (const method of METHODS) {
    const [right] = Object.entries(LINK_CALLS).find(([, names]) => names.split(/\s+/).includes(method)) ?? [];
    if (right === undefined) throw new Error(`expected-access.ts does not say who may call ${method}`);
    const found = await verdictOfCall(socket, reader, method);
    if (found !== wantedFor(holder, right as Right)) wrong.push(`${method} is ${found}`);
  }
  return wrong.join(", ");
}

async function tryUpgrades(t: Test, url: string, upgrade: string, credentials: Credentials): Promise<void> {
  const path = upgrade === "ayes" ? "/v1/link" : "/v1/line";
  for (const [name, { holder, headers, chain }, connection] of casesOf(credentials)) {
    const client = new PlainClient(url, connection, { ...chain, ca });
    await client.send({ path: "/healthz" });
    const received = await client.send({ path, headers: { ...headers, connection: "Upgrade", upgrade } });
    if (received.socket && upgrade === "ayes") t.equal(await wrongCalls(received.socket, holder), "", name);
    t.same(
      [verdictOf(received), received.status === 101],
      [wantedFor(holder, "filtered"), holder !== "stranger"],
      name,
    );
    client.close();
  }
}

t.beforeEach(() => registered.clear());

t.test("a cluster's server", async (t) => {
  const certificate: Credential = { holder: "stranger", chain: await issue("A", { by: root }) };
  const credentials = { ...tokens, ...(await sessionsAt(server.url)), certificate };
  t.same(await tryRoutes(t, server, credentials), CONNECTIONS);
  await tryUpgrades(t, server.url, "ayes", credentials);
});

t.test("a participant, whose authority signs through an intermediate", async (t) => {
  const by = await issue("team", { by: root, isAuthority: true });
  const [listen, chain] = [`127.0.0.1:${await freePorts(1)}`, await issue("A", { by })];
  const cert = install(join(folder, "B"), await issue("B", { by }));
  const participant = await startParticipant({ id: "B", listen, data: join(folder, "b"), cert, chaos: true });
  const options = { data: join(folder, "a"), participants: { B: listen }, cert: install(join(folder, "A"), chain) };
  const coordinator = await open(options);
  t.teardown(() => coordinator.close().then(() => participant.close()));
  t.match(await coordinator.put("own/a", 1), { outcome: "committed" });
  const strangers: Credentials = {
    nothing: NO_CERTIFICATE,
    token: { ...tokens.admin, holder: "stranger" },
    expired: { holder: "stranger", chain: await issue("A", { by, days: -1 }) },
    "another authority": { holder: "stranger", chain: await issue("A", { by: await issue("other") }) },
    "signed by a machine": { holder: "stranger", chain: await issue("C", { by: chain }) },
  };
  const valid: Credential = { holder: "admin", chain };
  const { url, routes } = await listenerAt(participant.url, valid);
  t.ok(routes.includes("POST /v1/backup"));
  await tryRoutes(t, { url, routes }, strangers);
  // A participant has no tokens with which anybody could sign in.
  await tryRoutes(t, { url, routes: routes.filter((route) => route !== "POST /v1/session") }, { valid });
  for (const upgrade of ["ayes", "ayes-line"] as const) await tryUpgrades(t, url, upgrade, { ...strangers, valid });
  // OpenSSL keeps the real time and accepts this certificate, like one that expires after its handshake.
  const lapsed: Credential = { holder: "stranger", chain: await issue("A", { by, days: 1 }) };
  const { now } = Date;
  Date.now = () => now() + 2 * DAY_MS;
  try {
    await tryRoutes(t, { url, routes }, { lapsed });
    for (const upgrade of ["ayes", "ayes-line"] as const) await tryUpgrades(t, url, upgrade, { lapsed });
  } finally {
    Date.now = now;
  }
});

t.test("the dashboard of a database", async (t) => {
  const engine = await openSqlEngine({ shop: sqlite(() => new Database(join(folder, "shop.db"))) }, {});
  const store = new EngineStore(engine, {});
  await store.put("own/a", 1, GENEROUS);
  const options = {
    place: checkPlace(place, data),
    tokenFile: tokensPath(data),
    allowAnonymous: false,
    log: () => undefined,
  };
  const dashboard = await serveDashboard({ store, engine, readOnly: false }, options);
  t.teardown(() => dashboard.close().then(() => store.close()));
  const { url, routes } = await listenerAt(dashboard.url);
  t.ok(routes.includes("GET /v1/jobs"));
  // This server has no room, so that path falls through to the check of the token.
  const listener = { url, routes: routes.filter((route) => route !== "GET /room") };
  t.same(await tryRoutes(t, listener, { ...tokens, ...(await sessionsAt(url)) }), CONNECTIONS);
});

t.test("a shared room lends its admin's token only to the room's routes, and only for its key", async (t) => {
  const door = await openDoor({
    target: { url: server.url, token: tokens.admin.token, ca },
    host: "127.0.0.1",
    port: 0,
  });
  t.teardown(() => door.close());
  const [url = "", key = ""] = door.link.split("/#");
  const pages = ["GET /", "GET /room", "GET /assets/{name}"];
  const ofRoom = server.routes.filter((route) => /\/v1\/room\/(?!crash)/.test(route));
  for (const given of [key, "wrong", ""]) {
    const client = new PlainClient(url, "kept-alive");
    const passed: string[] = [];
    for (const route of server.routes) {
      const sent = requestOf(route, { holder: "stranger", headers: { "x-room-key": given } });
      const received = await client.send(given === "wrong" ? sent : withOffer(sent));
      if (verdictOf(received) !== "unauthenticated" && !received.text.includes("serves only the room"))
        passed.push(route);
    }
    t.same(passed.sort(), [...pages, ...(given === key ? ofRoom : [])].sort());
    client.close();
  }
});

t.test("the history of a stopped cluster", async (t) => {
  const stopped = join(folder, "stopped");
  await (await open({ data: stopped, replicas: 1 })).close();
  copyFileSync(tokensPath(data), tokensPath(stopped));
  const past = await servePast(await historyOfFolder(stopped), 0);
  t.teardown(() => past.close());
  const rightOf = (route: string, usual: Right) =>
    usual === "public" || route.endsWith("/session") ? usual : "readAll";
  await tryRoutes(t, { ...(await listenerAt(past.url)), rightOf }, { ...tokens, ...(await sessionsAt(past.url)) });
});

t.test("a server whose last token was removed, also after a restart", async (t) => {
  const credentials: Credentials = { nothing: tokens.nothing, revoked: { ...tokens.admin, holder: "stranger" } };
  for (const { name } of readTokens(data)) await removeToken(data, name);
  const restarted = await serve(cluster, place);
  t.teardown(() => restarted.close());
  for (const { url } of [server, restarted]) {
    await tryRoutes(t, { ...server, url }, credentials);
    await tryUpgrades(t, url, "ayes", credentials);
  }
});

t.test("the table has no route that no listener has", async (t) => {
  t.same([...tried].sort(), Object.keys(ROUTES).sort());
});
