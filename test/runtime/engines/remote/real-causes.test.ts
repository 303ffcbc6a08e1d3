/** An error of etcd or of TLS names its real cause. */

import { failureIn, lostAt } from "../../../../runtime/network/etcd/failures.js";
import { adviceOnCa, tlsIn } from "../../../../runtime/network/tls-options.js";
import { connect } from "../../../fixture.js";
import { t } from "../../../tap.js";

t.test("the refusal of a learner leads to the next member, with the status of every release", async (t) => {
  for (const code of [9, 14]) {
    const said = JSON.stringify({ code, message: "etcdserver: rpc not supported for learner" });
    t.match(failureIn(400, said), { error: { code: "unavailable" }, isLost: false, isFinal: false });
  }
});

t.test("etcd's gateway refuses a certificate with a common name", async (t) => {
  const said = "CommonName of client sending a request against gateway will be ignored and not used as expected\n";
  t.match(failureIn(400, said), { error: { code: "invalid", next: /common name/ }, isLost: false, isFinal: true });
});

t.test("a path is no certificate, and a key with a passphrase cannot be used", async (t) => {
  for (const url of ["https://127.0.0.1:1", "etcds://127.0.0.1:1/shop"])
    await t.rejects(connect(url, { cert: "certs/cert.pem" }), { code: "invalid", message: /`cert` .* PEM file/ });
  await t.rejects(connect("http://127.0.0.1:1", { cert: "unused" }), { code: "no-cluster" });
  t.throws(() => tlsIn({ key: "-----BEGIN ENCRYPTED PRIVATE KEY-----\n" }), { code: "invalid", message: /passphrase/ });
  t.same(tlsIn({ cert: "" }), { cert: "" });
  const untrusted = Object.assign(new Error("unable to verify"), { code: "UNABLE_TO_VERIFY_LEAF_SIGNATURE" });
  t.match(lostAt("etcd", untrusted, false, adviceOnCa({ ca: "ca.pem" })), { error: { next: /`ca` holds no/ } });
});
