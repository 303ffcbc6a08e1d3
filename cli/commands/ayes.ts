/** `ayes` without a command: opens the cluster in a folder, with a prompt and the dashboard on it. */

import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import { AyesError } from "../../runtime/api/errors.js";
import type { Log } from "../../runtime/api/log.js";
import { liveNoteIn } from "../../runtime/cluster/data-folder/lock-note.js";
import { OWNER_FAULTS } from "../../runtime/engines/calls/roles.js";
import { tryOr } from "../../runtime/support/thrown-values.js";
import { whyAway } from "../statements/families/status.js";
import { shellWord } from "../statements/key-words.js";
import { embedded } from "../statements/link.js";
import { ReplayNotices } from "../statements/replay-notices.js";
import type { Command } from "../terminal/command.js";
import { isInteractive } from "../terminal/confirm.js";
import { type OpenOptions, open } from "../terminal/engine.js";
import { refuseIgnoredOptions } from "../terminal/leading-options.js";
import { configurable, upIn } from "../terminal/option-sources.js";
import { clusterOptions, collect, port, script } from "../terminal/options.js";
import { DEFAULT_PORT } from "../terminal/place.js";
import { Problem } from "../terminal/problem.js";
import { clientSetting } from "../terminal/settings-file.js";
import { runTexts } from "./exec.js";
import { signInLink } from "./page-link.js";
import { firstCrash, nodesIn } from "./repl.js";
import type { ScriptFlags } from "./scripts.js";
import { type LogFlags, logTo, withLog } from "./server/log.js";
import { type Serving, serve } from "./serving.js";
import { refuseUnknown } from "./unknown-command.js";

type AyesFlags = ScriptFlags & Omit<OpenOptions, "log"> & LogFlags & { port?: number };

/** A statement with brackets, such as `put(a, 1)`. */
const CALL = /^[a-z]+\s*\(/i;

/** Comes after `up`: variables and files set the same options for both. */
export function addAyes(program: Command): void {
  withLog(clusterOptions(program), "error")
    .argument("[command...]")
    .allowUnknownOption()
    .option("--port <port>", "HTTP port (default: 7411, or a free port if that is in use)", port)
    .option("-e, --execute <statements>", "run these statements instead of opening a prompt (repeatable)", collect)
    .option("-f, --file <file>", "run the statements in this file instead of opening a prompt (repeatable)", collect)
    .hook("preAction", (_, acting) => refuseIgnoredOptions(program, acting as Command))
    .runs((words: string[], flags: AyesFlags) => {
      const [first] = words;
      if (first === undefined) return openAndPrompt(flags, program.getOptionValueSource("data") === "cli");
      if (!CALL.test(first)) refuseUnknown(program, words);
      // A statement goes to a running cluster, as with `ayes exec`, so options for opening a cluster would be ignored.
      refuseIgnoredOptions(program, program.commands.find((command) => command.name() === "exec") as Command);
      return runTexts(words, flags);
    });
  script(program);
  configurable(program, upIn(program));
}

async function openAndPrompt(flags: AyesFlags, hasNamedFolder: boolean): Promise<number> {
  const { prompt, runScript } = await import("./prompt.js");
  const isBrief = flags.execute !== undefined || flags.file !== undefined;
  const isScript = !isInteractive() || isBrief;
  const logger = await logTo(process.stderr, flags, "error");
  const notices = isScript || flags.logLevel !== undefined ? undefined : new ReplayNotices();
  const log: Log = (entry) => {
    logger(entry);
    notices?.add(entry);
  };
  // With --config, nothing else reads `.ayesrc`, so an error in that file must not stop the script.
  const url = isScript && !hasNamedFolder ? tryOr(undefined, () => clientSetting("url")) : undefined;
  if (url) {
    const remedies = `To run them at that URL, use \`ayes exec\`. To run them locally, add --data ${shellWord(flags.data ?? "ayes-data")}`;
    throw new Problem(
      `nothing was run, because these statements would not go to the URL from ${url.place}. ${remedies}`,
    );
  }
  // The end of the statements would cancel a repair.
  const options = { trace: true, ...(isBrief && { autoRepair: false }), ...flags, log };
  const cluster = await open(options, { [OWNER_FAULTS]: true }).catch((error) => refuseSecond(error, flags.data));
  const link = embedded(cluster);
  let served: { served: Serving; taken: boolean } | undefined;
  try {
    if (isScript) return await runScript(link, flags);
    served = await serveSomewhere(cluster, flags.port, flags.chaos === true);
    return await prompt(
      embedded(withAddress(cluster, served.served.url), served.served.url),
      flags,
      await banner(cluster, served),
      notices,
    );
  } finally {
    await served?.served.close();
    await link.close();
  }
}

/** An embedded cluster does not know its server, but `status` at the prompt must show the address of the dashboard. */
function withAddress(cluster: ReturningCluster, url: string): ReturningCluster {
  return Object.assign(Object.create(cluster), { status: async () => ({ ...(await cluster.status()), url }) });
}

/** Leads to the cluster that has the folder open already, if it can be found. */
async function refuseSecond(error: unknown, folder = "ayes-data"): Promise<never> {
  const url = error instanceof AyesError && error.code === "in-use" ? liveNoteIn(folder)?.url : undefined;
  if (url === undefined) throw error;
  throw new AyesError("in-use", `the data folder ${folder} is in use by the cluster at ${url}`, {
    next: `open a prompt on that cluster with \`ayes repl ${url}\``,
  });
}

/** Takes the usual port if it is free, else another one. A port that was asked for must be free. */
async function serveSomewhere(cluster: ReturningCluster, port: number | undefined, chaos: boolean) {
  try {
    return { served: await serve(cluster, { port: port ?? DEFAULT_PORT, chaos }), taken: false };
  } catch (error) {
    if (port !== undefined || !(error instanceof AyesError) || error.code !== "port-taken") throw error;
    return { served: await serve(cluster, { port: 0, chaos }), taken: true };
  }
}

async function banner(
  cluster: ReturningCluster,
  { served, taken }: { served: Serving; taken: boolean },
): Promise<string[]> {
  const status = await cluster.status();
  const page = `${served.url}/`;
  const port = taken ? ` (${DEFAULT_PORT} is in use)` : "";
  return [
    `${nodesIn(status)}; data in ${status.data}; dashboard at ${(await signInLink(page)) ?? page}${port}`,
    ...status.nodes
      .filter(({ state }) => state !== "up")
      .map((node) => `warning: ${node.id} ${node.state}: ${whyAway(node)}`),
    ...firstCrash({ ...status, chaos: true }),
    "Type help to list the commands. Press Ctrl-D to exit.",
  ];
}
