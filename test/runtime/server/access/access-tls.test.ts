/**
 * TLS: a cluster that other computers reach needs a certificate and a token, and answers to the names in its
 * certificate.
 */

import { existsSync, renameSync, writeFileSync } from "node:fs";
import { request } from "node:https";
import { join } from "node:path";
import { until } from "../../../../cli/terminal/polling.js";
import { addToken, removeToken } from "../../../../runtime/server/access/token-desk.js";
import { checkPlace } from "../../../../runtime/server/http/place.js";
import { newAuthority, serverCertificate } from "../../../contract/certificates.js";
import { connect, open, serve } from "../../../fixture.js";
import { t } from "../../../tap.js";

const folder = t.testdir({});
const authority = await newAuthority("us");
const ca = authority.certificate;
const tls = { cert: join(folder, "server.pem"), key: join(folder, "server.key") };

/** Puts another certificate in place of the one before. */
async function install(...names: string[]): Promise<void> {
  const { certificate, key } = await serverCertificate(names, authority);
  for (const [path, text] of [
    [tls.cert, certificate],
    [tls.key, key],
  ] as const) {
    writeFileSync(`${path}.new`, text);
    renameSync(`${path}.new`, path);
  }
}

await install("db.example", "*.dbs.example", "127.0.0.1");
const cluster = await open({ temporary: true, replicas: 1 });
const { data } = await cluster.status();
const others = { port: 0, host: "0.0.0.0", chaos: false, tls };
const [tooEarly] = await Promise.allSettled([serve(cluster, others)]);
const { secret: token } = await addToken(data, { name: "all", role: "client" });
const serving = await serve(cluster, others);
t.teardown(async () => {
  await serving.close();
  await cluster.close();
});
const url = `https://127.0.0.1:${serving.port}`;

t.test("another address than this computer's own needs TLS and a token, and nothing is made without", async (t) => {
  const nowhere = join(folder, "nowhere");
  const refused = (place: object, message: RegExp) => {
    t.throws(() => checkPlace({ port: 0, host: "0.0.0.0", ...place }, nowhere), { code: "invalid", message });
  };
  refused({}, /Add --tls-cert FILE --tls-key FILE, and create a token with `ayes token add/);
  refused({ tls }, /\. Create a token/);
  refused({ tls: { ...tls, key: tls.cert } }, /must be a certificate and a private key in PEM/);
  refused({ tls: { cert: join(folder, "none"), key: tls.key } }, /cannot read the TLS certificate file: ENOENT/);
  refused({ host: "" }, /host must be an address/);
  t.notOk(existsSync(nowhere));
  t.match(tooEarly, { status: "rejected", reason: { code: "invalid", message: /\. Create a token/ } });
});

/** The answer to a request for this host name. */
function statusAs(host: string, headers = {}, path = "/v1/status"): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    const checkServerIdentity = () => undefined;
    const about = {
      ca,
      agent: false,
      checkServerIdentity,
      headers: { authorization: `Bearer ${token}`, host, ...headers },
    } as const;
    const asked = request(url + path, about, (response) => {
      response.resume();
      resolve(response.statusCode);
    });
    asked.on("error", reject).end();
  });
}

t.test("clients that trust the issuer of the certificate are served", async (t) => {
  t.equal(serving.url, `https://db.example:${serving.port}`, "its address has a name of the certificate");
  const link = await connect(url, { token, ca });
  t.teardown(() => link.close());
  t.match(await link.put("a", 1), { outcome: "committed" });
  await t.rejects(connect(url, { token }), { code: "no-cluster", message: /--ca FILE/ });
  await t.rejects(connect(url, { ca }), { code: "unauthenticated" });
  const unnamed = `https://localhost:${serving.port}`;
  await t.rejects(connect(unnamed, { token, ca }), {
    code: "no-cluster",
    message: /a host name that the server's certificate lists/,
  });
  const plain = `http://127.0.0.1:${serving.port}`;
  await t.rejects(connect(plain, { token }), { code: "no-cluster", message: /may accept only https/ });
  await t.rejects(connect("http://db.example:1", { token }), {
    code: "invalid",
    message: /unencrypted.*Connect with https:/,
  });
  await t.rejects(connect(url, { token, ca: "no PEM" }), { code: "no-cluster", message: /`ca` holds no certificate/ });
});

t.test("its names are those of the certificate, and no others", async (t) => {
  for (const name of ["db.example", "DB.example:7411", "one.dbs.example", "127.0.0.1", `127.0.0.1:${serving.port}`]) {
    t.equal(await statusAs(name), 200, name);
  }
  for (const name of ["localhost", "evil.example", "a.b.dbs.example", "10.0.0.1", "db.example.evil.example", "[::1]"]) {
    t.equal(await statusAs(name), 403, name);
  }
  t.equal(await statusAs("db.example", { origin: "https://db.example" }), 200);
  t.equal(await statusAs("db.example", { origin: "http://db.example" }), 403, "a page that came in the clear");
});

t.test("probes ask by address, and are answered all the same, but for pages of other sites", async (t) => {
  for (const path of ["/healthz", "/readyz"]) {
    for (const name of ["10.1.2.3:7411", "[fd00::1]:7411", "ayes.default.svc"]) {
      t.equal(await statusAs(name, {}, path), 200, `${path} of ${name}`);
    }
    t.equal(await statusAs("10.1.2.3", { origin: "https://evil.example" }, path), 403);
  }
  t.equal(await statusAs("10.1.2.3", {}, "/metrics"), 403);
});

t.test("the cookie of a page is sent by TLS only", async (t) => {
  const headers = { "content-type": "application/json", host: "db.example" };
  const cookies = await new Promise<string[] | undefined>((resolve, reject) => {
    const about = { method: "POST", ca, agent: false, checkServerIdentity: () => undefined, headers };
    const asked = request(`${url}/v1/session`, about, (response) => {
      response.resume();
      resolve(response.headers["set-cookie"]);
    });
    asked.on("error", reject).end(JSON.stringify({ token }));
  });
  t.match(cookies, [/; Secure$/]);
});

t.test("a certificate that is replaced is shown without a restart", async (t) => {
  const link = await connect(url, { token, ca });
  t.teardown(() => link.close());
  t.equal(await statusAs("new.example"), 403);
  await install("new.example", "127.0.0.1");
  await until("the new one is shown", async () => (await statusAs("new.example")) === 200);
  t.equal(await statusAs("db.example"), 403);
  t.match(await link.get("a"), { value: 1 }, "what was connected goes on");
  writeFileSync(tls.key, "damaged");
  await new Promise((resolve) => setTimeout(resolve, 1500));
  t.equal(await statusAs("new.example"), 200, "a damaged one is not taken up");
});

t.test("without any token a cluster that other computers reach refuses all", async (t) => {
  await removeToken(data, "all");
  t.equal(await statusAs("new.example"), 401);
  await t.rejects(connect(url, { ca }), { code: "unauthenticated" });
});
