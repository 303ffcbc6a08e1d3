/** `ayes status`: runs the statement `status`, once, or again and again in place. */

import type { Request } from "../statements/session.js";
import type { Command } from "../terminal/command.js";
import { EXIT } from "../terminal/exit.js";
import { positive, type RemoteFlags, remote } from "../terminal/options.js";
import { Stopper } from "../terminal/signals.js";

type StatusFlags = RemoteFlags & { watch?: boolean | number };

const CLEAR = "\u001b[H\u001b[2J";

export function addStatus(program: Command): void {
  remote(program.command("status"))
    .summary("show the nodes and any in-doubt transactions")
    .argument("[node or url]", "a node to show in detail, or the URL of a cluster, database or etcd")
    .option("--watch [seconds]", "refresh at this interval until you press Ctrl-C (default: every second)", positive)
    .examples("ayes status", "ayes status n1", "ayes status --watch", "ayes status --json | jq .nodes")
    .runs(status);
}

/** With `--watch` it goes on while the cluster is away. */
async function status(word: string | undefined, flags: StatusFlags): Promise<number> {
  // Words with a dot, a colon or a slash are meant as a place, and are refused as one.
  const isNode = word !== undefined && /^[\w-]+$/.test(word);
  const statement: Request = { kind: "status", ...(isNode && { node: word }) };
  const place = isNode ? flags : { ...flags, ...(word !== undefined && { url: word }) };
  const { runStatement, withSession } = await import("./run-statement.js");
  if (flags.watch === undefined || flags.watch === false) return runStatement(statement, place);
  const everyMs = flags.watch === true ? 1000 : flags.watch * 1000;
  return withSession(place, async (session, printer) => {
    const stop = new Stopper();
    while (!stop.asked) {
      const reply = await session.run(statement);
      if (printer.view.terminal && !printer.view.json) process.stdout.write(CLEAR);
      printer.show(reply);
      await stop.pause(everyMs);
    }
    stop.forget();
    return EXIT.done;
  });
}
