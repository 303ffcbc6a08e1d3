/** `ayes cert`: what it makes is believed by other machines, nothing is overwritten, and a wrong folder is refused. */

import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { copyFileSync, cpSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { createServer as createHttps } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { createServer, connect as dial, type TLSSocket } from "node:tls";
import { certifyAll, renewAll } from "../../../cli/commands/cert/certificate-folder.js";
import { machinesIn } from "../../../cli/commands/cert/machine.js";
import { readCertificates } from "../../../runtime/network/certificates.js";
import { newAuthority } from "../../contract/certificates.js";
import { temporaryFolder } from "../../storage/folder.js";
import { type Test, t } from "../../tap.js";
import { runAyes } from "../ayes.js";

const folder = temporaryFolder(t);
const certs = join(folder, "certs");
const DAY_MS = 86_400_000;

t.before(async () => {
  const { code, err } = await runAyes(folder, ["cert", "--out", "certs", "A=127.0.0.2", "B=127.0.0.3,b.example,::1"]);
  if (code !== 0) throw new Error(err);
});

/** The certificates of B, to be spoiled. */
function copyOfB(t: Test): string {
  const copy = join(temporaryFolder(t), "B");
  cpSync(join(certs, "B"), copy, { recursive: true });
  return copy;
}

t.test("two machines prove to each other who they are", async (t) => {
  const [a, b] = [readCertificates(join(certs, "A")), readCertificates(join(certs, "B"), "B")];
  const server = createServer({ ...b, requestCert: true, rejectUnauthorized: true });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  t.teardown(() => server.close());
  const accepted = once(server, "secureConnection") as Promise<[TLSSocket]>;
  const { port } = server.address() as AddressInfo;
  const client = dial({ ...a, host: "127.0.0.1", port });
  t.teardown(() => client.destroy());
  await once(client, "secureConnect");
  const [theirs] = await accepted;
  t.equal(client.getPeerCertificate().subject.CN, "B");
  t.equal(theirs.getPeerCertificate().subject.CN, "A");
});

t.test("a command shows the certificate of its machine, and is told when it should", async (t) => {
  const seen: string[] = [];
  const server = createHttps({ ...readCertificates(join(certs, "B")), requestCert: true }, (_, response) =>
    response.end(),
  );
  server.on("secureConnection", (socket: TLSSocket) => seen.push(String(socket.getPeerCertificate().subject.CN)));
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  t.teardown(() => server.close());
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const known = await runAyes(folder, ["status", "--url", url, "--cert", join("certs", "A")]);
  t.match(known, { code: 3, err: /the server there is not an Ayes cluster \(HTTP status 200\)/ });
  t.same(seen, ["A"]);
  const unknown = await runAyes(folder, ["status", "--url", url, "--ca", join("certs", "A", "ca.pem")]);
  t.match(unknown, { code: 3, err: /[Pp]ass a client certificate folder with --cert FOLDER/ });
  const wrong = await runAyes(folder, ["status", "--url", url], { AYES_CERT: "certs/Z" });
  t.match(wrong, { code: 2, err: /Z\/ca\.pem does not exist/ });
});

t.test("a certificate has all addresses of its machine, and only the owner reads the key", async (t) => {
  const shown = new X509Certificate(readFileSync(join(certs, "B", "cert.pem")));
  for (const address of ["127.0.0.3", "::1"]) t.ok(shown.checkIP(address), address);
  for (const name of ["b.example", "localhost"]) t.ok(shown.checkHost(name), name);
  t.notOk(shown.checkIP("127.0.0.2"), "not that of another");
  for (const name of ["B", "authority"]) t.equal(statSync(join(certs, name, "key.pem")).mode & 0o777, 0o600, name);
});

t.test("run again, it adds machines under the same authority and overwrites nothing", async (t) => {
  const before = readFileSync(join(certs, "B", "cert.pem"), "utf8");
  const { code, out } = await runAyes(folder, ["cert", "--json", "B=b.example", "C=127.0.0.4"]);
  t.equal(code, 0);
  t.match(
    out
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line)),
    [
      { node: "B", new: false },
      { node: "C", folder: join("certs", "C"), addresses: ["127.0.0.4"], new: true },
    ],
  );
  t.equal(readFileSync(join(certs, "B", "cert.pem"), "utf8"), before);
  t.equal(readCertificates(join(certs, "C")).ca, readCertificates(join(certs, "A")).ca);
  const names = readdirSync(certs);
  t.throws(() => certifyAll(certs, machinesIn(["D=127.0.0.5", "B=10.9.9.9"])), {
    message: /B does not cover 10\.9\.9\.9\. No certificates were created/,
  });
  t.throws(() => certifyAll(certs, machinesIn(["D=127.0.0.5"]), 7301 * DAY_MS), {
    message: /the certificate authority .* expires on/,
  });
  t.same(readdirSync(certs), names);
});

t.test("a renewal replaces only the certificate, and needs the authority that the machine trusts", async (t) => {
  const out = join(temporaryFolder(t), "certs");
  cpSync(certs, out, { recursive: true });
  const before = readCertificates(join(out, "B"));
  // This stands for the draft of another run.
  writeFileSync(join(out, "B", "cert.pem.new"), "half");
  renewAll(out, machinesIn(["B=127.0.0.3"]), -1);
  t.equal(readFileSync(join(out, "B", "cert.pem.new"), "utf8"), "half");
  t.match(await runAyes(folder, ["cert", "--renew", "--out", out, "B=10.9.9.9"]), { code: 0, err: "" });
  const after = readCertificates(join(out, "B"));
  t.same({ ...after, cert: before.cert }, before);
  t.ok(new X509Certificate(after.cert).checkIP("10.9.9.9"));
  rmSync(join(out, "authority"), { recursive: true });
  t.throws(() => renewAll(out, machinesIn(["B=10.9.9.9"])), { message: /If it is lost, create a new authority/ });
  t.match(await runAyes(folder, ["cert", "--out", out, "E=10.9.9.8"]), { code: 0, err: /A does not trust them/ });
  t.throws(() => renewAll(out, machinesIn(["B=10.9.9.9"])), { message: /does not list the authority/ });
  t.same(readCertificates(join(out, "B")), after);
});

t.test("wrong machines are refused by name", async (t) => {
  const refused: readonly [string[], RegExp][] = [
    [["B"], /invalid machine "B"\. Use .* B=10\.0\.0\.2/],
    [["B="], /invalid machine "B="/],
    [["b.c=10.0.0.1"], /the id of a node must be/],
    [["B=10.0.0.300"], /"10\.0\.0\.300" is neither an IP address nor a DNS name/],
    [["B=10.0.0.2:8001"], /"10\.0\.0\.2:8001" is not a plain address/],
    [["B=https://b.example"], /is not a plain address/],
    [["B=0.0.0.0"], /is a wildcard address/],
    [["B=*.example"], /neither/],
    [["B=10.0.0.2", "b=10.0.0.3"], /two machines are named b/],
  ];
  for (const [words, message] of refused) t.throws(() => machinesIn(words), { message }, words.join(" "));
  t.throws(() => certifyAll(certs, machinesIn(["Authority=10.0.0.1"])), { message: /a machine cannot be named/ });
  const { code, err } = await runAyes(folder, ["cert", "D=127.0.0.5", "--expires", "soon"]);
  t.equal(code, 2);
  t.match(err, /90m, 12h or 30d/);
});

t.test("a folder that is wrong is refused with the file and the reason", async (t) => {
  const spoiled: readonly [string, (path: string) => void, RegExp][] = [
    ["missing", (path) => rmSync(join(path, "ca.pem")), /ca\.pem does not exist\. Run `ayes cert`/],
    ["no PEM", (path) => writeFileSync(join(path, "cert.pem"), "B"), /cert\.pem is not a certificate in PEM/],
    ["no key", (path) => writeFileSync(join(path, "key.pem"), "B"), /key\.pem is not a private key in PEM/],
    [
      "of another",
      (path) => copyFileSync(join(certs, "A", "key.pem"), join(path, "key.pem")),
      /does not match the certificate/,
    ],
  ];
  for (const [name, spoil, message] of spoiled) {
    const copy = copyOfB(t);
    spoil(copy);
    t.throws(() => readCertificates(copy), { code: "invalid", message }, name);
  }
  t.throws(() => readCertificates(join(certs, "B"), "C"), { message: /was issued for node B, not for C/ });
  certifyAll(certs, machinesIn(["Old=127.0.0.6"]), -1);
  t.throws(() => readCertificates(join(certs, "Old")), { message: /cert\.pem expired on .* `ayes cert --renew`/ });
  const copy = copyOfB(t);
  writeFileSync(join(copy, "ca.pem"), (await newAuthority("another")).certificate);
  t.throws(() => readCertificates(copy), { message: /was not signed by the certificate authority in/ });
});

t.test("a list of authorities is read as OpenSSL reads it", async (t) => {
  const copy = copyOfB(t);
  const ca = readCertificates(copy).ca.trimEnd();
  const readWith = (text: string) => {
    writeFileSync(join(copy, "ca.pem"), text);
    return readCertificates(copy);
  };
  t.match(readWith(`${ca}\n${ca.replaceAll(/^/gm, "# ")}`), { name: "B" }, "an authority is commented out");
  const other = (await newAuthority("another")).certificate.trimEnd();
  t.match(readWith(`\uFEFF${other}\r\n\uFEFF${ca}`), { name: "B" }, "two files with byte order marks are joined");
  const request = "-----BEGIN CERTIFICATE REQUEST-----\nAAAA\n-----END CERTIFICATE REQUEST-----";
  t.match(readWith(`${request}\n${ca}`), { name: "B" }, "the file also holds its signing request");
  t.throws(() => readWith(ca + ca), { message: /ca\.pem is not a certificate/ }, "the newline between two is missing");
});
