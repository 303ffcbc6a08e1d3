/**
 * POS8. The position to which the last change of members has raised the replicas. A replica that was down has not seen it. The
 * position is in the name of an empty file, which a full disk can still take.
 */

import { readdirSync } from "node:fs";
import { join } from "node:path";
import type { Position } from "../../../actors/transaction.js";
import { removeFile } from "../../../storage/system.js";
import { writeBeside } from "./cluster-file.js";

const NAME = /^raised-(\d+)$/;

export function readRaised(folder: string): Position {
  return Math.max(0, ...positionsIn(folder));
}

export function writeRaised(folder: string, position: Position): void {
  writeBeside(folder, `raised-${position}`, "");
  for (const lower of positionsIn(folder).filter((other) => other < position))
    removeFile(join(folder, `raised-${lower}`));
}

function positionsIn(folder: string): Position[] {
  return readdirSync(folder).flatMap((name) => NAME.exec(name)?.slice(1).map(Number) ?? []);
}
