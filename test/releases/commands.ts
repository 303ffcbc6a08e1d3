/** Runs the command of the package that a program has installed, and reduces its output to what two runs have in common. */

import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";

export const AYES = "node_modules/ayes/dist/bundled/cli-main.cjs";
/** With this heap, a server runs four backups at a time. Newer versions of Node have a larger default for new objects. */
export const SMALL = { NODE_OPTIONS: "--max-old-space-size=256 --max-semi-space-size=16" };

/** Of these fields, only the type is compared. They hold generated ids, times, or the wording of a message. */
const VARYING = /^(txn|version|position|cluster|message|detail|next|says|fix|waited|ms|\w+Ms|\w+At)$/;

/** Serves the folder `data` until `use` has finished. */
export async function withServer(use: (url: string) => Promise<unknown>, flags = "", env = {}): Promise<void> {
  const words = `up --data data --replicas 1 --port 0 --json --log-level silent ${flags}`.trim().split(" ");
  const server = spawn(process.execPath, [AYES, ...words], {
    stdio: ["ignore", "pipe", "inherit"],
    env: { ...process.env, ...env },
  });
  process.once("exit", () => server.kill()).once("SIGTERM", () => process.exit(1));
  const [line] = await once(createInterface(server.stdout), "line");
  await use(JSON.parse(line).ready);
  server.kill();
  await once(server, "exit");
}

export function factsIn(output: string): unknown[] {
  const lines = output.split("\n").filter((line) => line.startsWith("{"));
  return lines.map((line) => JSON.parse(line, (name, value) => (VARYING.test(name) ? typeof value : value)));
}

export function runAyes(line: string, input = ""): { status: number | null; stdout: string; stderr: string } {
  return spawnSync(process.execPath, [AYES, ...line.split(" ")], { encoding: "utf8", input, maxBuffer: 2 ** 28 });
}

/** Runs a command with `--json`, and returns its exit code and the facts of both outputs. */
export function command(line: string, input = ""): unknown[] {
  const { status, stdout, stderr } = runAyes(`${line} --json`, input);
  return [status, factsIn(stdout), factsIn(stderr)];
}
