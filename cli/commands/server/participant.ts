/** `ayes participant`: keeps one replica of a cluster whose coordinator is on another machine. */

import type { Command } from "../../terminal/command.js";
import type { OutputFlags } from "../../terminal/options.js";
import { stopSignal } from "../../terminal/signals.js";
import { endsWithTerminal, type LogFlags, logTo, ServiceLog, withLog } from "./log.js";

type ParticipantFlags = LogFlags &
  OutputFlags & { id: string; listen: string; data: string; cert?: string; chaos?: boolean };

export function addParticipant(program: Command): void {
  withLog(program.command("participant"), "info")
    .summary("run one replica on its own machine")
    .description(
      "Runs one replica until you press Ctrl-C. On its first start, the participant waits for `ayes coordinator` " +
        "to contact it. After that, it can restart without the coordinator.",
    )
    .requiredOption("--id <name>", "the participant's name in the cluster")
    .requiredOption("--listen <host:port>", "address at which the other machines reach this participant")
    .requiredOption("--data <folder>", "the participant's data folder")
    .option("--cert <folder>", "certificate folder from `ayes cert`, required if other nodes are on other computers")
    .option("--chaos", "allow heuristic decisions with `ayes doubt`, in case the coordinator is permanently lost")
    .option("--json", "print the ready line as JSON")
    .examples(
      "ayes participant --id B --listen 127.0.0.1:8001 --data b",
      "ayes participant --id B --listen 10.0.0.2:8001 --data /srv/b --cert certs/B",
    )
    .runs(participate);
}

async function participate({ id, listen, data, cert, chaos, json, ...flags }: ParticipantFlags): Promise<number> {
  const stopping = stopSignal(endsWithTerminal() ? undefined : ["SIGINT", "SIGTERM"]);
  const output = new ServiceLog();
  const log = await logTo(output, flags, "info");
  output.listen(log);
  const { startParticipant } = await import("../../../runtime/server/replica-server.js");
  const { url, close } = await startParticipant({ id, listen, data, cert, chaos, log });
  process.stdout.write(json ? `${JSON.stringify({ ready: url })}\n` : `ready ${url}\n`);
  await stopping;
  await close();
  log({ level: "info", event: "stopped", says: "stopped cleanly" });
  return 0;
}
