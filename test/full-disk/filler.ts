/** The other program. It fills a disk when it is told to, and then takes whatever becomes free until it is ended. */

import { spawnSync } from "node:child_process";
import { mkdirSync, openSync, rmSync, statfsSync, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { tryOr } from "../../runtime/support/thrown-values.js";

export type Shortage = "blocks" | "nearly all blocks" | "inodes";
export type Order = { shortage: Shortage; afterMs: number; leftBytes: number };

const folder = join(process.argv[2] ?? "", "other");
mkdirSync(folder);
const log = openSync(join(folder, "log"), "a");
let files = 0;

function takeBlocks(): void {
  for (const block of [Buffer.alloc(2 ** 18, 1), Buffer.alloc(4096, 1)])
    while (tryOr(0, () => writeSync(log, block)) > 0);
}

function takeInodes(): void {
  while (tryOr(null, () => writeFileSync(join(folder, String(files)), "")) !== null) files += 1;
}

function fill({ shortage, leftBytes }: Order): void {
  const take = shortage === "inodes" ? takeInodes : takeBlocks;
  if (shortage !== "inodes") {
    writeFileSync(join(folder, "left"), Buffer.alloc(leftBytes, 1));
    const { bavail, bsize } = statfsSync(folder);
    spawnSync("fallocate", ["-l", String(bavail * bsize - 2 ** 22), join(folder, "most")]);
  }
  take();
  if (shortage === "nearly all blocks") rmSync(join(folder, "left"));
  else setInterval(take, 5);
  process.send?.("full");
}

process.on("message", (order: Order) => setTimeout(fill, order.afterMs, order));
process.on("disconnect", () => process.exit());
process.send?.("ready");
