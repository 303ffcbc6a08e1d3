/**
 * A program that promises a branch, to be killed or stopped by a test of the contract. `startProgram` starts it: it opens the
 * store by a module of the test, says `promised`, commits when it reads a line, and says `tried`.
 */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import type { BranchId, OpenedParticipant, PreparedProcess } from "../../../runtime/client.js";
import { prepareBranch } from "../../../runtime/participants/vote.js";

/** What a module has to export to be opened here. `options` come as JSON. */
export type Entries<Options, Handle> = {
  open(options: Options): Promise<OpenedParticipant<Handle>>;
  write(handle: Handle, name: string, text: string): Promise<unknown>;
};

const DEADLINE_MS = 60_000;
const PROGRAM = fileURLToPath(import.meta.url);

/** Resolves when it has promised. `entries` is the URL of a module. */
export async function startProgram(
  entries: URL,
  options: unknown,
  branch: BranchId,
  name: string,
  text: string,
): Promise<PreparedProcess> {
  const told = JSON.stringify({ entries, options, branch, name, text });
  const child = spawn(process.execPath, [PROGRAM, told], { stdio: ["pipe", "pipe", "inherit"] });
  const lines = createInterface({ input: child.stdout });
  const said = await Promise.race([once(lines, "line"), once(child, "exit")]);
  if (said[0] !== "promised") throw new Error(`the program has not promised: ${said}`);
  return {
    kill: (signal) => child.kill(signal),
    commit: () => {
      const tried = once(lines, "line");
      child.stdin.end("commit\n");
      return tried;
    },
  };
}

if (process.argv[1] === PROGRAM) {
  const { entries, options, branch, name, text } = JSON.parse(process.argv[2] ?? "");
  const { open, write } = (await import(entries)) as Entries<unknown, unknown>;
  const { participant, close } = await open(options);
  const begun = await participant.begin(branch, { deadlineMs: DEADLINE_MS });
  await write(begun.handle, name, text);
  await prepareBranch(begun);
  console.log("promised");
  await once(createInterface({ input: process.stdin }), "line");
  await begun.end("committed").catch(() => undefined);
  console.log("tried");
  await close();
}
