/** Tokens over HTTP: authentication, and changes of the file, which take effect at once. */

import { chmodSync, statSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../../../cli/terminal/polling.js";
import { removeToken } from "../../../../runtime/server/access/token-desk.js";
import { connect, serve } from "../../../fixture.js";
import { skipOnWindows } from "../../../requirements.js";
import { t } from "../../../tap.js";
import { codeIn, GuardedCluster } from "./guarded-cluster.js";

const guarded = await GuardedCluster.start();
const { secrets, folder } = guarded;

const withModes = { skip: skipOnWindows("permission bits") };

t.test("requests without a valid token are refused", async (t) => {
  const nobody = await guarded.ask(undefined, "/v1/status");
  t.match([nobody.status, codeIn(nobody)], [401, "unauthenticated"]);
  t.equal(nobody.headers.get("www-authenticate"), "Bearer");
  t.match(nobody.body, { error: { next: /ayes token add/ } });
  for (const wrong of ["x", `${secrets.admin}x`, secrets.admin.slice(0, -1), "ayes_"]) {
    t.equal((await guarded.ask(wrong, "/v1/status")).status, 401, wrong.slice(0, 6));
  }
  const basic = { headers: { authorization: `Basic ${secrets.admin}` } };
  t.equal((await guarded.ask(undefined, "/v1/status", basic)).status, 401);
  t.equal((await guarded.ask(undefined, `/v1/status?token=${secrets.admin}`)).status, 401, "addresses are logged");
  t.equal((await guarded.ask(secrets.reader, "/v1/status")).status, 200);
});

t.test("a removed token is refused at once, a new one is good at once", async (t) => {
  const secret = await guarded.add({ name: "short", role: "reader" });
  t.equal((await guarded.ask(secret, "/v1/status")).status, 200);
  const aborted = new AbortController();
  const events = await fetch(new URL("/v1/watch", guarded.serving.url), {
    headers: { authorization: `Bearer ${secret}` },
    signal: aborted.signal,
  });
  t.equal(events.status, 200);
  const ended = events.text().catch(() => "cut off");
  await removeToken(folder, "short");
  t.equal((await guarded.ask(secret, "/v1/status")).status, 401);
  t.equal(await ended, "cut off", "also what was under way ends");
});

t.test("an expired token is refused, and says so", async (t) => {
  const secret = await guarded.add({ name: "brief", role: "reader", expiresAt: Date.now() + 300 });
  await until("it has expired", async () => (await guarded.ask(secret, "/v1/status")).status === 401);
  t.match((await guarded.ask(secret, "/v1/status")).body, { error: { message: /expired/ } });
  await removeToken(folder, "brief");
});

t.test("a file of tokens that others may read makes all tokens invalid", withModes, async (t) => {
  const path = join(folder, "tokens.json");
  chmodSync(path, 0o640);
  t.equal((await guarded.ask(secrets.admin, "/v1/status")).status, 401);
  chmodSync(path, 0o600);
  t.equal((await guarded.ask(secrets.admin, "/v1/status")).status, 200);
});

t.test(
  "a file of tokens that Kubernetes has opened to the volume's group is made private again",
  withModes,
  async (t) => {
    const path = join(folder, "tokens.json");
    chmodSync(path, 0o660);
    t.equal((await guarded.ask(secrets.admin, "/v1/status")).status, 401, "not in an ordinary folder");
    chmodSync(folder, 0o2770);
    t.teardown(() => chmodSync(folder, 0o700));
    chmodSync(path, 0o664);
    t.equal((await guarded.ask(secrets.admin, "/v1/status")).status, 401, "not if everybody may read it");
    chmodSync(path, 0o660);
    t.equal((await guarded.ask(secrets.admin, "/v1/status")).status, 200);
    t.equal(statSync(path).mode & 0o777, 0o600);
  },
);

t.test("too many wrong tokens are answered with 429, and right ones are served meanwhile", async (t) => {
  const answers = [];
  for (let tries = 0; tries < 40; tries += 1) answers.push(await guarded.ask(`ayes_${tries}`, "/v1/status"));
  const last = answers.at(-1);
  t.match([last?.status, last && codeIn(last)], [429, "too-many-tries"]);
  t.match(last?.headers.get("retry-after"), /^[1-9]\d?$/);
  t.equal((await guarded.ask(secrets.reader, "/v1/status")).status, 200);
});

t.test("without --chaos, an admin and nobody else can make a heuristic decision", async (t) => {
  const quiet = await serve(guarded.cluster, { port: 0, chaos: false });
  t.teardown(() => quiet.close());
  const headers = { "x-ayes": "doubt", "content-type": "application/json" };
  for (const secret of [secrets.reader, secrets.client, secrets.admin]) {
    const answer = await fetch(`${quiet.url}/v1/doubt/t1`, {
      method: "POST",
      headers: { ...headers, authorization: `Bearer ${secret}` },
      body: JSON.stringify({ order: "abort", reason: "x" }),
    });
    const isAdmin = secret === secrets.admin;
    t.match(
      [answer.status, await answer.json()],
      isAdmin ? [404, { error: { code: "not-found" } }] : [403, { error: { code: "forbidden" } }],
    );
    await using link = await connect(quiet.url, { token: secret });
    const code = isAdmin ? "not-found" : "forbidden";
    await t.rejects(link.doubt.resolve("t1", "abort", { reason: "x" }), { code });
    await t.rejects(link.doubt.forget("t1"), { code });
    if (isAdmin) await t.rejects(link.crash("n1"), { code: "no-chaos" });
  }
});
