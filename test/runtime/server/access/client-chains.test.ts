/** `peerOf` checks a client's chain itself. It must agree with OpenSSL's verdict on a full handshake. */

import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import type { TLSSocket } from "node:tls";
import { readCertificates } from "../../../../runtime/network/certificates.js";
import { MUTUAL_TLS, peerOf } from "../../../../runtime/network/tls-peer.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";
import { type Chain, install, issue } from "./machine-files.js";
import { PlainClient } from "./plain-client.js";

const [root, other] = [await issue("root"), await issue("other")];
const upper = await issue("upper", { by: root, isAuthority: true });
const lower = await issue("lower", { by: upper, isAuthority: true });
const leaf = await issue("A", { by: lower });
const sameKey = { by: root, isAuthority: true, keyOf: upper };
const expired = await issue("upper", { ...sameKey, days: -1 });
const future = await issue("upper", { ...sameKey, fromDay: 1 });
const crossSigned = await issue("upper", { ...sameKey, by: other, days: 700 });

const server = createServer({ ...(await issue("B", { by: root })), ...MUTUAL_TLS }, (request, response) => {
  const socket = request.socket as TLSSocket;
  const openssl = socket.authorized;
  // Deno does this on every resumed connection.
  socket.authorized = true;
  const [ours, withBothRoots, withoutRoot] = [root.ca, `${other.ca}\n${root.ca}`, ""].map(
    (ca) => peerOf(socket, ca).isTrusted,
  );
  response.end(JSON.stringify({ openssl, ours, withBothRoots, withoutRoot }));
});
await once(server.listen(0, "127.0.0.1"), "listening");
t.teardown(() => void server.close());

function chainOf(own: Chain, ...others: Chain[]): Chain {
  return { ca: root.ca, key: own.key, cert: [own, ...others].map(({ cert }) => new X509Certificate(cert)).join("") };
}

const CASES: [name: string, isValid: boolean, chain: Chain][] = [
  ["intermediates in order", true, chainOf(leaf, lower, upper)],
  ["intermediates in reverse order", true, chainOf(leaf, upper, lower)],
  ["the root before the intermediates", true, chainOf(leaf, root, upper, lower)],
  ["an expired intermediate before its renewal", true, chainOf(leaf, lower, expired, upper)],
  ["a spare cross-signed intermediate", true, chainOf(leaf, lower, upper, crossSigned)],
  ["a missing intermediate", false, chainOf(leaf, lower)],
  ["an expired intermediate", false, chainOf(leaf, lower, expired)],
  ["an intermediate that is not valid yet", false, chainOf(leaf, lower, future)],
  ["a certificate that is not valid yet", false, await issue("A", { by: root, fromDay: 1 })],
  ["a certificate that a machine has signed", false, await issue("C", { by: leaf })],
];

for (const [name, isValid, chain] of CASES) {
  t.test(name, async (t) => {
    const client = new PlainClient(`https://127.0.0.1:${(server.address() as AddressInfo).port}`, "first", chain);
    const { text } = await client.send({ path: "/" });
    t.same(JSON.parse(text), { openssl: isValid, ours: isValid, withBothRoots: isValid, withoutRoot: false });
    if (isValid) t.doesNotThrow(() => readCertificates(install(temporaryFolder(t), chain)), "a machine can use it");
  });
}
