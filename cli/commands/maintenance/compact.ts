/** `ayes compact`: gives back disk space that stores do not need, of a running cluster or of a folder. */

import type { Compacted } from "../../../runtime/api/cluster/backups.js";
import { jsonLine } from "../../statements/json.js";
import { bytesText } from "../../terminal/amounts.js";
import type { Command } from "../../terminal/command.js";
import { withCluster } from "../../terminal/engine.js";
import { EXIT } from "../../terminal/exit.js";
import { type RemoteFlags, remote } from "../../terminal/options.js";
import { isUrl, placeOf } from "../../terminal/place.js";
import { Problem } from "../../terminal/problem.js";
import { requireSchemaFits } from "../../terminal/schema.js";
import { onStopSignal } from "../../terminal/signals.js";

type CompactFlags = RemoteFlags & { node?: string };

const HISTORY_NOTE =
  "The history of changes still keeps deleted values on the disk. To erase them, restore a backup into a new folder, " +
  "and delete the old folder and older backups.";

export function addCompact(program: Command): void {
  remote(program.command("compact"))
    .summary("reclaim unused disk space")
    .description(
      "A node's storage never shrinks by itself. This command rewrites the storage of one node at a time, and " +
        "that node is unavailable until its rewrite ends. With `--membership all`, writes abort during that time " +
        `and reads continue. ${HISTORY_NOTE}`,
    )
    .argument("[folder or url]", "the URL of a running cluster, or the data folder of a stopped one")
    .option("--node <node>", "compact only this node")
    .examples("ayes compact", "ayes compact --node n2", "ayes compact ./ayes-data")
    .runs(compact);
}

async function compact(place: string | undefined, { node, url, json, quiet }: CompactFlags): Promise<number> {
  const isFolder = place !== undefined && !isUrl(place);
  if (isFolder && node !== undefined)
    throw new Problem("--node works only with a running cluster. Remove it to compact all nodes in the data folder");
  const found = isFolder
    ? await inFolder(place)
    : await withCluster(placeOf(place ?? url), (cluster) => cluster.compact(node));
  for (const one of found) process.stdout.write(`${json ? jsonLine(one) : textOf(one)}\n`);
  if (process.stdout.isTTY && !json && !quiet) process.stderr.write(`${HISTORY_NOTE}\n`);
  return EXIT.done;
}

async function inFolder(folder: string): Promise<Compacted[]> {
  requireSchemaFits(folder);
  // Only an orderly exit gives the copy that root has begun to the service.
  onStopSignal((code) => process.exit(code));
  return (await import("../../../runtime/cluster/maintenance/compaction.js")).compactFolder(folder);
}

function textOf({ node, before, after, awayMs }: Compacted): string {
  if (before === after) return `${node}: ${bytesText(after)}, nothing to reclaim`;
  const away = awayMs > 0 ? `, unavailable for ${awayMs} ms` : "";
  return `${node}: ${bytesText(before - after)} reclaimed, ${bytesText(after)} left${away}`;
}
