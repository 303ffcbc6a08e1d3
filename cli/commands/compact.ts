/** `ayes compact`: gives back disk space that stores do not need, of a running cluster or of a folder. */

import type { Compacted } from "../../runtime/api/backup-api.js";
import { jsonLine } from "../statements/json.js";
import { bytesText } from "../terminal/amounts.js";
import type { Command } from "../terminal/command.js";
import { withCluster } from "../terminal/engine.js";
import { EXIT } from "../terminal/exit.js";
import { type RemoteFlags, remote } from "../terminal/options.js";
import { isUrl, placeOf } from "../terminal/place.js";
import { Problem } from "../terminal/problem.js";

type CompactFlags = RemoteFlags & { node?: string };

export function addCompact(program: Command): void {
  remote(program.command("compact"))
    .summary("give back disk space that stores do not need any more")
    .description(
      "Stores grow and never shrink by themselves. One node after the other is away while its store is written anew: with " +
        "membership `all` writes abort meanwhile, and reads go on.",
    )
    .argument("[place]", "where the cluster is, or a data folder that is not in use")
    .option("--node <node>", "only this one")
    .examples("ayes compact", "ayes compact --node n2", "ayes compact ./ayes-data")
    .runs(compact);
}

async function compact(place: string | undefined, { node, url, json }: CompactFlags): Promise<number> {
  const isFolder = place !== undefined && !isUrl(place);
  if (isFolder && node !== undefined)
    throw new Problem("--node goes with a running cluster; of a folder all are compacted");
  const found = isFolder
    ? await inFolder(place)
    : await withCluster(placeOf(place ?? url), (cluster) => cluster.compact(node));
  for (const one of found) process.stdout.write(`${json ? jsonLine(one) : textOf(one)}\n`);
  return EXIT.done;
}

async function inFolder(folder: string): Promise<Compacted[]> {
  return (await import("../../runtime/upkeep/compaction.js")).compactFolder(folder);
}

function textOf({ node, before, after, awayMs }: Compacted): string {
  if (before === after) return `${node}: ${bytesText(after)}, and a new store would be no smaller`;
  const away = awayMs > 0 ? `, away for ${awayMs} ms` : "";
  return `${node}: ${bytesText(before - after)} given back, ${bytesText(after)} left${away}`;
}
