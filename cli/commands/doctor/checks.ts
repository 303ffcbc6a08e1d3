/** All checks of `ayes doctor`, in their order, and the deployment that they look at. */

import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { ownerOf } from "../../../runtime/cluster/data-folder/lock-file.js";
import { DEFAULT_PORT } from "../../terminal/place.js";
import type { UpFlags } from "../server/up.js";
import type { Check, Deployment } from "./check.js";
import { flushes, links, space } from "./disk.js";
import { lock, rights, stores } from "./folder.js";
import { clock, limits, memory, node } from "./machine.js";
import { certificate, port, tokens } from "./reach.js";

export const CHECKS: readonly Check[] = [
  ...[node, memory, limits, clock],
  ...[flushes, space, links],
  ...[rights, lock, stores],
  ...[port, certificate, tokens],
];

export function deploymentIn(folder: string, flags: UpFlags): Deployment {
  const { host = "127.0.0.1", port = DEFAULT_PORT } = flags;
  let ground = folder;
  while (!existsSync(ground)) ground = dirname(ground);
  return { folder, ground, ...ownerIn(folder), flags, host, port };
}

function ownerIn(folder: string): Pick<Deployment, "owner" | "refused"> {
  try {
    return { owner: ownerOf(folder) };
  } catch (refused) {
    return { owner: undefined, refused };
  }
}
