/** What a disk allows: files that are appended to and flushed. No engine can be faster unbatched. */

import { mkdtempSync, rmSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { measure } from "./in-turn.js";

const RECORD = Buffer.alloc(200, 1);

export type Disk = {
  /** Three files side by side, as replicas vote. */
  sideBySide(): Promise<unknown>;
  /** The same, and then one more, as a coordinator decides. */
  chain(): Promise<unknown>;
};

export async function withDisk<Result>(work: (disk: Disk) => Promise<Result>): Promise<Result> {
  const folder = mkdtempSync(join(tmpdir(), "ayes-chain-"));
  const decision = await open(join(folder, "c1"), "a");
  const votes = await Promise.all(["n1", "n2", "n3"].map((name) => open(join(folder, name), "a")));
  const sideBySide = () => Promise.all(votes.map(force));
  try {
    return await work({ sideBySide, chain: () => sideBySide().then(() => force(decision)) });
  } finally {
    await Promise.all([...votes, decision].map((file) => file.close()));
    rmSync(folder, { recursive: true });
  }
}

/** Chains per second. */
export function chainRate(forMs: number): Promise<number> {
  return withDisk(async ({ chain }) => (await measure(chain, 1, forMs)).rate);
}

async function force(file: FileHandle): Promise<void> {
  await file.write(RECORD);
  await file.datasync();
}
