/** The folder of `ayes cert`: an authority, and a folder for each machine. Only a renewal overwrites a file. */

import { X509Certificate } from "node:crypto";
import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { isIP } from "node:net";
import { join } from "node:path";
import { ownDraft } from "../../../runtime/cluster/data-folder/own-draft.js";
import { parseCertificates, readCertificates } from "../../../runtime/network/certificates.js";
import { removePath, replaceFile } from "../../../storage/system.js";
import { Problem } from "../../terminal/problem.js";
import { reason } from "../../terminal/values.js";
import { certify, type Machine, newAuthority, type Signed } from "./authority.js";

export type CertifiedMachine = Machine & { folder: string; expiresAt: Date; isNew: boolean };

const DAY_MS = 86_400_000;
const HOLDS_MS = 730 * DAY_MS;
/** Longer than all that it signs in its first ten years. */
const AUTHORITY_HOLDS_MS = 7300 * DAY_MS;
const AUTHORITY = "authority";
const NEW_AUTHORITY =
  "create a new authority with `ayes cert --out FOLDER`, append its ca.pem to that of every machine, and then replace their certificates";

/** Makes what is missing. Throws a `Problem`, before anything is made, for a machine that has another certificate. */
export function certifyAll(out: string, machines: readonly Machine[], holdsMs = HOLDS_MS): CertifiedMachine[] {
  requireFreeNames(machines);
  const kept = machines.map((machine) => keptIn(out, machine));
  const until = new Date(Date.now() + holdsMs);
  let authority: Signed | undefined;
  return machines.map((machine, index) => {
    const known = kept[index];
    if (known) return known;
    authority ??= authorityIn(join(out, AUTHORITY), until);
    const folder = join(out, machine.name);
    writeWhole(folder, { "ca.pem": authority.cert, ...filesOf(certify(machine, authority, until)) });
    return { ...machine, folder, expiresAt: until, isNew: true };
  });
}

/**
 * Replaces `cert.pem` of each machine. The private key stays, so the folder is valid at every moment of a copy, also for a process
 * that starts just then. A machine whose folder is not here gets a new one.
 */
export function renewAll(out: string, machines: readonly Machine[], holdsMs = HOLDS_MS): CertifiedMachine[] {
  requireFreeNames(machines);
  const home = join(out, AUTHORITY);
  if (!existsSync(home))
    throw new Problem(
      `${home} does not exist. No certificates were renewed. Put it back, or name its parent with --out. If it is lost, ${NEW_AUTHORITY}`,
    );
  const until = new Date(Date.now() + holdsMs);
  const authority = authorityIn(home, until);
  const keys = machines.map(({ name }) => keyToKeep(join(out, name), name, authority));
  return machines.map((machine, index) => {
    const folder = join(out, machine.name);
    const signed = certify(machine, authority, until, keys[index]);
    if (keys[index] === undefined) writeWhole(folder, { "ca.pem": authority.cert, ...filesOf(signed) });
    else {
      const path = join(folder, "cert.pem");
      const draft = ownDraft(path);
      writeFileSync(draft, signed.cert, { flush: true });
      // The command may run as another user, or with a stricter umask, than the process that reads the file.
      chmodSync(draft, 0o644);
      replaceFile(draft, path);
    }
    return { ...machine, folder, expiresAt: until, isNew: true };
  });
}

/** The warning for a new authority next to the folders of an earlier one, whose machines would refuse the new certificates. */
export function lostAuthorityIn(out: string): string | undefined {
  if (!existsSync(out) || existsSync(join(out, AUTHORITY))) return undefined;
  const other = readdirSync(out).find((name) => existsSync(join(out, name, "ca.pem")));
  return (
    other &&
    `${join(out, AUTHORITY)} was missing, so the new certificates have a new authority. ${other} does not trust them until you append their ca.pem to its own`
  );
}

function keyToKeep(folder: string, name: string, authority: Signed): string | undefined {
  if (!existsSync(folder)) return undefined;
  const { ca, key } = readCertificates(folder, name, "ignored");
  const { raw } = new X509Certificate(authority.cert);
  if (parseCertificates(ca, folder).some((trusted) => trusted.raw.equals(raw))) return key;
  throw new Problem(
    `${join(folder, "ca.pem")} does not list the authority next to that folder. No certificates were renewed. ` +
      "If you have replaced the authority, name the new one's parent folder with --out",
  );
}

function requireFreeNames(machines: readonly Machine[]): void {
  const reserved = machines.find(({ name }) => name.toLowerCase() === AUTHORITY);
  if (reserved)
    throw new Problem(
      `a machine cannot be named ${reserved.name}: that folder is reserved for the certificate authority`,
    );
}

function keptIn(out: string, machine: Machine): CertifiedMachine | undefined {
  const folder = join(out, machine.name);
  if (!existsSync(folder)) return undefined;
  const { cert } = readCertificates(folder, machine.name);
  const shown = new X509Certificate(cert);
  const missing = machine.addresses.filter(
    (address) => !(isIP(address) ? shown.checkIP(address) : shown.checkHost(address)),
  );
  if (missing.length === 0) return { ...machine, folder, expiresAt: new Date(shown.validTo), isNew: false };
  throw new Problem(
    `the existing certificate in ${folder} does not cover ${missing.join(", ")}. No certificates were created. ` +
      "Run the command with --renew, and copy the folder to its machine",
  );
}

/** Reads the authority, or makes it. */
function authorityIn(folder: string, until: Date): Signed {
  if (!existsSync(folder)) {
    const made = newAuthority(new Date(Date.now() + AUTHORITY_HOLDS_MS));
    writeWhole(folder, filesOf(made));
    return made;
  }
  const [cert, key] = ["cert.pem", "key.pem"].map((file) => readText(join(folder, file))) as [string, string];
  const endsAt = new Date(endOf(cert, join(folder, "cert.pem")));
  if (until <= endsAt) return { cert, key };
  const day = endsAt.toISOString().slice(0, 10);
  throw new Problem(
    `the certificate authority in ${folder} expires on ${day}, before the new certificates would. ` +
      `Use a shorter --expires, or ${NEW_AUTHORITY}`,
  );
}

function endOf(cert: string, path: string): string {
  try {
    return new X509Certificate(cert).validTo;
  } catch {
    throw new Problem(`${path} is not a PEM certificate. No certificates were created`);
  }
}

function readText(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    throw new Problem(
      `cannot read the certificate authority's file ${path}: ${reason(error)}. No certificates were created`,
    );
  }
}

function filesOf({ cert, key }: Signed): Record<string, string> {
  return { "cert.pem": cert, "key.pem": key };
}

/** Makes a folder that is there with all its files, or not at all. */
function writeWhole(folder: string, files: Record<string, string>): void {
  mkdirSync(join(folder, ".."), { recursive: true });
  const draft = ownDraft(folder);
  mkdirSync(draft, { mode: 0o700 });
  try {
    for (const [name, text] of Object.entries(files)) {
      writeFileSync(join(draft, name), text, { mode: name === "key.pem" ? 0o600 : 0o644 });
    }
    replaceFile(draft, folder);
  } catch (error) {
    removePath(draft);
    throw error;
  }
}
