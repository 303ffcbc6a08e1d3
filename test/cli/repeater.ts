/** Many commands for the price of one start, where it is about what they answer and not about streams and signals. */

import { fork } from "node:child_process";
import { once } from "node:events";
import type { Test } from "../tap.js";
import { CLOSED_URL } from "./ayes.js";
import type { Answered } from "./repeated-program.js";

const PROGRAM = new URL("./repeated-program.js", import.meta.url);

export type Repeater = (words: readonly string[]) => Promise<Answered>;

/** Takes the words of one command after the other. Ends with the test. */
export function repeater(t: Test, cwd: string, own: Record<string, string> = {}): Repeater {
  const { NODE_OPTIONS: _options, AYES_URL: _url, ...env } = process.env;
  const child = fork(PROGRAM, [], {
    cwd,
    env: { ...env, HOME: cwd, AYES_URL: CLOSED_URL, ...own },
    execArgv: [],
    stdio: ["ignore", "ignore", "inherit", "ipc"],
  });
  const over = once(child, "exit").then(([code]) => Promise.reject(new Error(`the program ended with code ${code}`)));
  over.catch(() => undefined);
  t.teardown(() => child.kill("SIGKILL"));
  return async (words) => {
    child.send([...words]);
    const [answer] = await Promise.race([once(child, "message"), over]);
    return answer as Answered;
  };
}
