/** Reads the folder of a machine that `ayes cert` makes: by it machines and their clients know each other. */

import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { AyesError } from "../api/errors.js";

/** PEM texts, and the node that they are for. */
export type Certificates = { name: string; ca: string; cert: string; key: string };

/** Throws `invalid` for files that are missing, over, do not belong together, or are for another node than `node`. */
export function readCertificates(folder: string, node?: string): Certificates {
  const at = (file: string) => join(folder, file);
  const [ca, cert, key] = [at("ca.pem"), at("cert.pem"), at("key.pem")].map(read) as [string, string, string];
  const [authority, own] = [parse(ca, at("ca.pem")), parse(cert, at("cert.pem"))];
  requireKey(own, key, folder);
  if (!own.checkIssued(authority) || !own.verify(authority.publicKey)) {
    throw refusal(`${at("cert.pem")} was not signed by the certificate authority in ${at("ca.pem")}`);
  }
  requireDate(authority, at("ca.pem"));
  requireDate(own, at("cert.pem"));
  const name = /^CN=(.+)$/m.exec(own.subject)?.[1];
  if (name === undefined) throw refusal(`${at("cert.pem")} does not name a node: its subject has no common name (CN)`);
  if (node !== undefined && name !== node)
    throw refusal(`${at("cert.pem")} was issued for node ${name}, not for ${node}`);
  return { name, ca, cert, key };
}

function read(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code !== "ENOENT") throw refusal(`cannot read ${path}: ${message}`);
    throw refusal(
      `${path} does not exist. Run \`ayes cert\` to create a folder with ca.pem, cert.pem and key.pem for each machine`,
    );
  }
}

function parse(text: string, path: string): X509Certificate {
  try {
    return new X509Certificate(text);
  } catch {
    throw refusal(`${path} is not a certificate in PEM format`);
  }
}

function requireKey(own: X509Certificate, key: string, folder: string): void {
  const path = join(folder, "key.pem");
  let isPair: boolean;
  try {
    isPair = own.checkPrivateKey(createPrivateKey(key));
  } catch {
    throw refusal(`${path} is not a private key in PEM format, or is protected by a passphrase`);
  }
  if (!isPair) throw refusal(`the private key ${path} does not match the certificate ${join(folder, "cert.pem")}`);
}

function requireDate({ validFrom, validTo }: X509Certificate, path: string): void {
  const now = Date.now();
  const day = (text: string) => new Date(text).toISOString().slice(0, 10);
  if (now > Date.parse(validTo)) {
    throw refusal(
      `${path} expired on ${day(validTo)}. Delete this machine's certificate folder and create it again with \`ayes cert\``,
    );
  }
  if (now < Date.parse(validFrom)) {
    throw refusal(`${path} is not valid before ${day(validFrom)}. Check the clock of this machine`);
  }
}

function refusal(says: string): AyesError {
  return new AyesError("invalid", says);
}
