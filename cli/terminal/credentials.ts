/** Token and certificates of a command: from flags, the environment or files. */

import { dirname, resolve } from "node:path";
import type { ConnectOptions } from "../../runtime/api/connect-options.js";
import type { Log } from "../../runtime/api/log.js";
import { Endings } from "../../runtime/diagnostics/endings.js";
import { printable } from "../../runtime/diagnostics/warnings.js";
import { endingsOf, parseCertificates, renewableCertificates } from "../../runtime/network/certificates.js";
import { Renewal } from "../../runtime/network/renewal.js";
import type { Command } from "./command.js";
import { readOptionFile } from "./input.js";
import { orProblem, Problem } from "./problem.js";
import { clientSetting, linesFor, readSettings, type Setting } from "./settings-file.js";
import { readTextFile } from "./text-file.js";
import { reason } from "./values.js";

/** Adds the flags. Their values go into the environment, where threads of this program find them too. */
export function withCredentials(command: Command): Command {
  const withToken = command
    .option("--token-file <file>", "file that contains your access token (or set AYES_TOKEN, or `token` in .ayesrc)")
    .hook("preAction", (hooked, acting) => {
      const { tokenFile } = acting.opts<{ tokenFile?: string }>();
      // A subcommand has this hook too, and a token in a pipe can be read only once.
      if (hooked !== acting || tokenFile === undefined) return;
      process.env.AYES_TOKEN = tokenIn(readTextFile("the token file", tokenFile), tokenFile);
    });
  return withCertificates(withToken);
}

/** Adds only the flags for certificates. */
export function withCertificates(command: Command): Command {
  return command
    .option(
      "--ca <file>",
      "CA certificate (PEM) for verifying an https:// cluster (or set AYES_CA, or `ca` in .ayesrc)",
    )
    .option(
      "--cert <folder>",
      "client certificate folder from `ayes cert`, if the server requires one (or set AYES_CERT, or `cert` in .ayesrc)",
    )
    .hook("preAction", (_, acting) => {
      const { ca, cert } = acting.opts<{ ca?: string; cert?: string }>();
      // Standard input must be read before the command opens it as a stream.
      if (ca === "-") certificateIn(ca);
      if (ca !== undefined) process.env.AYES_CA = ca;
      if (cert !== undefined) process.env.AYES_CERT = cert;
    });
}

/** Finds token and certificates for a cluster. The certificates follow their files, so a copy of the result goes stale. */
export function credentialsFor(url: string): ConnectOptions {
  const token = tokenFor(url);
  const [ca, cert] = [clientSetting("ca"), clientSetting("cert")];
  const own = cert && followed(resolve(folderOf(cert), cert.value), certificatesIn);
  const trusted = ca && followed(ca.value === "-" ? "-" : resolve(folderOf(ca), ca.value), authorityIn);
  return {
    ...(token !== undefined && { token }),
    get ca() {
      return trusted?.cert ?? own?.ca;
    },
    get cert() {
      return own?.cert;
    },
    get key() {
      return own?.key;
    },
  };
}

/**
 * Sends the token of a file only to the cluster that the same file names. Otherwise the `.ayesrc` of a downloaded folder
 * could name a cluster of its own, which would get the token of the home folder.
 */
function tokenFor(url: string): string | undefined {
  const { value, place = "" } = clientSetting("token") ?? {};
  const token = value === undefined ? undefined : tokenIn(value, place);
  if (token === undefined || place === "AYES_TOKEN") return token;
  const files = readSettings();
  const own = files.find((settings) => settings.some((setting) => setting.place === place)) ?? [];
  const named = linesFor("url", [own]).at(-1)?.value;
  if (named !== undefined) return isSame(named, url) ? token : undefined;
  return linesFor("url", files).some((other) => isSame(other.value, url)) ? undefined : token;
}

function isSame(one: string, other: string): boolean {
  return URL.canParse(one) && URL.canParse(other) && new URL(one).origin === new URL(other).origin;
}

/** Paths in a settings file are relative to its folder. */
function folderOf({ place }: Setting): string {
  return place.startsWith("AYES_") ? process.cwd() : dirname(place);
}

/** Mistakes in a token that was copied into a file or variable. */
const AROUND: readonly [RegExp, string][] = [
  [/^$/, "it is empty"],
  [/^\{/, "it contains JSON, like the output of `ayes token add --json`"],
  [/^(#|\/\/|;)/m, "it contains a comment"],
  [/["'`]/, "it contains quotes"],
  [/^\S+\s*[=:]?\s*ayes_/, "it has a word before the token"],
  [/\s/, "it contains more than one word"],
];

function tokenIn(text: string, place: string): string {
  const token = text.trim();
  const found = AROUND.find(([form]) => form.test(token));
  if (!found) return token;
  throw new Problem(
    `${place} is not a valid token: ${found[1]}. It must contain only the token, which starts with ayes_`,
  );
}

/** Reads a certificate as PEM, whose comments may be in any encoding. */
export function certificateIn(path: string): string {
  const what = `cannot read the certificate file ${JSON.stringify(path)}`;
  return orProblem(what, () => readOptionFile(path).toString(), reason);
}

type Loaded = { cert: string; ca?: string; key?: string };

/** A process follows each path once, however many connections it makes. */
const loaded = new Map<string, Loaded>();

function followed(path: string, load: (path: string) => Loaded): Loaded {
  const key = `${load.name} ${path}`;
  return loaded.getOrInsertComputed(key, () => load(path));
}

const warn: Log = ({ level, says }) => {
  if (level !== "info") process.stderr.write(`warning: ${printable(says)}\n`);
};

function certificatesIn(folder: string): Loaded {
  const renewal = renewableCertificates(folder);
  renewal.follow(warn);
  new Endings(() => endingsOf(renewal.current), warn).follow();
  return renewal.current;
}

function authorityIn(path: string): Loaded {
  const renewal = new Renewal([path], (isRenewal) => {
    const cert = certificateIn(path);
    if (isRenewal) parseCertificates(cert, path);
    return { cert };
  });
  renewal.follow(warn);
  return renewal.current;
}
