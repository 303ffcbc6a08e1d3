/** `npm run test:restarts`: at least a thousand restarts, of nodes in threads and in processes, and what they leave behind. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { leftovers } from "./leftovers.js";
import { storm } from "./storm.js";

const RESTARTS = 1000;
const TELL_EVERY_MS = 5000;

const { values } = parseArgs({ options: { restarts: { type: "string" }, hosts: { type: "string", multiple: true } } });
const restarts = Number(values.restarts ?? RESTARTS);
const chosen = (["threads", "processes"] as const).filter((hosts) => values.hosts?.includes(hosts) ?? true);
if (!Number.isSafeInteger(restarts) || restarts < 1 || chosen.length === 0) {
  process.stderr.write("usage: npm run test:restarts -- [--restarts N] [--hosts threads|processes]\n");
  process.exit(2);
}

for (const hosts of chosen) {
  const folder = mkdtempSync(join(tmpdir(), "ayes-storm-"));
  let toldAt = Date.now();
  const progress = (done: number) => {
    if (Date.now() - toldAt < TELL_EVERY_MS) return;
    toldAt = Date.now();
    process.stderr.write(`${hosts}: ${done} of ${restarts} restarts\n`);
  };
  const share = Math.ceil(restarts / chosen.length);
  const passed = await storm({ hosts, restarts: share, folder, progress });
  const left = leftovers(passed);
  if (left.length > 0) process.exitCode = 1;
  process.stdout.write(`${hosts}: ${passed.restarts} restarts, ${passed.committed} commits, `);
  process.stdout.write(`${left.length === 0 ? "nothing left behind" : `LEFT: ${left.join("; ")}`}\n`);
  process.stdout.write(`  early ${JSON.stringify(passed.early)}\n  late  ${JSON.stringify(passed.late)}\n`);
  rmSync(folder, { recursive: true, force: true });
}
