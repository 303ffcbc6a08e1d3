/** `ayes coordinator`: runs a cluster whose replicas are on machines of their own, and serves it as `ayes up` does. */

import { resolve } from "node:path";
import { Option } from "commander";
import type { Command } from "../../terminal/command.js";
import {
  CHAOS,
  count,
  none,
  port,
  protocol,
  RETAIN,
  RETAIN_CHANGES,
  WATCHDOG,
  withRegister,
} from "../../terminal/options.js";
import { Problem } from "../../terminal/problem.js";
import { withLog } from "./log.js";
import {
  type ListedParticipant,
  parseParticipants,
  resolveParticipants,
  storedParticipants,
} from "./participant-list.js";
import { type UpFlags, up, withTls } from "./up.js";

type CoordinatorFlags = Omit<UpFlags, "participants"> & { participants?: ListedParticipant[]; wal?: string };

export function addCoordinator(program: Command): void {
  const command = withRegister(withLog(program.command("coordinator"), "info"))
    .summary("run a coordinator for replicas on other machines")
    .description(
      "Coordinates the participants that you start with `ayes participant`, and serves the cluster like `ayes " +
        "up`. On its first start, the coordinator waits until all participants are reachable.",
    )
    .addOption(
      new Option(
        "--participants <list>",
        "names and addresses of the participants, as B=HOST:PORT,C=HOST:PORT (needed only on the first start). " +
          "On one computer, their URLs are enough",
      ).argParser(parseParticipants),
    )
    .option("--id <name>", "the coordinator's name (default: the name in its certificate, or c1)")
    .option("--cert <folder>", "certificate folder from `ayes cert`, required if a participant is on another computer")
    .option(
      "--rebuild",
      "rebuild the coordinator from the participants if its data folder is empty, damaged or outdated",
    )
    .option(
      "--delay-ms <n>",
      "wait this long between the phases of a commit, which leaves time to cause a failure by hand",
      none,
    )
    .option("--tell-delay-ms <n>", "wait this long between deciding and notifying the participants", none)
    .option(
      "--accept-unsafe-3pc",
      "allow three-phase commit, although a network partition can make some participants commit while others abort",
    )
    .option("--data <folder>", "the coordinator's data folder (default: ./ayes-data)")
    .addOption(new Option("--wal <folder>", "another name for --data").conflicts("data"))
    .option("--port <port>", "HTTP port, or 0 for any free port (default: 7411)", port);
  withTls(command)
    .addOption(protocol("commit protocol for transactions that do not specify one (default: 2pc)"))
    .option("--retain <n>", RETAIN, count)
    .option("--retain-changes <n>", RETAIN_CHANGES, count)
    .option("--watchdog-ms <ms>", WATCHDOG, none)
    .option("--chaos", CHAOS)
    .option("--json", "print the ready line as JSON")
    .option("-q, --quiet", "print only the ready line")
    .examples(
      "ayes coordinator --participants http://127.0.0.1:8001,http://127.0.0.1:8002",
      "ayes coordinator --participants B=10.0.0.2:8001,C=10.0.0.3:8001 --data /srv/a --cert certs/A --delay-ms 5000",
    )
    .runs(coordinate);
}

async function coordinate({ participants: listed, wal, ...given }: CoordinatorFlags): Promise<number> {
  // A person at a terminal wants to see each vote. The log file of a service would only fill up.
  const showSteps = process.stderr.isTTY && !given.quiet;
  const flags = { ...(wal !== undefined && { data: wal }), ...given, showSteps };
  const folder = resolve(flags.data ?? "ayes-data");
  if (listed) return up({ ...flags, participants: await resolveParticipants(listed, { ...flags, folder }) });
  if (await storedParticipants(folder)) return up(flags);
  throw new Problem(
    `the data folder ${folder} has no list of participants. Pass their addresses with --participants ` +
      "B=HOST:PORT,C=HOST:PORT. If the folder of an existing cluster's coordinator is lost, also pass --rebuild",
  );
}
