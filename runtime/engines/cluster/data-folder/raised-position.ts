/** POS8. The position to which the last change of members has raised the replicas. A replica that was down has not seen it. */

import { join } from "node:path";
import type { Position } from "../../../../actors/transaction.js";
import { readText } from "../../../../storage/guard.js";
import { AyesError } from "../../../api/errors.js";
import { writeBeside } from "./cluster-file.js";

const FILE = "raised-position";

export function readRaised(folder: string): Position {
  const path = join(folder, FILE);
  const position = Number(readText(path) ?? 0);
  if (Number.isSafeInteger(position)) return position;
  throw new AyesError("damaged-store", `${path} is damaged`, {
    next: "delete the file, which only matters for watches that began before the last change of members",
  });
}

export function writeRaised(folder: string, position: Position): void {
  writeBeside(folder, FILE, `${position}\n`);
}
