/** `ayes` without a command: opens the cluster in a folder, with a prompt and the dashboard on it. */

import type { Cluster } from "../../runtime/api/cluster/cluster.js";
import { AyesError } from "../../runtime/api/errors.js";
import { whyAway } from "../statements/families/status.js";
import { embedded } from "../statements/link.js";
import type { Command } from "../terminal/command.js";
import { type OpenOptions, open, urlOf } from "../terminal/engine.js";
import { configurable, upIn } from "../terminal/option-sources.js";
import { clusterOptions, collect, port, script } from "../terminal/options.js";
import { DEFAULT_PORT } from "../terminal/place.js";
import { misplacedOption, pathOf } from "../terminal/suggestions.js";
import { runTexts } from "./exec.js";
import { nodesIn } from "./repl.js";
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
    .hook("preAction", (_, acting) => warnOfIgnored(program, acting as Command))
    .runs((words: string[], flags: AyesFlags) => {
      const [first] = words;
      if (first === undefined) return openAndPrompt(flags);
      if (!CALL.test(first)) refuseUnknown(program, words);
      return runTexts(words, flags);
    });
  script(program);
  configurable(program, upIn(program));
}

/** In `ayes --port 7500 put a 1` the option has no effect, so the command may reach another cluster than was meant. */
function warnOfIgnored(program: Command, acting: Command): void {
  if (acting === program || !acting.options.some(({ long }) => long === "--url")) return;
  for (const name of ["port", "data"]) {
    if (program.getOptionValueSource(name) !== "cli") continue;
    const flag = `--${name}`;
    const advice = misplacedOption(acting, flag, [flag, String(program.getOptionValue(name))]);
    if (advice) process.stderr.write(`warning: ${flag} has no effect on \`${pathOf(acting)}\`. ${advice}\n`);
  }
}

async function openAndPrompt(flags: AyesFlags): Promise<number> {
  const { isInteractive, prompt, runScript } = await import("./prompt.js");
  const log = await logTo(process.stderr, flags, "error");
  const cluster = await open({ trace: true, ...flags, log }).catch((error) => refuseSecond(error, flags.data));
  const link = embedded(cluster);
  let served: { served: Serving; taken: boolean } | undefined;
  try {
    if (!isInteractive() || flags.execute || flags.file) return await runScript(link, flags);
    served = await serveSomewhere(cluster, flags.port, flags.chaos === true);
    return await prompt(link, flags, await banner(cluster, served));
  } finally {
    await served?.served.close();
    await link.close();
  }
}

/** Leads to the cluster that has the folder open already, if it can be found. */
async function refuseSecond(error: unknown, folder = "ayes-data"): Promise<never> {
  const url = error instanceof AyesError && error.code === "in-use" ? await urlOf(folder) : undefined;
  if (url === undefined) throw error;
  throw new AyesError("in-use", `the data folder ${folder} is in use by the cluster at ${url}`, {
    next: `open a prompt on that cluster with \`ayes repl ${url}\``,
  });
}

/** Takes the usual port if it is free, else another one. A port that was asked for must be free. */
async function serveSomewhere(cluster: Cluster, port: number | undefined, chaos: boolean) {
  try {
    return { served: await serve(cluster, { port: port ?? DEFAULT_PORT, chaos }), taken: false };
  } catch (error) {
    if (port !== undefined || !(error instanceof AyesError) || error.code !== "port-taken") throw error;
    return { served: await serve(cluster, { port: 0, chaos }), taken: true };
  }
}

async function banner(cluster: Cluster, { served, taken }: { served: Serving; taken: boolean }): Promise<string[]> {
  const status = await cluster.status();
  const port = taken ? ` (${DEFAULT_PORT} is in use)` : "";
  return [
    `${nodesIn(status)}; data in ${status.data}; dashboard at ${served.url}/${port}`,
    ...status.nodes
      .filter(({ state }) => state !== "up")
      .map((node) => `warning: ${node.id} ${node.state}: ${whyAway(node)}`),
    "Type help to list the commands. Press Ctrl-D to exit.",
  ];
}
