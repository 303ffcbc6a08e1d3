/**
 * The file with the owner's token of a server without tokens. Its name is the server's address, so a client finds it from any working folder.
 * The token ends with a digest of the server's machine and its process id, by which a client knows that this server still holds the address.
 */

import { createHash } from "node:crypto";
import {
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import type { AddressInfo } from "node:net";
import { homedir, tmpdir } from "node:os";
import { dirname, join, resolve, sep } from "node:path";
import { isLoopback } from "../support/loopback.js";
import { tryOr } from "../support/thrown-values.js";

/** Clients send the token that they have found in this header, so `authorization` stays free for a token of the user's choice. */
export const OWNER_HEADER = "x-ayes-owner";

/** `shown` is the path for messages, without the name of the home folder. */
export type OwnerTokenFile = { shown: string; remove(): void };

const IN_HOME = ".ayes-tokens";
const STAMP = /^ayes_[\w-]+-([\da-f]*)-([1-9]\d*)$/;

/** Makes the token of a server in this process. */
export function ownerTokenOf(secret: string): string {
  return `${secret}-${machine()}-${process.pid}`;
}

/** Call it while the server listens at the address, and `remove` before that ends. Returns undefined if no private folder is writable. */
export function writeOwnerToken(
  token: string,
  { address, port }: AddressInfo,
  data?: string,
): OwnerTokenFile | undefined {
  for (const folder of folders()) {
    // The home folder of a service is often its data folder, which people copy as a backup.
    if (data !== undefined && folder.startsWith(resolve(data) + sep)) continue;
    const path = join(folder, nameOf(address, port));
    if (!tryOr(false, () => write(path, token))) continue;
    const remove = (): void => tryOr(undefined, () => (read(path) === token ? rmSync(path) : undefined));
    return { shown: folder.endsWith(IN_HOME) ? `~/${IN_HOME}/${nameOf(address, port)}` : path, remove };
  }
  return undefined;
}

/**
 * Finds the token of this user's running server. Send it only to `address`, on a new connection: another user can listen at the other
 * address of `localhost`, or can have accepted an older connection.
 */
export function findOwnerToken(host: string, port: number): { token: string; address: string } | undefined {
  if (!isLoopback(host)) return undefined;
  const addresses = host.toLowerCase() === "localhost" ? ["127.0.0.1", "::1"] : [host];
  for (const folder of folders().filter(isPrivate)) {
    for (const address of addresses) {
      const token = read(join(folder, nameOf(address, port)));
      if (stateOf(token) === "running") return { token, address };
    }
  }
  return undefined;
}

/** The same as `findOwnerToken`, for the URL of a server. */
export function findOwnerTokenAt({ hostname, port, protocol }: URL): ReturnType<typeof findOwnerToken> {
  return findOwnerToken(hostname.replace(/^\[|\]$/g, ""), Number(port || (protocol === "https:" ? 443 : 80)));
}

function write(path: string, token: string): boolean {
  const folder = dirname(path);
  tryOr(undefined, () => mkdirSync(folder, { mode: 0o700 }));
  if (!isPrivate(folder)) return false;
  // Servers that were killed have left their files.
  for (const left of readdirSync(folder).map((name) => join(folder, name)))
    if (left === path || stateOf(read(left)) === "ended") rmSync(left, { force: true });
  writeFileSync(path, `${token}\n`, { mode: 0o600, flag: "wx" });
  return true;
}

/** Under `sudo`, the home folder can be another user's. On Windows, only the user's profile is known to be private. */
function folders(): string[] {
  const user = process.geteuid?.();
  const home = tryOr([], () => ((user ?? 0) === statSync(homedir()).uid ? [join(homedir(), IN_HOME)] : []));
  return user === undefined ? home : [...home, ...tryOr([], () => [join(tmpdir(), `ayes-tokens-${user}`)])];
}

function isPrivate(folder: string): boolean {
  const [found, user] = [tryOr(undefined, () => lstatSync(folder)), process.geteuid?.()];
  return found?.isDirectory() === true && (user === undefined || (found.uid === user && (found.mode & 0o077) === 0));
}

function nameOf(address: string, port: number): string {
  return `${address.replaceAll(":", "_")}-${port}.token`;
}

function read(path: string): string {
  return tryOr("", () => readFileSync(path, "utf8").trim());
}

/** Several machines or containers can share a home folder, and each has its own processes and its own loopback addresses. */
function stateOf(token: string): "running" | "ended" | "unknown" {
  const [, writtenOn, pid] = STAMP.exec(token) ?? [];
  if (pid === undefined || (writtenOn !== "" && writtenOn !== machine())) return "unknown";
  return tryOr(false, () => process.kill(Number(pid), 0)) ? "running" : "ended";
}

/** Identifies this boot, and the namespaces of processes and of the network. It is empty where the system does not name them. */
function machine(): string {
  return tryOr("", () => {
    const hash = createHash("sha256").update(readFileSync("/proc/sys/kernel/random/boot_id"));
    for (const namespace of ["pid", "net"]) hash.update(readlinkSync(`/proc/self/ns/${namespace}`));
    return hash.digest("hex").slice(0, 12);
  });
}
