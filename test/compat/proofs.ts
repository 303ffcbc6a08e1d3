/** What a process is given so that it can prove who it is: files, as options name them. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Authority, credentialsOf } from "../contract/certificates.js";
import { temporaryFolder } from "../storage/folder.js";
import type { Test } from "../tap.js";

export const CLUSTER = "songs";

export async function proofsOf(t: Test, node: string, authority: Authority, cluster = CLUSTER): Promise<string[]> {
  const folder = temporaryFolder(t);
  const credentials = await credentialsOf(cluster, node, authority);
  const file = (name: string, text: string) => {
    writeFileSync(join(folder, name), text, { mode: 0o600 });
    return join(folder, name);
  };
  const cert = ["--tls-cert", file("node.crt", credentials.certificate)];
  const key = ["--tls-key", file("node.key", credentials.key)];
  return ["--cluster", CLUSTER, ...cert, ...key, "--tls-ca", file("ca.crt", credentials.authority)];
}
