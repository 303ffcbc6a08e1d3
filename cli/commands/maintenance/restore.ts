/** `ayes restore`: makes another cluster of a backup, or verifies the backup alone. */

import type { RestoreOptions } from "../../../runtime/api/cluster/backups.js";
import type { Task } from "../../../runtime/api/cluster/repair.js";
import { jsonLine } from "../../statements/json.js";
import { shellWord } from "../../statements/key-words.js";
import { counted } from "../../terminal/amounts.js";
import type { Command } from "../../terminal/command.js";
import { EXIT } from "../../terminal/exit.js";
import { rereadable } from "../../terminal/input.js";
import { count, MEMBERSHIP, output, type RemoteFlags } from "../../terminal/options.js";
import { isFile } from "../../terminal/place.js";
import { Problem } from "../../terminal/problem.js";
import { showTask } from "../../terminal/progress.js";
import { harmless } from "../../terminal/view.js";

type RestoreFlags = RemoteFlags & RestoreOptions & { check?: boolean };

export function addRestore(program: Command): void {
  output(program.command("restore"))
    .summary("create a new cluster from a backup")
    .description(
      "The whole backup is verified first. The folder must be new or empty. " +
        "The restored cluster gets a new cluster id. Start it with `ayes up --data FOLDER`.",
    )
    .argument("<file>", "the backup file (- for standard input)")
    .argument("[folder]", "the data folder for the new cluster")
    .option("--replicas <n>", "number of replicas (default: as in the backup)", count)
    .choice("--membership <who>", `${MEMBERSHIP} (default: as in the backup)`, ["all", "up-set"])
    .option("--check", "only verify the backup and show what it contains")
    .examples(
      "ayes restore monday.ayes ./restored",
      "ayes restore monday.ayes ./restored --membership up-set",
      "ayes restore monday.ayes --check",
    )
    .runs(restore);
}

async function restore(file: string, folder: string | undefined, flags: RestoreFlags): Promise<number> {
  if (!isFile(file)) throw new Problem(`no such file: ${file}`);
  if ((folder === undefined) !== (flags.check === true)) {
    throw new Problem(
      "pass either a data folder to restore into, or --check to only verify the backup. " +
        "For example: ayes restore FILE ./ayes-data",
    );
  }
  const task: Task = { what: "restore", done: 0, of: 0 };
  const hide = showTask(async () => task, "bytes");
  const work: Promise<[object, string]> = folder === undefined ? checked(file, task) : made(file, folder, flags, task);
  const [facts, said] = await work.finally(hide);
  process.stdout.write(`${flags.json ? jsonLine(facts) : harmless(said)}\n`);
  if ("next" in facts && !flags.json) process.stderr.write(`${harmless(String(facts.next))}\n`);
  return EXIT.done;
}

async function made(file: string, folder: string, flags: RestoreFlags, task: Task): Promise<[object, string]> {
  const { restore: make } = await import("../../../runtime/cluster/maintenance/backup/restore.js");
  const { replicas, membership } = flags;
  const restored = await make(await rereadable(file), folder, { replicas, membership }, task);
  const { cluster, replicas: nodes, keys, files, takenAt } = restored;
  const holds = `${counted(keys, "key")} and ${counted(files, "file")} as of ${new Date(takenAt).toISOString()}`;
  const access = restored.requiresTokens
    ? "the original required tokens and a backup has none, so the server refuses every client"
    : "a backup has no tokens, so this cluster requires none";
  const next = `${access} until you run \`ayes token add NAME --role admin --data ${shellWord(folder)}\``;
  const said = `restored to ${folder} as cluster ${cluster} with ${counted(nodes.length, "replica")}: ${holds}`;
  return [{ ...restored, next }, said];
}

async function checked(file: string, task: Task): Promise<[object, string]> {
  const { verifyBackup } = await import("../../../runtime/cluster/maintenance/backup/verified-backup.js");
  const { beginning, keys, files, bytes } = await verifyBackup(await rereadable(file), task);
  const { shape, takenAt, version } = beginning;
  const facts = { whole: true, source: shape.cluster, takenAt, version, replicas: shape.replicas, keys, files, bytes };
  const holds = `${counted(keys, "key")} and ${counted(files, "file")} of cluster ${shape.cluster}`;
  return [facts, `${file} is intact: ${holds}, taken at ${new Date(takenAt).toISOString()}`];
}
