/** `ayes participant` runs one replica of a cluster whose coordinator is on another machine. Each machine has its own log. */

import { X509Certificate } from "node:crypto";
import { Option } from "commander";
import type { Log } from "../../../runtime/api/log.js";
import { isLoopback } from "../../../runtime/support/loopback.js";
import { endpointOf } from "../../../runtime/validation/machine-addresses.js";
import { jsonLine } from "../../statements/json.js";
import type { Command } from "../../terminal/command.js";
import { type OutputFlags, port } from "../../terminal/options.js";
import { Problem } from "../../terminal/problem.js";
import { stopSignal } from "../../terminal/signals.js";
import { endsWithTerminal, type LogFlags, logTo, ServiceLog, withLog } from "./log.js";
import { commandLineWith } from "./participant-list.js";

type ParticipantFlags = LogFlags &
  OutputFlags & {
    id: string;
    listen?: string;
    port?: number;
    data?: string;
    wal?: string;
    cert?: string;
    chaos?: boolean;
  };

export function addParticipant(program: Command): void {
  withLog(program.command("participant"), "info")
    .summary("run one replica on its own machine")
    .description(
      "Runs one replica until you press Ctrl-C. On its first start, the participant waits for `ayes coordinator` " +
        "to contact it. After that, it can restart without the coordinator.",
    )
    .requiredOption("--id <name>", "the participant's name in the cluster")
    .option("--listen <host:port>", "address at which the other machines reach this participant")
    .addOption(
      new Option(
        "--port <port>",
        "instead of --listen: a port on 127.0.0.1, or with --cert on the certificate's first address",
      )
        .argParser(port)
        .conflicts("listen"),
    )
    .option("--data <folder>", "folder for the participant's data and write-ahead log")
    .addOption(new Option("--wal <folder>", "another name for --data").conflicts("data"))
    .option("--cert <folder>", "certificate folder from `ayes cert`, required if other nodes are on other computers")
    .option("--chaos", "allow heuristic decisions with `ayes doubt`, in case the coordinator is permanently lost")
    .option("--json", "print the ready line as JSON")
    .examples(
      "ayes participant --id B --port 8001 --data b",
      "ayes participant --id B --listen 10.0.0.2:8001 --data /srv/b --cert certs/B",
    )
    .runs(participate);
}

async function participate(flags: ParticipantFlags): Promise<number> {
  const { id, data = flags.wal, cert, chaos, json } = flags;
  const listen = await addressOf(flags);
  if (data === undefined)
    throw new Problem(
      `the participant needs a data folder. For example:\n  ${commandLineWith({ "--data": id.toLowerCase() })}`,
    );
  const stopping = stopSignal(endsWithTerminal() ? undefined : ["SIGINT", "SIGTERM"]);
  const output = new ServiceLog();
  const logger = await logTo(output, flags, "info");
  // A person at a terminal wants to see each vote. The log file of a service would only fill up.
  const log: Log = (entry) =>
    logger(output.isTTY && entry.event === "participant-step" ? { ...entry, level: "info" } : entry);
  output.listen(log);
  const { startParticipant } = await import("../../../runtime/server/replica-server.js");
  const { url, close } = await startParticipant({ id, listen, data, cert, chaos, log });
  process.stdout.write(json ? `${jsonLine({ ready: url })}\n` : `ready ${url}\n`);
  await stopping;
  await close();
  log({ level: "info", event: "stopped", says: "stopped cleanly" });
  return 0;
}

/** The address to listen on. Only a participant with a certificate may be reachable from other computers. */
async function addressOf({ id, listen, port, cert }: ParticipantFlags): Promise<string> {
  if (listen === undefined) {
    if (port !== undefined) return `${cert === undefined ? "127.0.0.1" : await certifiedHost(cert, id)}:${port}`;
    throw new Problem(
      `the participant needs --port or --listen. For example:\n  ${commandLineWith({ "--port": "8001" })}`,
    );
  }
  const { host } = endpointOf(listen);
  if (cert !== undefined || isLoopback(host)) return listen;
  const lines = [
    `${listen} is not a loopback address, so the machines need TLS certificates. Create them on the coordinator's machine:`,
    `  ayes cert A=127.0.0.1 ${id}=${/^(0\.0\.0\.0|::)$/.test(host) ? "ADDRESS_OF_THIS_MACHINE" : host}`,
    `Copy certs/${id} to this machine, and start the participant:`,
    `  ${commandLineWith({ "--cert": `certs/${id}` })}`,
  ];
  throw new Problem(lines.join("\n"));
}

async function certifiedHost(folder: string, id: string): Promise<string> {
  const { readCertificates } = await import("../../../runtime/network/certificates.js");
  const { subjectAltName = "" } = new X509Certificate(readCertificates(folder, id, "ignored").cert);
  const [, host] = /(?:^|, )(?:DNS|IP Address):([^,]+)/.exec(subjectAltName) ?? [];
  if (host === undefined)
    throw new Problem(`the certificate in ${folder} has no address. Use --listen HOST:PORT instead of --port`);
  return host.includes(":") ? `[${host}]` : host;
}
