/** `ayes backup`: copies all of a cluster, as it is at one moment, to a file. */

import { pipeline } from "node:stream/promises";
import { AyesError } from "../../../runtime/api/errors.js";
import type { Command } from "../../terminal/command.js";
import { type BackupSource, type RegisterFlags, withBackupSource } from "../../terminal/engine.js";
import { EXIT } from "../../terminal/exit.js";
import { localProblem } from "../../terminal/local-problem.js";
import { configurable, upIn } from "../../terminal/option-sources.js";
import { type RemoteFlags, remote, withRegister } from "../../terminal/options.js";
import { isUrl } from "../../terminal/place.js";
import { Problem } from "../../terminal/problem.js";
import { showTask } from "../../terminal/progress.js";
import { onStopSignal } from "../../terminal/signals.js";
import { saveOutput } from "../output-file.js";

export function addBackup(program: Command): void {
  const command = withRegister(remote(program.command("backup")))
    .summary("write a consistent backup of a cluster to a file")
    .description(
      "The backup contains every transaction that was acknowledged before it started, and never part of a " +
        "transaction. The cluster keeps serving requests. The file appears only when it is complete and flushed to " +
        "disk. If no replica is current, name the folder of one replica (FOLDER/nodes/NODE) to save its data as it is.",
    )
    .usage("[FOLDER or URL] FILE [options]")
    .argument(
      "<words...>",
      "the URL of a running cluster or the data folder of a stopped one, then the new file (- for standard output)",
    )
    .examples(
      "ayes backup http://127.0.0.1:7411 monday.ayes",
      "ayes backup ./ayes-data monday.ayes",
      "ayes backup - | ssh elsewhere 'cat > monday.ayes'",
    )
    .runs((words: string[], flags: RemoteFlags & RegisterFlags) => {
      if (words.length > 2)
        command.error("error: too many arguments. Pass at most one source and one file", { exitCode: 2 });
      return backup(words, flags);
    });
  configurable(command, upIn(program));
}

/** `words`: the source, unless settings name it, and the file, or `-` for the standard output. */
async function backup(words: readonly string[], flags: RemoteFlags & RegisterFlags): Promise<number> {
  const [file = "", place = flags.url] = [...words].reverse();
  if (isUrl(file))
    throw new Problem(`the name of the backup file is missing. For example: ayes backup ${file} monday.ayes`);
  const { requireNew } = await import("../../../runtime/cluster/maintenance/backup/backup-file.js");
  if (file !== "-") requireNew(file);
  else if (process.stdout.isTTY)
    throw new Problem("a backup is binary, so it was not written to the terminal. Name a file, or redirect the output");
  const save = async (source: BackupSource) => {
    const hide = showTask(source.task, "rows");
    // A signal ends the command at once, also while it writes to the standard output.
    const forget = onStopSignal((code) => process.exit(code));
    try {
      if (file === "-") await pipeline(source.backup(), process.stdout, { end: false });
      else process.stdout.write(await saveOutput(source.backup(), file, flags.json).finally(hide));
      return EXIT.done;
    } catch (error) {
      const isLost = error instanceof AyesError && error.code === "gateway-lost";
      if (isLost)
        throw new AyesError("unavailable", "the connection to the cluster was lost, so the backup was not completed");
      throw localProblem(file, error);
    } finally {
      forget();
      hide();
    }
  };
  return withBackupSource(place, save, flags);
}
