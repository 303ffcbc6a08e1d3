/** `ayes compat cs5414`: one process of a replicated playlist, driven by the master program of a course project. */

import { writeSync } from "node:fs";
import { Option } from "commander";
import { type Command, examplesText } from "../terminal/command.js";
import { count, none, port } from "../terminal/options.js";
import { Problem } from "../terminal/problem.js";
import { stopSignal } from "../terminal/signals.js";
import type { Proofs } from "./hosts.js";
import { FRAMINGS, type Framing } from "./lines.js";

type CompatFlags = Proofs & {
  framing: Framing;
  vetoLonger?: boolean;
  data?: string;
  peerPorts: number;
  hosts?: string[];
  acceptUnsafe3pc?: boolean;
};

const DATA = "./ayes-compat";

/** The ports of peers begin here, unless a test says otherwise. */
const PEER_PORTS = 20_000;

export function addCompat(program: Command): void {
  const compat = program
    .command("compat")
    .summary("run a solution to the 3PC course project of CS 5414 and CS 380D")
    .description("The course's own master program can control and grade these processes.");
  const project = withPeers(withData(compat.command("cs5414")))
    .summary("run one process of the CS 5414 / CS 380D three-phase commit project")
    .description(
      "The processes replicate a playlist with three-phase commit. Each listens for the master on MASTERPORT of " +
        "localhost, and for its peers on port 20000 + ID. Its state survives a crash, and `clean` deletes it.",
    )
    .usage("<id> <n> <masterPort> [options]")
    .argument("<id>", "the id of this process, from 0 to n - 1", none)
    .argument("<n>", "the maximum number of processes", count)
    .argument("<masterPort>", "the port to which the master connects", port)
    .addOption(
      new Option("--framing <how>", "end each response with a newline, or begin it with its length")
        .choices(FRAMINGS)
        .default("line")
        .env("AYES_COMPAT_FRAMING"),
    )
    .addOption(
      new Option("--veto-longer", "vote NO when a URL is longer than id + 5 bytes").env("AYES_COMPAT_VETO_LONGER"),
    )
    .addHelpText(
      "after",
      examplesText(["ayes compat cs5414 0 3 10002", "ayes compat cs5414 1 3 10003 --framing length --veto-longer"]) +
        "\nThe options can be set as AYES_COMPAT_FRAMING, AYES_COMPAT_VETO_LONGER and AYES_COMPAT_DATA too.\n",
    )
    .runs(playProcess);
  const cleaning = withData(project.command("clean"))
    .summary("stop all processes that use the data folder, and delete the folder")
    .examples("ayes compat cs5414 clean")
    .runs(() => clean({ ...project.opts<CompatFlags>(), ...cleaning.opts<CompatFlags>() }));
}

/** Adds the options that say where peers are. */
function withPeers(command: Command): Command {
  const list = (hosts: string) => hosts.split(",");
  return command
    .option("--hosts <list>", "addresses of the processes 0 to n - 1 (default: all 127.0.0.1)", list)
    .option(
      "--cluster <name>",
      "a name shared by processes that have separate data folders. Process 0 starts the cluster",
    )
    .option("--tls-cert <file>", "a certificate for only ayes://CLUSTER/pID. Required on several machines")
    .option("--tls-key <file>", "the private key of that certificate")
    .option("--tls-ca <file>", "the authority that signed all certificates")
    .option(
      "--accept-unsafe-3pc",
      "allow several machines, although a network partition can make the processes disagree",
    )
    .addOption(
      new Option("--peer-ports <port>", "peers listen on this plus their id")
        .argParser(port)
        .default(PEER_PORTS)
        .env("AYES_COMPAT_PEER_PORTS")
        .hideHelp(),
    );
}

function withData(command: Command): Command {
  return command.addOption(
    new Option("--data <folder>", "where all processes keep their state (default: ./ayes-compat)").env(
      "AYES_COMPAT_DATA",
    ),
  );
}

/** Serves until it crashes on command or a signal stops it. */
async function playProcess(id: number, n: number, masterPort: number, flags: CompatFlags): Promise<number> {
  const { framing, vetoLonger = false, data = DATA, peerPorts, hosts, acceptUnsafe3pc = false } = flags;
  if (id >= n) throw new Problem(`process id ${id} is out of range. With n = ${n}, the ids are 0 to ${n - 1}`);
  const [{ MasterCommands }, { checkHosts, checkProofs }, { MasterPort }, { takeState }] = await Promise.all([
    import("./master-commands.js"),
    import("./hosts.js"),
    import("./master-port.js"),
    import("./state.js"),
  ]);
  const places = checkHosts(hosts, n, acceptUnsafe3pc);
  const credentials = checkProofs(places, flags);
  const stopping = stopSignal();
  const state = takeState(data, id, n, flags.cluster);
  // The master connects a moment after it has started this process, whether the other processes are known by then or not.
  const port = new MasterPort(framing);
  await port.listen(masterPort);
  const { openPlayer } = await import("./engine.js");
  const links = { peerPorts, hosts: places, credentials };
  const player = await openPlayer({ id, n, ...state, ...links, vetoLonger, die, complain });
  player.onLead(() => port.announce({ kind: "coordinator", id }));
  port.serve(new MasterCommands({ id, n, player, die, complain }));
  return await stopping;
}

/** Ends the processes of a folder and removes it. */
async function clean({ data = DATA }: Pick<CompatFlags, "data">): Promise<number> {
  const { cleanState } = await import("./state.js");
  const { stopped } = cleanState(data);
  complain(`cleaned ${data} and stopped ${stopped} ${stopped === 1 ? "process" : "processes"}`);
  return 0;
}

/** Ends the process as a crash does. Bytes that were written to a socket still leave. */
function die(): void {
  process.kill(process.pid, "SIGKILL");
}

/** Writes to the standard error, if that can be written: the master may have closed it. */
function complain(why: string): void {
  try {
    writeSync(process.stderr.fd, `ayes: ${why}\n`);
  } catch {}
}
