/** Requests of web pages: only the cluster's own pages may send them, with a session that ends. */

import { removeToken } from "../../../../runtime/server/access/token-desk.js";
import { t } from "../../../tap.js";
import { HttpSession } from "../http/http-session.js";
import { GuardedCluster } from "./guarded-cluster.js";

const http = await HttpSession.start();
const guarded = await GuardedCluster.start();
const own = http.serving.url;
const PAGE = { origin: own, "sec-fetch-site": "same-origin" };
const JSON_TYPE = { "content-type": "application/json" };
const MEANT = { ...PAGE, ...JSON_TYPE, "x-ayes": "page" };

/** The status of a request that would write a key. */
async function written(headers: Record<string, string>, path = "/v1/keys/a", method = "PUT"): Promise<number> {
  return (await http.send(path, { method, headers, ...(method !== "DELETE" && { body: "1" }) })).status;
}

t.test("pages of other sites are refused, whatever they ask", async (t) => {
  const foreign: Record<string, string>[] = [
    { origin: "https://evil.example" },
    { origin: "null" },
    { origin: own.replace("http:", "https:") },
    { origin: own.replace(/\d+$/, "1") },
    { "sec-fetch-site": "cross-site" },
    { "sec-fetch-site": "same-site" },
    { "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate", "sec-fetch-dest": "iframe" },
  ];
  for (const headers of foreign) {
    for (const path of ["/", "/v1/status", "/v1/openapi.json", "/v1/session", "/v1/keys/a", "/nothing"]) {
      await http.refused(t, await http.send(path, { headers }), 403, /cross-site requests are not allowed/);
    }
    t.equal(await written({ ...JSON_TYPE, "x-ayes": "page", ...headers }), 403);
  }
  const visit = { "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate", "sec-fetch-dest": "document" };
  t.equal((await http.send("/", { headers: visit })).status, 200, "a link may lead here");
  const proxied = { origin: "https://proxy.example", "sec-fetch-site": "same-origin" };
  t.equal((await http.send("/v1/status", { headers: proxied })).status, 200, "its own page, behind a proxy, may read");
  t.equal(await written({ ...MEANT, ...proxied }), 403);
  t.equal(await written({ ...MEANT, ...visit }, "/v1/keys/a", "PUT"), 403, "and do no more");
});

t.test("no other site is ever told that it may ask", async (t) => {
  const headers = { origin: "https://evil.example", "access-control-request-method": "PUT" };
  const asked = await http.send("/v1/keys/a", { method: "OPTIONS", headers });
  t.equal(asked.status, 403);
  const names = Object.keys({ ...asked.headers, ...(await http.send("/v1/status", { headers: PAGE })).headers });
  t.notOk(names.some((name) => name.startsWith("access-control-")));
});

t.test("a page changes something only as no form can", async (t) => {
  t.equal(await written(MEANT), 200);
  t.equal(await written({ ...PAGE, ...JSON_TYPE }), 403, "without x-ayes");
  for (const type of [
    "text/plain",
    "application/x-www-form-urlencoded",
    "multipart/form-data; boundary=x",
    "TEXT/PLAIN;a",
  ]) {
    t.equal(await written({ ...MEANT, "content-type": type }), 415, type);
    t.equal(await written({ ...MEANT, "content-type": type }, "/v1/files/a"), 415, `a file as ${type}`);
  }
  t.equal(await written({ ...PAGE, "x-ayes": "page" }), 415, "without a type");
  t.equal(await written({ ...MEANT, "content-type": "application/octet-stream" }), 200, "bytes");
  t.equal(await written({ ...MEANT, "content-type": "application/pdf" }, "/v1/files/a"), 200, "a file of its type");
  t.equal(await written({ ...MEANT, "content-type": "application/pdf" }, "/v1/transactions", "POST"), 415);
  t.equal(await written({ ...PAGE, "x-ayes": "page" }, "/v1/keys/a", "DELETE"), 200, "no body, no type");
  t.equal(await written({ ...PAGE }, "/v1/keys/a", "DELETE"), 403);
  t.equal(await written({ cookie: "a=b" }), 403, "a cookie is a page's, too");
  t.equal(await written({}), 200, "programs send what they like");
  t.equal(await written({ "content-type": "application/x-www-form-urlencoded" }), 200, "as curl -d does");
});

t.test("nothing is changed by GET or HEAD", async (t) => {
  const { paths } = (await http.send("/v1/openapi.json")).body as { paths: Record<string, Record<string, object>> };
  const changing = Object.entries(paths).filter(([, methods]) => !Object.hasOwn(methods, "get"));
  t.ok(changing.length > 10, `${changing.length} paths`);
  for (const [path] of changing) {
    for (const method of ["GET", "HEAD"]) {
      const { status, headers } = await http.raw(path.replace(/\{\w+\}/g, "n1"), { method });
      t.match({ status, allow: headers.allow }, { status: 405, allow: /POST|PUT|DELETE/ }, `${method} ${path}`);
    }
  }
});

t.test("signing in gives a cookie that scripts and other sites cannot read, until signing out", async (t) => {
  const page = { origin: guarded.serving.url, "x-ayes": "session" };
  const signIn = (token: string) => {
    return guarded.ask(undefined, "/v1/session", { method: "POST", body: { token }, headers: page });
  };
  t.match(await signIn("ayes_wrong"), { status: 401, body: { error: { code: "unauthenticated" } } });
  t.match(await signIn(7 as unknown as string), { status: 400 });
  const answer = await signIn(await guarded.add({ name: "ann", role: "client", prefixes: ["a/"] }));
  t.match(answer, { status: 200, body: { role: "client", prefixes: ["a/"], name: "ann", chaos: true } });
  const set = answer.headers.get("set-cookie") ?? "";
  t.match(set, /^ayes-\w+=ayes_[\w-]{43}; Path=\/; HttpOnly; SameSite=Strict; Max-Age=43200$/);
  const cookie = set.split(";")[0] ?? "";
  const asked = (path: string, asking = {}, headers = {}) => {
    return guarded.ask(undefined, path, { ...asking, headers: { cookie, ...headers } });
  };
  t.equal((await asked("/v1/status")).status, 200);
  t.equal((await asked("/v1/keys/b")).status, 403, "it is worth what the token is");
  t.equal((await asked("/v1/keys/a%2F1", { method: "PUT", body: 1 })).status, 403, "without x-ayes");
  t.equal((await asked("/v1/keys/a%2F1", { method: "PUT", body: 1 }, page)).status, 200);
  t.equal(
    (await asked("/v1/session", { method: "DELETE" }, page)).headers.get("set-cookie")?.includes("Max-Age=0"),
    true,
  );
  t.equal((await asked("/v1/status")).status, 401, "the cookie is worthless, not only removed");
});

t.test("a session ends with its token", async (t) => {
  const token = await guarded.add({ name: "bob", role: "reader" });
  const headers = { "x-ayes": "session" };
  const answer = await guarded.ask(undefined, "/v1/session", { method: "POST", body: { token }, headers });
  const cookie = answer.headers.get("set-cookie")?.split(";")[0] ?? "";
  t.equal((await guarded.ask(undefined, "/v1/status", { headers: { cookie } })).status, 200);
  await removeToken(guarded.folder, "bob");
  t.equal((await guarded.ask(undefined, "/v1/status", { headers: { cookie } })).status, 401);
});

t.test("every answer keeps pages of others from showing or running it", async (t) => {
  for (const path of ["/", "/v1/status", "/nothing", "/v1/files/a"]) {
    const { headers } = await http.raw(path);
    t.match(headers["content-security-policy"], /frame-ancestors 'none'/, path);
    t.notMatch(headers["content-security-policy"], /unsafe/, path);
    t.equal(headers["x-content-type-options"], "nosniff", path);
  }
});
