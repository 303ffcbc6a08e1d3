/** Getting a node stuck in its store, as a slow disk would. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import type { NodeSpec } from "../../runtime/nodes/node-spec.js";
import type { Test } from "../tap.js";

const INTRUDER = fileURLToPath(new URL("./intruder.js", import.meta.url));

/** Resolves when another program holds the store's write lock. Returns how to release it. */
export async function intrude(t: Test, { folder }: NodeSpec): Promise<() => void> {
  const { NODE_OPTIONS: _, ...env } = process.env;
  const child = spawn(process.execPath, [INTRUDER, folder], {
    env,
    stdio: ["pipe", "pipe", "inherit"],
  });
  t.teardown(() => child.kill("SIGKILL"));
  await once(child.stdout, "data");
  return () => child.stdin.end();
}
