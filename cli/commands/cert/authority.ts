/** Makes certificates: an authority, and what it signs for single machines. */

import { createPublicKey, generateKeyPairSync, randomBytes } from "node:crypto";
import { isIP } from "node:net";
import forge from "node-forge";

/** PEM texts. */
export type Signed = { cert: string; key: string };
/** A node, and the IP addresses and DNS names at which others find it. */
export type Machine = { name: string; addresses: readonly string[] };

/** Clocks of machines differ. */
const EARLIER_MS = 86_400_000;
/** Numbers that X.509 and forge have for kinds of names. */
const [DNS, IP] = [2, 7];

export function newAuthority(until: Date): Signed {
  const key = newKey(3072);
  const cert = unsigned(until, key);
  // Two authorities must not have one name: a certificate of the other one would seem to be damaged.
  const subject = [{ name: "commonName", value: `Ayes authority ${randomBytes(4).toString("hex")}` }];
  cert.setSubject(subject);
  cert.setIssuer(subject);
  cert.setExtensions([
    { name: "basicConstraints", cA: true, pathLenConstraint: 0, critical: true },
    { name: "keyUsage", keyCertSign: true, cRLSign: true, critical: true },
    { name: "subjectKeyIdentifier" },
  ]);
  return sign(cert, key, key);
}

/** Signs what a machine shows as a server and as a client. Its own shell finds it as `localhost`. A renewal passes its old `key`. */
export function certify({ name, addresses }: Machine, authority: Signed, until: Date, key = newKey(2048)): Signed {
  const issuer = forge.pki.certificateFromPem(authority.cert);
  const cert = unsigned(until, key);
  const names = [...new Set([...addresses, "localhost", "127.0.0.1"])];
  cert.setSubject([{ name: "commonName", value: name }]);
  cert.setIssuer(issuer.subject.attributes);
  cert.setExtensions([
    { name: "basicConstraints", cA: false },
    { name: "keyUsage", digitalSignature: true, keyEncipherment: true, critical: true },
    { name: "extKeyUsage", serverAuth: true, clientAuth: true },
    { name: "authorityKeyIdentifier", keyIdentifier: issuer.generateSubjectKeyIdentifier().getBytes() },
    {
      name: "subjectAltName",
      altNames: names.map((at) => (isIP(at) ? { type: IP, ip: at } : { type: DNS, value: at })),
    },
  ]);
  return sign(cert, key, authority.key);
}

function newKey(bits: number): string {
  return generateKeyPairSync("rsa", { modulusLength: bits })
    .privateKey.export({ type: "pkcs8", format: "pem" })
    .toString();
}

function unsigned(until: Date, key: string): forge.pki.Certificate {
  const cert = forge.pki.createCertificate();
  cert.publicKey = forge.pki.publicKeyFromPem(createPublicKey(key).export({ type: "spki", format: "pem" }).toString());
  // A first digit of 1 to 7 keeps it positive.
  cert.serialNumber = `1${randomBytes(16).toString("hex").slice(1)}`;
  cert.validity.notBefore = new Date(Date.now() - EARLIER_MS);
  cert.validity.notAfter = until;
  return cert;
}

function sign(cert: forge.pki.Certificate, key: string, signer: string): Signed {
  cert.sign(forge.pki.privateKeyFromPem(signer), forge.md.sha256.create());
  return { cert: forge.pki.certificateToPem(cert).replaceAll("\r", ""), key };
}
