/** The prompt on a cluster, or the statements of a pipe in its place. */

import type { Names } from "../statements/complete.js";
import { Connection, type Link } from "../statements/link.js";
import { Printer } from "../statements/printer.js";
import { Repl } from "../statements/repl.js";
import type { ReplayNotices } from "../statements/replay-notices.js";
import { Runner } from "../statements/runner.js";
import { Session } from "../statements/session.js";
import { Bodies } from "../statements/steps.js";
import { onStopSignal, stopSignal } from "../terminal/signals.js";
import { fileReader } from "../terminal/values.js";
import { viewOf } from "../terminal/view.js";
import { runSources, type ScriptFlags } from "./scripts.js";

/** Runs the statements of -e and -f, else those of the standard input. A signal ends it cleanly. */
export function runScript(link: Link, flags: ScriptFlags): Promise<number> {
  const { execute: texts = [], file: files = [] } = flags;
  const sources = texts.length + files.length > 0 ? { texts, files } : { texts, files: ["-"] };
  return Promise.race([runSources(link, sources, flags), stopSignal()]);
}

/** Prompts until the person leaves. */
export async function prompt(
  link: Link,
  flags: ScriptFlags,
  greeting: readonly string[],
  notices?: ReplayNotices,
): Promise<number> {
  const printer = new Printer(viewOf(process.stdout, flags, ""));
  const session = new Session(link, fileReader(undefined), new Bodies(), (question) => repl.ask(question));
  session.showsReplays = notices !== undefined;
  const replayed = notices?.subscribe((text) => repl.notify(text)) ?? [];
  for (const line of [...replayed, ...greeting]) printer.say(line);
  const repl: Repl = new Repl({
    runner: new Runner(session, printer, { atPrompt: true, isInteractive: true, confirm: session.confirm }),
    printer,
    link,
    names: namesOf(link, session),
  });
  if (link instanceof Connection) {
    link.watch((connected) => repl.notify(connected ? "reconnected" : "connection lost, reconnecting"));
  }
  const forget = onStopSignal(() => repl.close());
  const code = await repl.run();
  notices?.subscribe(() => undefined);
  forget();
  return code;
}

const MOST_KEYS = 50;

function namesOf(link: Link, session: Session): Names {
  return {
    nodes: async () => (await (await link.cluster()).status()).nodes.map(({ id }) => id),
    keys: async (prefix) =>
      (await (await link.cluster()).keys({ prefix, limit: MOST_KEYS }, { read: "committed" })).keys,
    files: async (prefix) => {
      const { files } = await (await link.cluster()).files.list({ prefix, limit: MOST_KEYS });
      return files.map(({ path }) => path);
    },
    txns: () => session.txns,
  };
}
