/** `ayes folder`: attaches ordinary folders to a running cluster, lists them, undoes their last change, detaches them. */

import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import type { FolderStatus } from "../../runtime/api/folders.js";
import type { Reply } from "../statements/reply.js";
import type { Command } from "../terminal/command.js";
import { withCluster } from "../terminal/engine.js";
import { EXIT_CODES, type RemoteFlags, remote } from "../terminal/options.js";
import { placeOf } from "../terminal/place.js";
import { harmlessTable } from "../terminal/table.js";
import type { View } from "../terminal/view.js";
import { type Actions, act } from "./actions.js";

const ACTIONS: Actions<ReturningCluster> = {
  attach: {
    words: ["NAME", "DIR"],
    run: async ({ folders }, [name = "", dir = ""], view) => shown(view, [await folders.attach(name, dir)]),
  },
  list: { words: [], run: async ({ folders }, _, view) => shown(view, await folders.list()) },
  undo: {
    words: ["NAME"],
    run: async ({ folders }, [name = ""]) => ({ kind: "result", result: await folders.undo(name) }),
  },
  detach: {
    words: ["NAME"],
    run: async ({ folders }, [name = ""]) => {
      await folders.detach(name);
      return { kind: "done", text: `${name} is detached, and its files are unchanged`, facts: { detached: name } };
    },
  },
};

const ABOUT = [
  "An attached folder is an ordinary folder on the computer that runs the cluster. The application that opened " +
    "the cluster can change its files and keys in one transaction, which stays atomic after a crash. Other " +
    "processes still see ordinary files. If another process changes a file that a transaction has read, the " +
    "transaction aborts. Ayes keeps its own data in FOLDER/.ayes.",
  "attach NAME DIR   let the folder DIR take part in transactions\n" +
    "list              list the attached folders and what can be undone\n" +
    "undo NAME         revert the folder's last transaction (only once, and only if its files have not changed " +
    "since)\n" +
    "detach NAME       detach the folder and leave its files unchanged",
].join("\n\n");

export function addFolder(program: Command): void {
  remote(program.command("folder"))
    .summary("let local folders take part in transactions")
    .description(ABOUT)
    .usage("attach NAME DIR | list | undo NAME | detach NAME [options]")
    .argument("<action>")
    .argument("[words...]")
    .examples(
      "ayes folder attach site /var/www/site",
      "ayes folder list",
      "ayes folder undo site",
      "ayes folder detach site",
    )
    .exitCodes(EXIT_CODES)
    .runs((action: string, words: string[], flags: RemoteFlags) =>
      act(["folder", action, ...words], ACTIONS, flags, (use) => withCluster(placeOf(flags.url), use)),
    );
}

/** Lists one folder a line. */
function shown(view: View, folders: readonly FolderStatus[]): Reply {
  const rows = folders.map(({ name, dir, state, reason = "", undo, conflicts = [] }) => {
    const found = conflicts.length > 0 ? `${conflicts.length} conflicts in ${dir}/.ayes/conflicts` : "";
    return [name, state, dir, undo ? `${undo.files} files` : "-", [reason, found].filter(Boolean).join("; ")];
  });
  const text = harmlessTable(view, ["name", "state", "folder", "undo", "about"], rows);
  return { kind: "table", text: folders.length > 0 ? text : "no folder is attached", facts: { folders } };
}
