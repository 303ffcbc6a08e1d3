/** The program in an environment that holds nothing but what a test says: runs it, or starts it as a server. */

import { type ChildProcess, spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { programOf } from "../../runtime/support/entry-files.js";
import { silentUrl } from "../contract/ports.js";

/** What is shipped as `ayes`. */
export const MAIN = fileURLToPath(programOf(new URL("../../cli/main.js", import.meta.url)));

/** Commands without a URL come here: never to the usual port, where something else may listen. */
export const CLOSED_URL = await silentUrl();

export type Ended = { code: number | null; out: string; err: string };

/** Where a program runs: words before it, such as those of `ip netns exec`. */
export type Within = readonly string[];

/** `words` are the arguments of `node`: its flags, the program, and the program's arguments. */
function start(cwd: string, words: readonly string[], extra: Readonly<Record<string, string>>, within: Within) {
  // Neither loaders of the test runner nor settings of whoever runs the tests are for the program.
  const inherited = Object.entries(process.env).filter(
    ([name]) => name !== "NODE_OPTIONS" && !name.startsWith("AYES_"),
  );
  const [program = "", ...rest] = [...within, process.execPath, ...words];
  return spawn(program, rest, {
    cwd,
    env: { ...Object.fromEntries(inherited), AYES_URL: CLOSED_URL, ...extra },
  });
}

/** Runs it to its end. */
export async function runAyes(
  cwd: string,
  words: readonly string[],
  extra: Record<string, string> = {},
  within: Within = [],
): Promise<Ended> {
  const child = start(cwd, [MAIN, ...words], extra, within);
  const ended: Ended = { code: null, out: "", err: "" };
  child.stdout.on("data", (chunk) => {
    ended.out += chunk;
  });
  child.stderr.on("data", (chunk) => {
    ended.err += chunk;
  });
  child.stdin.end();
  ended.code = await new Promise((resolve) => child.once("close", resolve));
  return ended;
}

/** A file that bails out at its first failure, as under a mutant, skips the teardowns that end these. */
const servers = new Set<ChildProcess>();
process.once("exit", () => {
  for (const server of servers) server.kill("SIGKILL");
});

/** Starts a server. Resolves with its first line; `stop` and `kill` end it, and resolve with its exit code. */
export async function startAyes(
  cwd: string,
  words: readonly string[],
  extra: Record<string, string> = {},
  within: Within = [],
) {
  const child = start(cwd, [MAIN, ...words], extra, within);
  servers.add(child.once("exit", () => servers.delete(child)));
  const ended = new Promise<number | null>((resolve) => child.once("close", resolve));
  let said = "";
  const ready = await new Promise<string>((resolve, reject) => {
    child.stderr.on("data", (chunk) => {
      said += chunk;
    });
    child.stdout.once("data", (chunk) => resolve(String(chunk)));
    void ended.then((code) => reject(new Error(`it ended with ${code}: ${said}`)));
  });
  const end = (signal: NodeJS.Signals) => () => {
    child.kill(signal);
    return ended;
  };
  return {
    ready,
    pid: child.pid ?? 0,
    log: () => said,
    stop: end("SIGTERM"),
    interrupt: end("SIGINT"),
    kill: end("SIGKILL"),
  };
}
