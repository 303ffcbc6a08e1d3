/** A prompt without a line editor, for tests of what a person reads. */

import { Writable } from "node:stream";
import { embedded } from "../../../cli/statements/link.js";
import { Printer } from "../../../cli/statements/printer.js";
import { Runner } from "../../../cli/statements/runner.js";
import { Session } from "../../../cli/statements/session.js";
import { fileReader } from "../../../cli/terminal/values.js";
import type { View } from "../../../cli/terminal/view.js";
import type { ReturningCluster } from "../../../runtime/client.js";

export const PIPE: View = { json: false, quiet: false, terminal: false, colour: false, prefix: "" };

/** Returns a function that types a line, and resolves with its results and remarks. */
export function promptOn(
  cluster: ReturningCluster,
  view: View = { ...PIPE, terminal: true },
): (line: string) => Promise<string> {
  let screen = "";
  const sheet = new Writable({
    write(chunk, _encoding, done) {
      screen += chunk;
      done();
    },
  });
  const runner = new Runner(new Session(embedded(cluster), fileReader(undefined)), new Printer(view, sheet, sheet));
  return async (text) => {
    screen = "";
    await runner.run({ text });
    return screen.trimEnd();
  };
}
