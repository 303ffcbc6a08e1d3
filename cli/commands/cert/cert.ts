/** `ayes cert`: makes an authority, and for each machine a folder by which the others know it. */

import { jsonLine } from "../../statements/json.js";
import type { Command } from "../../terminal/command.js";
import { EXIT } from "../../terminal/exit.js";
import { type OutputFlags, output, span } from "../../terminal/options.js";
import { harmless } from "../../terminal/view.js";
import { machinesIn } from "./machine.js";

type CertFlags = OutputFlags & { out: string; expires?: number; renew?: boolean };

const ABOUT =
  "Creates a certificate authority (CA) in FOLDER/authority, and for each machine a folder with ca.pem, cert.pem " +
  "and key.pem. Copy each folder to its machine and pass it there with --cert.\n\n" +
  "Keep the CA's folder secret: anyone who has its key can issue certificates that the cluster trusts. " +
  "Run the command again to add machines. It overwrites nothing, except that --renew replaces cert.pem. " +
  "Running processes load new files without a restart.";

export function addCert(program: Command): void {
  output(program.command("cert"))
    .summary("create TLS certificates for a cluster's machines")
    .description(ABOUT)
    .argument("<machine...>", "a node's id and its addresses, such as B=10.0.0.2 or B=10.0.0.2,b.example")
    .option("--out <folder>", "folder for the certificates", "certs")
    .option("--expires <time>", "how long the certificates are valid, such as 30d, 12h or 90m (default: 730d)", span)
    .option("--renew", "issue new certificates with the same authority and the same private keys")
    .examples(
      "ayes cert --out certs A=10.0.0.1 B=10.0.0.2 C=10.0.0.3",
      "ayes cert D=d.example",
      "ayes cert --renew B=10.0.0.2",
    )
    .runs(makeAll);
}

async function makeAll(words: readonly string[], { out, expires, renew, json, quiet }: CertFlags): Promise<number> {
  const machines = machinesIn(words);
  const { certifyAll, lostAuthorityIn, renewAll } = await import("./certificate-folder.js");
  const warning = lostAuthorityIn(out);
  const certified = (renew ? renewAll : certifyAll)(out, machines, expires);
  if (warning && certified.some(({ isNew }) => isNew)) process.stderr.write(`warning: ${harmless(warning)}\n`);
  for (const { name, folder, addresses, expiresAt, isNew } of certified) {
    const date = expiresAt.toISOString();
    const line = `${harmless(folder)}\t${isNew ? "new" : "kept"}, for ${addresses.join(", ")} until ${date.slice(0, 10)}`;
    const facts = { node: name, folder, addresses, expiresAt: date, new: isNew };
    if (json || !quiet) process.stdout.write(`${json ? jsonLine(facts) : line}\n`);
  }
  return EXIT.done;
}
