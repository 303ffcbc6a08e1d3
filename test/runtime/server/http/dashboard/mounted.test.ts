/** `app.dashboard()`: the stores that have it, its base, and the requests that it refuses. */

import { join as joinPath } from "node:path";
import { poll } from "../../../../../cli/terminal/polling.js";
import { sqlite } from "../../../../../runtime/client.js";
import { connect, join, open, serve } from "../../../../fixture.js";
import { NO_SQLITE, openSqlite } from "../../../../servers/sqlite-file.js";
import { temporaryFolder } from "../../../../storage/folder.js";
import { type Test, t } from "../../../../tap.js";
import "../../../addons/jobs/warnings.js";
import { type Ask, checkReadOnly, checkReads, checkWrites, clientOf, fillShop, type Shop } from "./shop.js";

const SITE = "http://shop.test";
const base = "/admin/ayes";
const WITH_SQLITE = { skip: NO_SQLITE };

function mounted(app: Shop, readOnly = false): Ask {
  return clientOf(SITE + base, app.dashboard({ authorize: () => true, base, readOnly }));
}

async function joined(t: Test, file = joinPath(temporaryFolder(t), "shop.db")): Promise<Shop> {
  const app = await join({ db: sqlite(() => openSqlite(file)) });
  t.teardown(() => app.close());
  return app;
}

async function checkStore(t: Test, app: Shop): Promise<void> {
  await fillShop(app);
  await checkReads(t, mounted(app, true));
  await checkReadOnly(t, mounted(app, true), app);
  await checkWrites(t, mounted(app), app);
}

t.test("on join", WITH_SQLITE, async (t) => {
  const app = await joined(t);
  await checkStore(t, app);
  t.same((await mounted(app)("GET", "/v1/status")).body, { engine: "sql", name: 'database "db"' });
  t.same((await mounted(app)("GET", "/v1/session")).body, {
    role: "admin",
    chaos: false,
    features: [],
    readOnly: false,
  });
});

for (const entry of ["open", "connect"]) {
  t.test(`on ${entry}`, async (t) => {
    await using cluster = await open({ temporary: true, replicas: 1, chaos: true });
    const serving = await serve(cluster, { port: 0, chaos: true });
    t.teardown(() => serving.close());
    await using client = await connect(serving.url);
    const app = entry === "open" ? cluster : client;
    await checkStore(t, app);
    const ask = mounted(app);
    // A stalled node is shown as silent.
    const status = await poll(
      () => ask("GET", "/v1/status"),
      ({ body }) => !JSON.stringify(body).includes('"silent"'),
    );
    t.match(status, { body: { nodes: [{ state: "up" }, { state: "up" }] } });
    t.match(await ask("GET", "/v1/traces"), { status: 200 });
    t.match(await ask("POST", "/v1/nodes/n1/crash", {}, { "x-ayes": "chaos" }), { status: 404 });
    t.match(await ask("POST", "/v1/doubt/a", {}, { "x-ayes": "doubt" }), { status: 404 });
  });
}

t.test("looking creates no tables", WITH_SQLITE, async (t) => {
  const file = joinPath(temporaryFolder(t), "shop.db");
  const ask = mounted(await joined(t, file));
  for (const path of ["/v1/jobs", "/v1/counts/mails", "/v1/scan", "/v1/watch", "/v1/schedules"]) {
    t.match(await ask("GET", path), { status: 404, body: { error: { message: /no keys or jobs yet/ } } }, path);
  }
  for (const path of ["/metrics", "/v1/doubt"]) t.match(await ask("GET", path), { status: 200 }, path);
  const db = openSqlite(file);
  t.same(db.prepare("select name from sqlite_master where name in ('ayes_keys', 'ayes_jobs')").all(), []);
  db.close();
});

t.test("the base", WITH_SQLITE, async (t) => {
  const app = await joined(t);
  await app.put("a/", 1);
  const statusOf = async (base: string | undefined, path: string): Promise<number> =>
    (
      await app.dashboard({ authorize: () => true, base })(
        new Request(SITE + path, { headers: { accept: "text/html" } }),
      )
    ).status;
  for (const given of ["/ops", "/ops/"]) {
    for (const path of ["/ops", "/ops/", "/ops/v1/jobs", "/ops/v1/jobs/", "/ops/v1/keys/a/"]) {
      t.equal(await statusOf(given, path), 200, `${path} below ${given}`);
    }
    for (const path of ["/", "/v1/jobs", "/ops2/v1/jobs", "/opsv1/jobs"])
      t.equal(await statusOf(given, path), 404, path);
  }
  t.equal(await statusOf(undefined, "/v1/jobs"), 200);
  t.equal(await statusOf("/büro", "/büro/v1/jobs"), 200);
  for (const wrong of ["ops", "/ops/*", "/:team/ops", "https://shop.test/ops", "//ops"]) {
    t.throws(
      () => app.dashboard({ authorize: () => true, base: wrong }),
      { code: "invalid", message: /base must be a path/ },
      wrong,
    );
  }
  t.throws(() => app.dashboard({ authorize: () => true, readonly: true } as never), {
    code: "invalid",
    message: /readOnly/,
  });
  t.throws(() => app.dashboard({ authorize: () => true, readOnly: "false" } as never), { code: "invalid" });
});

t.test("requests of browsers", WITH_SQLITE, async (t) => {
  const app = await joined(t);
  const ask = mounted(app);
  const put = async (headers: Record<string, string>): Promise<number> =>
    (await ask("PUT", "/v1/keys/a", 1, { cookie: "login=ann", "x-ayes": "keys", ...headers })).status;
  t.equal(await put({ "sec-fetch-site": "cross-site", origin: "https://other.test" }), 403);
  t.equal(await put({ "sec-fetch-site": "same-site", origin: "https://blog.shop.test" }), 403);
  t.equal(await put({ origin: "http://other.test", "x-forwarded-host": "other.test" }), 403, "over plain HTTP");
  t.equal(await put({ origin: "null" }), 403);
  t.equal(await put({ "x-ayes": "" }), 403, "a form cannot send the header");
  t.equal((await app.get("a")).value, undefined);
  t.equal(await put({ origin: SITE }), 200);
  t.equal(await put({ "sec-fetch-site": "same-origin", origin: "https://public.test" }), 200, "behind a proxy");
  const foreign = { "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate" };
  t.match(await ask("GET", "/", undefined, { ...foreign, "sec-fetch-dest": "document" }), { status: 200 }, "a link");
  t.match(await ask("GET", "/v1/scan", undefined, { ...foreign, "sec-fetch-dest": "iframe" }), { status: 403 });
});

t.test("bodies and clients that leave", WITH_SQLITE, async (t) => {
  const app = await joined(t);
  const handler = app.dashboard({ authorize: () => true });
  const post = (path: string, body: string, signal?: AbortSignal): Request =>
    new Request(SITE + path, { method: "POST", body, signal: signal ?? null });
  t.equal((await handler(post("/v1/retries", " ".repeat(600_000)))).status, 413);
  const used = post("/v1/jobs/mails", "{}");
  await used.json();
  t.match(await (await handler(used)).json(), { error: { next: /before any middleware/ } });
  const emptied = new Request(`${SITE}/v1/retries`, { method: "POST", body: "", headers: { "content-length": "17" } });
  t.match(await (await handler(emptied)).json(), { error: { message: /body parser/, next: /express\.json/ } });
  await handler(post("/v1/tickets", '{"queue": "mails", "waitMs": 60000}', AbortSignal.abort()));
  await app.send("mails", 1);
  t.match(await app.queue("mails").counts(), { waiting: 1 }, "a client that has left claims nothing");

  const events = (await handler(new Request(`${SITE}/v1/watch`))).body?.pipeThrough(new TextDecoderStream());
  await app.put("watched", 1);
  for await (const text of events ?? []) if (text.includes("watched")) return t.pass("a watch streams");
  t.fail("the watch has ended");
});

t.test("only `true` from authorize lets a request in", async (t) => {
  await using app = await open({ temporary: true, replicas: 1 });
  for (const options of [undefined, {}, { readOnly: true }, { authorize: true }])
    t.throws(() => app.dashboard(options as never), { code: "invalid", message: /requires the option authorize/ });
  const put = (authorize: (request: Request) => unknown, path = "/v1/keys/a") =>
    app.dashboard({ authorize } as never)(
      new Request(SITE + path, {
        method: "PUT",
        body: "1",
        headers: { cookie: "admin", "content-type": "application/json", "x-ayes": "keys" },
      }),
    );
  for (const verdict of [false, undefined, "yes", 1, {}, Promise.resolve(false)])
    for (const path of ["/v1/keys/a", "/", "/metrics"]) t.equal((await put(() => verdict, path)).status, 403);
  t.equal((await put(() => Response.redirect(`${SITE}/login`, 302))).status, 302);
  await t.rejects(
    put(() => Promise.reject(new Error("the login is down"))),
    /the login is down/,
  );
  t.match(await app.get("a"), { value: undefined });
  t.equal((await put(async ({ headers }) => headers.get("cookie") === "admin")).status, 200);
  t.equal((await put(() => false)).status, 403, "each handler has its own check");
});
