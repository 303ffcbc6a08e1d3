/** A commit is one flush of the device, and little more for putting things in their place: counted by the system itself. */

import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { t } from "../tap.js";
import { temporaryFolder } from "./folder.js";

const COMMITS = 640;
/** For one put, four stores commit once each: c1 and three replicas (`test/golden/costs.test.ts`). */
const STORES = 4;
const FLUSHES_MOST = 4.2;

const PROGRAM = `
  const { openLmdb } = await import(process.argv[1]);
  const storage = openLmdb({ folder: process.argv[2], identity: { cluster: "abc", node: "n1" }, create: true });
  Array.from(storage.replay());
  for (let number = 1; number <= Number(process.argv[3]); number += 1) {
    const txn = "t" + number;
    storage.take({ records: [], writes: [{ key: "k" + (number % 100), value: "x".repeat(100), version: txn, position: number }] });
    const record = { kind: "concluded", txn, attempt: 1, outcome: "committed", position: number };
    storage.commit({ records: [record], writes: [], reach: { clock: number, begin: 0 } });
    if (storage.isBehind) storage.settle();
  }
  process.kill(process.pid, "SIGKILL");
`;

const hasStrace = spawnSync("strace", ["-f", "true"]).status === 0;

t.test("commits one after the other", { skip: !hasStrace && "strace cannot be used here" }, async (t) => {
  const folder = temporaryFolder(t);
  const flushesOf = (commits: number) => {
    const output = join(folder, `${commits}.txt`);
    const traced = [
      "-f",
      "-e",
      "trace=openat,close,fdatasync,fsync,msync,sync_file_range,pwrite64,pwritev",
      "-o",
      output,
    ];
    const module = new URL("../../storage/open-lmdb.js", import.meta.url).href;
    const program = ["--input-type=module", "-e", PROGRAM, module, join(folder, `${commits}`), `${commits}`];
    spawnSync("strace", [...traced, process.execPath, ...program], { stdio: "inherit" });
    return countFlushes(readFileSync(output, "utf8"));
  };
  const flushes = flushesOf(COMMITS) - flushesOf(1);
  t.ok(flushes >= COMMITS - 1, `${flushes} flushes: each commit has its own`);
  t.ok(flushes * STORES <= FLUSHES_MOST * COMMITS, `${flushes} flushes for ${COMMITS} commits`);
});

/** Counts the calls that flush. Files that were opened for it are flushed by each write. */
function countFlushes(calls: string): number {
  const synchronous = new Set<string>();
  let flushes = 0;
  for (const call of calls.split("\n")) {
    const [, opened] = /openat\(.*O_D?SYNC.* = (\d+)$/.exec(call) ?? [];
    const [, name = "", file = ""] = /^\d+ +(\w+)\((\d*)/.exec(call) ?? [];
    if (opened) synchronous.add(opened);
    else if (name === "openat") synchronous.delete(/ = (\d+)$/.exec(call)?.[1] ?? "");
    else if (name === "close") synchronous.delete(file);
    else if (name.startsWith("pwrite")) flushes += Number(synchronous.has(file));
    else if (name.includes("sync")) flushes += 1;
  }
  return flushes;
}
