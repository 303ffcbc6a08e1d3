/** A shell on a machine, for somebody who types a line, and reads until there is what should be there. */

import { spawn, spawnSync } from "node:child_process";
import { createWriteStream, type WriteStream } from "node:fs";
import { join } from "node:path";
import { PATIENCE_MS, until } from "../../cli/terminal/polling.js";
import { isAsSaid, onTerminal, shownOf, type Typed, userIn } from "../documents/console.js";
import type { Machine } from "./laboratory.js";

/** Ask for what may become true in a moment, and change nothing: they are typed again until it is. */
const QUESTION = /^ayes (status|get|outcome|trace)\b/;
const PROMPT = "@@ ready for the next command @@";
/** Bash says this of programs that were killed. */
const OBITUARY = /: line \d+: +\d+ Killed /;

export class Shell {
  readonly #lines: WriteStream;
  #screen = "";
  /** The last output was said to go on, and may still do so. */
  #goesOn = false;

  constructor(folder: string, { name, within }: Machine) {
    const env = userIn(folder);
    const typed = join(folder, ".programs", `typed-${name}`);
    spawnSync("mkfifo", [typed]);
    const [program = "", ...words] = [...within, ...onTerminal(typed)];
    const { stdout } = spawn(program, words, { cwd: folder, env, stdio: ["ignore", "pipe", "inherit"] });
    stdout.on("data", (chunk) => {
      this.#screen += chunk;
    });
    // Bash ends with its machine.
    this.#lines = createWriteStream(typed).on("error", () => undefined);
    this.#lines.write("stty cols 200\n");
  }

  /**
   * Returns what is on the screen in the end: as said, if that ever comes. What a program in the background prints later
   * is there for the next line that prints something.
   */
  async type({ command, printed: said }: Typed): Promise<string[]> {
    const before = this.#screen;
    const endsAt = performance.now() + PATIENCE_MS;
    do {
      this.#screen = before;
      this.#lines.write(`${command}\necho '${PROMPT}'\n`);
      await until(`${command} ends`, () => this.#screen.slice(before.length).includes(PROMPT));
      this.#screen = this.#screen.replaceAll(`${PROMPT}\r\n`, "");
      if (said.length === 0) return [];
    } while (!isAsSaid(said, this.#answerTo(said)) && QUESTION.test(command) && performance.now() < endsAt);
    await until("it is there", () => isAsSaid(said, this.#answerTo(said)), endsAt - performance.now()).catch(
      () => undefined,
    );
    const shown = this.#answerTo(said);
    this.#screen = "";
    this.#goesOn = said.at(-1) === "...";
    return shown;
  }

  /** Leaves out the rest of an output that was said to go on. */
  #answerTo(said: readonly string[]): string[] {
    const shown = shownOf(this.#screen).filter((line) => !OBITUARY.test(line));
    const start = this.#goesOn ? shown.findIndex((_, index) => isAsSaid(said, shown.slice(index))) : 0;
    return shown.slice(Math.max(0, start));
  }
}
