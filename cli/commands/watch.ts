/** `ayes watch`: runs the statement `watch` until Ctrl-C. */

import { keyIn } from "../statements/parsing/arguments.js";
import type { Command } from "../terminal/command.js";
import { type RemoteFlags, remote } from "../terminal/options.js";

type WatchFlags = RemoteFlags & { since?: string };

export function addWatch(program: Command): void {
  remote(program.command("watch"))
    .summary("stream committed changes")
    .description(
      "Prints one line per transaction, in commit order, until you press Ctrl-C. Each line starts with the " +
        "transaction's position. Pass that position to --since to resume after it, even if the cluster has " +
        "restarted.",
    )
    .argument("[prefix]", "watch only keys with this prefix: a string, or a JSON array for composite keys")
    .option("--since <position>", "start after this position, or use `begin` for all retained changes")
    .examples("ayes watch", "ayes watch accounts/", "ayes watch --since begin --json")
    .runs(async (word: string | undefined, flags: WatchFlags) => {
      const prefix = word === undefined ? undefined : keyIn(word, "the prefix");
      const { runStatement } = await import("./run-statement.js");
      return runStatement({ kind: "follow", prefix, since: flags.since }, flags);
    });
}
