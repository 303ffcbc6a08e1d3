/** Reads the folder of a machine that `ayes cert` makes: by it machines and their clients know each other. */

import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { AyesError } from "../api/errors.js";
import type { Ending } from "../diagnostics/endings.js";
import { Renewal } from "./renewal.js";

/** PEM texts, and the node that they are for. */
export type Certificates = { name: string; ca: string; cert: string; key: string };

const FILES = ["ca.pem", "cert.pem", "key.pem"];
/** OpenSSL recognizes a block only at the start of a line, where a byte order mark may precede it. */
const PEM_BLOCK = /(?<=(?:^|\n)\uFEFF?)-----BEGIN [A-Z0-9 ]*CERTIFICATE(?! REQUEST).*?(?=\n\uFEFF?-----BEGIN|$)/gs;

/** Whether files that are outside their period of validity are refused. */
type Dates = "checked" | "ignored";

/** The certificates of a running process. A renewal must be valid now, and must be for the same node. */
export function renewableCertificates(
  folder: string,
  node?: string,
  atStart: Dates = "checked",
): Renewal<Certificates> {
  // The process may change its working folder later.
  const absolute = resolve(folder);
  const renewal: Renewal<Certificates> = new Renewal(
    FILES.map((file) => join(absolute, file)),
    (isRenewal) =>
      isRenewal ? readCertificates(absolute, renewal.current.name) : readCertificates(folder, node, atStart),
  );
  return renewal;
}

/** Throws `invalid` for files that are missing, over, do not belong together, or are for another node than `node`. */
export function readCertificates(folder: string, node?: string, dates: Dates = "checked"): Certificates {
  const at = (file: string) => join(folder, file);
  const [ca, cert, key] = FILES.map(at).map(read) as [string, string, string];
  const authorities = parseCertificates(ca, at("ca.pem"));
  const [own, ...intermediates] = parseCertificates(cert, at("cert.pem"));
  requireKey(own, key, folder);
  const [authority, ...between] = issuersOf(own, intermediates, authorities) ?? [];
  if (!authority) {
    throw refusal(
      `${at("cert.pem")} was not signed by the certificate authority in ${at("ca.pem")}. ` +
        "If an intermediate authority has signed it, append the intermediate certificate to cert.pem",
    );
  }
  if (dates === "checked") {
    requireDate(
      authority,
      at("ca.pem"),
      "Create a new authority, and certificates for all machines, with `ayes cert --out FOLDER`",
    );
    for (const issuer of between)
      requireDate(issuer, `an intermediate certificate in ${at("cert.pem")}`, "Get a new chain from your authority");
    requireDate(own, at("cert.pem"), "Renew it with `ayes cert --renew`, and copy the new folder to this machine");
  }
  const name = /^CN=(.+)$/m.exec(own.subject)?.[1];
  if (name === undefined) throw refusal(`${at("cert.pem")} does not name a node: its subject has no common name (CN)`);
  if (node !== undefined && name !== node)
    throw refusal(`${at("cert.pem")} was issued for node ${name}, not for ${node}`);
  return { name, ca, cert, key };
}

/** When the certificate of a machine expires, and each authority of its chain. */
export function endingsOf({ name, ca, cert }: Certificates): Ending[] {
  const [own, ...intermediates] = parseCertificates(cert, "cert.pem");
  const issuers = issuersOf(own, intermediates, parseCertificates(ca, "ca.pem")) ?? [];
  return [
    endingOf("certificate", own, name),
    ...issuers.map((issuer) => endingOf("authority", issuer, issuer.subject.replaceAll("\n", ", "))),
  ];
}

export function endingOf(is: Ending["is"], { validFrom, validTo }: X509Certificate, name: string): Ending {
  return { is, name, since: Date.parse(validFrom), until: Date.parse(validTo) };
}

/** The chain from one of the trusted `authorities` down to the issuer of `own`, or undefined if there is no such chain. */
export function issuersOf(
  own: X509Certificate,
  intermediates: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): X509Certificate[] | undefined {
  // TLS also trusts a self-signed certificate that is listed itself, even if it may sign no others.
  const isListed = ({ raw, issuer, subject }: X509Certificate): boolean => issuer === subject && raw.equals(own.raw);
  // A cross-signed intermediate leads to several roots. Each certificate is tried once, so that no chain makes the search slow.
  const untried = new Set(intermediates.filter(({ ca }) => ca));
  const search = (certificate: X509Certificate): X509Certificate[] | undefined => {
    const authority = signersOf(certificate, authorities)[0] ?? authorities.find(isListed);
    if (authority) return [authority];
    const signers = signersOf(certificate, [...untried]);
    for (const signer of signers) untried.delete(signer);
    for (const signer of signers) {
      const above = search(signer);
      if (above) return [...above, signer];
    }
    return undefined;
  };
  return search(own);
}

/** While an authority is being replaced, `ca.pem` lists both. If one was extended with its old key, the later date comes first. */
function signersOf(own: X509Certificate, authorities: readonly X509Certificate[]): X509Certificate[] {
  return authorities
    .filter((authority) => own.checkIssued(authority) && own.verify(authority.publicKey))
    .sort((one, other) => Date.parse(other.validTo) - Date.parse(one.validTo));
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

/** Reads all certificates of a PEM text. Throws if one is cut off, because TLS would silently leave it out. */
export function parseCertificates(text: string, path: string): [X509Certificate, ...X509Certificate[]] {
  const [first = "", ...others] = text.match(PEM_BLOCK) ?? [];
  try {
    return [new X509Certificate(first), ...others.map((other) => new X509Certificate(other))];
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

export function requireDate({ validFrom, validTo }: X509Certificate, path: string, remedy: string): void {
  const now = Date.now();
  const day = (text: string) => new Date(text).toISOString().slice(0, 10);
  if (now > Date.parse(validTo)) throw refusal(`${path} expired on ${day(validTo)}. ${remedy}`);
  if (now < Date.parse(validFrom)) {
    throw refusal(`${path} is not valid before ${day(validFrom)}. Check the clock of this machine`);
  }
}

function refusal(says: string): AyesError {
  return new AyesError("invalid", says);
}
