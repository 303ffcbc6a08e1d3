/** Commands that do one of several things with a cluster, by their first word: `ayes jobs retry QUEUE`. */

import { didYouMean } from "../../runtime/encoding/text/nearest.js";
import { shellPrinter } from "../statements/printer.js";
import { exitCode, type Reply } from "../statements/reply.js";
import type { RemoteFlags } from "../terminal/options.js";
import { Problem } from "../terminal/problem.js";
import type { View } from "../terminal/view.js";

export type Actions<On> = Readonly<
  Record<
    string,
    {
      /** Its arguments; one in brackets may be left out. */
      words: readonly string[];
      run(on: On, words: readonly string[], view: View): Promise<Reply>;
    }
  >
>;

/** Finds the action, and prints its reply. `open` gives it what it acts on. */
export async function act<On>(
  [command = "", name = "", ...words]: readonly string[],
  actions: Actions<On>,
  flags: RemoteFlags,
  open: (use: (on: On) => Promise<number>) => Promise<number>,
): Promise<number> {
  const action = Object.hasOwn(actions, name) ? actions[name] : undefined;
  if (name.includes("://")) throw new Problem(`pass the address as an option: ayes ${command} --url URL`);
  if (!action) throw new Problem(`unknown action ${JSON.stringify(name)}${didYouMean(name, Object.keys(actions))}`);
  const needed = action.words.filter((word) => !word.startsWith("[")).length;
  if (words.length < needed || words.length > action.words.length) {
    throw new Problem(`wrong number of arguments (usage: ayes ${[command, name, ...action.words].join(" ")})`);
  }
  return open(async (on) => {
    const printer = shellPrinter(flags);
    const reply = await action.run(on, words, printer.view);
    printer.show(reply);
    return exitCode(reply);
  });
}
