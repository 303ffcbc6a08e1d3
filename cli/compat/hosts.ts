/** Checks the hosts of the processes, and the certificates by which they know each other. */

import { isIP } from "node:net";
import { readOptionFile } from "../terminal/input.js";
import { orProblem, Problem } from "../terminal/problem.js";
import type { Credentials } from "./mutual-tls.js";
import { isOfThisMachine } from "./tcp.js";

const HERE = "127.0.0.1";
/** A part of a URI, and of a folder's name. */
const NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;

export type Proofs = { cluster?: string; tlsCert?: string; tlsKey?: string; tlsCa?: string };

/** The address of each of `n` processes. Throws a `Problem` when one cannot be, or may be on another machine unasked. */
export function checkHosts(given: readonly string[] | undefined, n: number, acceptUnsafe: boolean): string[] {
  const hosts = given ?? Array.from({ length: n }, () => HERE);
  if (hosts.length !== n)
    throw new Problem(`--hosts needs one address for each of the ${n} processes, but has ${hosts.length}`);
  const wrong = hosts.find((host) => isIP(host) === 0);
  if (wrong !== undefined) throw new Problem(`--hosts: ${JSON.stringify(wrong)} is not an IP address`);
  const far = hosts.find((host) => !isOfThisMachine(host));
  if (far === undefined || acceptUnsafe) return [...hosts];
  throw new Problem(
    `--hosts: ${far} is not a loopback address. Three-phase commit assumes that an unreachable process has crashed. ` +
      "Between machines the network may have failed instead, and the two sides can then decide differently. " +
      "To accept that risk, pass --accept-unsafe-3pc",
  );
}

/**
 * Reads the certificates. Throws a `Problem` when one is missing: another machine could pretend to be one of the
 * processes, and folders on several machines cannot show that they belong together.
 */
export function checkProofs(
  hosts: readonly string[],
  { cluster, tlsCert, tlsKey, tlsCa }: Proofs,
): Credentials | undefined {
  if (cluster !== undefined && !NAME.test(cluster)) {
    throw new Problem("--cluster must be 1 to 64 letters, digits, dots, dashes or underscores");
  }
  const far = hosts.find((host) => !isOfThisMachine(host));
  const isAsked = far !== undefined || [tlsCert, tlsKey, tlsCa].some((path) => path !== undefined);
  if (!isAsked) return undefined;
  const why =
    far === undefined ? "TLS certificates are issued for a cluster name" : `${far} can be reached from other machines`;
  if (cluster === undefined) throw new Problem(`${why}. Pass the same --cluster NAME to all processes`);
  if (tlsCert === undefined || tlsKey === undefined || tlsCa === undefined) {
    throw new Problem(
      `${far ?? "TLS"} requires --tls-cert, --tls-key and --tls-ca. Without them, anyone who can reach the port could ` +
        "impersonate a process. See docs/teaching/playlist-exercise.md for how to create them",
    );
  }
  return {
    certificate: read("--tls-cert", tlsCert),
    key: read("--tls-key", tlsKey),
    authority: read("--tls-ca", tlsCa),
  };
}

function read(option: string, path: string): string {
  return orProblem(option, () => readOptionFile(path).toString());
}
