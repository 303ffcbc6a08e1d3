/** `ayes dashboard` on each engine: what it serves, that its read-only mode writes nothing, and who may use it. */

import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { Pool } from "pg";
import { poll } from "../../../../cli/terminal/polling.js";
import { nameOf } from "../../../../runtime/addons/databases/branch-name.js";
import { postgres, sqlite } from "../../../../runtime/client.js";
import { newId } from "../../../../runtime/encoding/ids.js";
import { connect, join } from "../../../fixture.js";
import { sample } from "../../../sample.js";
import { type Test, t } from "../../../tap.js";
import "../../../runtime/addons/jobs/warnings.js";
import {
  type Ask,
  checkReadOnly,
  checkReads,
  checkWrites,
  clientOf,
  fillShop,
  type Shop,
} from "../../../runtime/server/http/dashboard/shop.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { SKIP, startSqlServer } from "../../../servers/sql-servers.js";
import { NO_SQLITE, openSqlite } from "../../../servers/sqlite-file.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { runAyes, startAyes } from "../../ayes.js";

const folder = temporaryFolder(t);
// The command looks for the driver in the project where it is typed.
mkdirSync(`${folder}/node_modules`);
const driver = JSON.stringify(createRequire(import.meta.url).resolve("libsql"));
writeFileSync(`${folder}/node_modules/better-sqlite3.js`, `module.exports = require(${driver});`);

async function withDashboard(t: Test, words: readonly string[], use: (ask: Ask) => Promise<void>): Promise<void> {
  const server = await startAyes(folder, ["dashboard", "--port", "0", ...words]);
  try {
    t.match(server.ready, /^ready http:\/\/127\.0\.0\.1:\d+\n$/);
    await use(clientOf(server.ready.slice("ready ".length).trim()));
  } finally {
    t.equal(await server.stop(), 0);
  }
}

/** `reading` are the options for a role that may only read. */
async function checkEngine(t: Test, app: Shop, reading: string[], writing: string[]): Promise<void> {
  await withDashboard(t, [...reading, "--read-only"], async (ask) => {
    await checkReads(t, ask);
    await checkReadOnly(t, ask, app);
    t.match(await ask("GET", "/readyz"), { status: 200 });
    t.notMatch(JSON.stringify(await ask("GET", "/v1/status")), /viewer|hidden/, "the page learns no credentials");
  });
  await withDashboard(t, writing, (ask) => checkWrites(t, ask, app));
}

t.test("PostgreSQL", { skip: SKIP.PostgreSQL }, async (t) => {
  const server = await startSqlServer(t, "PostgreSQL");
  const { url, query } = await server.database();
  const owner = ["--url", url, "--schema", "queue"];
  t.match(await runAyes(folder, ["dashboard", ...owner]), { code: 2, err: /holds no Ayes keys or jobs/ });
  t.same(await query("select from pg_class where relname like 'ayes%'"), []);
  const pool = new Pool({ connectionString: url });
  const app = await join({ db: postgres(pool, { schema: "queue" }) });
  await fillShop(app);
  await query(`create role viewer login; alter role viewer set default_transaction_read_only = on;
    grant usage on schema queue to viewer; grant select on all tables in schema queue to viewer`);
  const viewer = ["--url", url.replace("ayes@", "viewer:hidden@"), "--schema", "queue"];
  await query(`create role "viewer@shop" login in role viewer`);
  await withDashboard(
    t,
    ["--url", `${url}&user=viewer@shop&password=hidden`, "--schema", "queue", "--read-only"],
    async (ask) => {
      t.match(await ask("GET", "/v1/status"), { body: { name: "postgres://localhost/shop1" } });
    },
  );
  await checkEngine(t, app, viewer, owner);
  await app.close();
  await pool.end();

  const [{ said: scope } = {}] = await query("select said from queue.ayes_decisions where txn = 'scope'");
  const txn = newId();
  await query(`begin; prepare transaction '${nameOf({ scope: String(scope), owner: "1", txn, store: "db" })}'`);
  await query("update queue.ayes_keys set expires = 1");
  const keys = await query("select count(*) from queue.ayes_keys");
  await withDashboard(t, [...owner, "--read-only"], async (ask) => {
    t.match(await ask("GET", "/v1/scan"), { status: 200 });
    await server.process.killAll();
    for (const path of ["/v1/doubt", "/v1/jobs"]) {
      t.match(await ask("GET", path), { status: 503, body: { error: { code: "store-away" } } }, path);
    }
    t.match(await ask("GET", "/readyz"), { status: 503 });
    await server.process.restart();
    const listed = await poll(
      () => ask("GET", "/v1/doubt"),
      ({ body }) => JSON.stringify(body).includes(txn),
    );
    t.match(listed, { body: { doubts: [{ txn, state: "undecided" }] } }, "it outlives a restart of the database");
  });
  t.equal((await query("select from pg_prepared_xacts")).length, 1, "it resolves nothing, although its role could");
  t.same(await query("select count(*) from queue.ayes_keys"), keys, "it deletes no expired keys");

  await query("revoke select on queue.ayes_jobs from viewer");
  await withDashboard(t, [...viewer, "--read-only"], async (ask) => {
    t.match(await ask("GET", "/v1/jobs"), { body: { error: { message: /may not read the table ayes_jobs/ } } });
  });
});

for (const kind of sample(["MariaDB", "MySQL"] as const)) {
  t.test(kind, { skip: SKIP[kind] }, async (t) => {
    const { url, query, store } = await (await startSqlServer(t, kind)).database();
    await using app = await join({ db: store() });
    await fillShop(app);
    await query("create user viewer@localhost identified by 'hidden'; grant select on shop1.* to viewer@localhost");
    await checkEngine(t, app, ["--url", url.replace(/\w+@/, "viewer:hidden@")], ["--url", url]);
  });
}

t.test("etcd", { skip: NO_ETCD }, async (t) => {
  const server = await EtcdServer.start();
  t.teardown(() => server.stop());
  t.match(await runAyes(folder, ["dashboard", "--url", server.url(), "--read-only"]), {
    code: 2,
    err: /holds no Ayes/,
  });
  const client = server.client();
  const [key, range_end] = ["test/", "test0"].map((text) => btoa(text));
  for (const [path, body] of [
    ["user/add", { name: "root", password: "root" }],
    ["role/add", { name: "root" }],
    ["user/grant", { user: "root", role: "root" }],
    ["user/add", { name: "viewer", password: "hidden" }],
    ["role/add", { name: "viewer" }],
    ["role/grant", { name: "viewer", perm: { permType: "READ", key, range_end } }],
    ["user/grant", { user: "viewer", role: "viewer" }],
    ["enable", {}],
  ] as const) {
    await client.gateway.ask(`/v3/auth/${path}`, body, { isRepeatable: true });
  }
  client.close();
  const as = (user: string): string => server.url().replace("//", `//${user}@`);
  await using app = await connect(as("root:root"));
  await fillShop(app);
  await checkEngine(t, app, ["--url", as("viewer:hidden")], ["--url", as("root:root")]);
});

t.test("SQLite, and tokens", { skip: NO_SQLITE }, async (t) => {
  const url = ["--url", "sqlite:shop.db"];
  t.match(await runAyes(folder, ["dashboard", ...url, "--read-only"]), { code: 2, err: /holds no Ayes keys/ });
  t.notOk(existsSync(`${folder}/shop.db`));
  await using app = await join({ db: sqlite(() => openSqlite(`${folder}/shop.db`)) });
  await fillShop(app);

  const add = async (name: string, ...words: string[]) => {
    const { out } = await runAyes(folder, ["token", "add", name, "--data", "access", "--role", ...words]);
    writeFileSync(`${folder}/${name}.token`, out);
    return { authorization: `Bearer ${out.trim()}` };
  };
  const [reader, scoped] = [await add("ann", "reader"), await add("shop", "client", "--prefix", "orders/")];
  await withDashboard(t, [...url, "--token-file", "access/tokens.json"], async (ask) => {
    for (const path of ["/v1/jobs", "/metrics", "/v1/status"]) t.match(await ask("GET", path), { status: 401 }, path);
    await checkReads(t, (method, path, body, headers) => ask(method, path, body, { ...headers, ...reader }));
    t.match(await ask("POST", "/v1/retries", { queue: "mails" }, reader), { status: 403 });
    t.match(await ask("GET", "/v1/jobs", undefined, { ...reader, origin: "http://other.test" }), { status: 403 });
    const scan = JSON.stringify(await ask("GET", "/v1/scan", undefined, scoped));
    t.ok(scan.includes("orders/7") && !scan.includes("secret"), scan);
    t.match(await ask("PUT", "/v1/keys/orders/9", 9, scoped), { status: 200 });
    for (const path of ["/v1/keys/secret", "/v1/jobs", "/v1/jobs/mails?state=all", "/v1/doubt", "/metrics"]) {
      t.match(await ask("GET", path, undefined, scoped), { status: 403 }, path);
    }
    const file = `${folder}/access/tokens.json`;
    writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, "utf8")), tokens: [] }));
    t.match(await ask("GET", "/v1/jobs"), { status: 401 }, "it does not open up when the last token is removed");
  });
  await checkEngine(t, app, url, url);
  for (const [words, err] of [
    [[...url, "--host", "0.0.0.0"], /needs a TLS certificate and a token.*--token-file/s],
    [[...url, "--token-file", "ann.token"], /contains a client's token/],
    [[...url, "--token-file", "access/tokens.json"], /contains no tokens/],
    [[...url, "--schema", "queue"], /only with a PostgreSQL URL/],
    [[], /A cluster serves its own dashboard/],
  ] as const) {
    t.match(await runAyes(folder, ["dashboard", "--port", "0", ...words]), { code: 2, err }, words.join(" "));
  }
});
