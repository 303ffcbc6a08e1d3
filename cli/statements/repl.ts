/** The interactive prompt: line editing, history, completion and Ctrl keys around a runner. */

import { type REPLServer, Recoverable, start } from "node:repl";
import { Transform, type TransformCallback } from "node:stream";
import type { ReadStream } from "node:tty";
import { isYes } from "../terminal/confirm.js";
import { atHome } from "../terminal/home-path.js";
import { Problem } from "../terminal/problem.js";
import { complete, type Names } from "./complete.js";
import type { Link } from "./link.js";
import { sizeText } from "./open-transaction.js";
import type { Printer } from "./printer.js";
import type { Runner } from "./runner.js";

export type ReplParts = { runner: Runner; printer: Printer; link: Link; names: Names };

/** What each editing key erases from the end of the line on a dumb terminal: Backspace in both forms, Ctrl-W and Ctrl-U. */
const ERASED: Readonly<Record<string, RegExp>> = {
  "\b": /.$/su,
  "\u007f": /.$/su,
  "\u0017": /\S*\s*$/,
  "\u0015": /.*/s,
};
/** The control characters that Node's line editor would add to the line unseen: all but Ctrl-C, Ctrl-D, Tab and the line ends. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: The keys arrive as these characters.
const UNHANDLED_KEY = /^[\u0000-\u0002\u0005-\u0008\u000b\u000c\u000e-\u001f\u007f]$/;

export class Repl {
  readonly #parts: ReplParts;
  readonly #server: REPLServer;
  readonly #typeAhead: TypeAhead;
  /** With `TERM=dumb`, Node's line editor has no editing keys and never redraws the line. */
  readonly #isDumb: boolean = process.env.TERM === "dumb";
  #running = false;
  /** Answers the open question with no. */
  #refuse: (() => void) | undefined;
  /** The statement so far goes on in the next line. */
  #continuing = false;

  constructor(parts: ReplParts) {
    this.#parts = parts;
    this.#typeAhead = new TypeAhead(
      process.stdin,
      () => this.#running,
      () => parts.runner.interrupt(),
    );
    this.#server = start({
      input: this.#typeAhead,
      output: process.stdout,
      terminal: true,
      prompt: this.#prompt,
      preview: false,
      ignoreUndefined: true,
      useGlobal: true,
      eval: (text, _context, _file, done) => this.#evaluate(text, done),
      completer: (line: string, done: (error: Error | null, found: [string[], string]) => void) =>
        this.#complete(line, done),
    });
    this.#tame();
    if (this.#isDumb) this.#addEditingKeys();
  }

  /** Resolves with the exit code when the person leaves. */
  async run(): Promise<number> {
    await this.#loadHistory();
    await new Promise<void>((resolve) => this.#server.once("exit", resolve));
    const { pending } = this.#parts.runner.session;
    if (pending !== undefined) this.#parts.printer.say("the open transaction was rolled back. Nothing was written");
    return 0;
  }

  /** Prints a message above the line that is being typed. */
  notify(text: string): void {
    process.stdout.write(this.#isDumb ? "\n" : "\r\u001b[K");
    this.#parts.printer.say(text);
    this.#server.setPrompt(this.#prompt);
    if (this.#running) return;
    this.#server.prompt(true);
    if (this.#isDumb) process.stdout.write(this.#server.line);
  }

  /** Asks for a yes while a statement runs. Ctrl-C is a no. */
  async ask(question: string): Promise<boolean> {
    const answer = new Promise<string>((resolve) => {
      const ended = new AbortController();
      this.#refuse = () => {
        ended.abort();
        resolve("");
      };
      this.#server.question(`${question} [y/N] `, ended, resolve);
    });
    this.#typeAhead.open();
    const isConfirmed = isYes(await answer);
    this.#refuse = undefined;
    return isConfirmed;
  }

  /** Ends the prompt, as Ctrl-D does. */
  close(): void {
    process.stdout.write("\n");
    this.#server.close();
  }

  get #prompt(): string {
    const { link, runner } = this.#parts;
    const { pending } = runner.session;
    const open =
      pending && ["tx", runner.session.open?.hasFailed ? "failed" : sizeText(pending)].filter(Boolean).join(": ");
    const state = [open, !link.connected && "not connected"].filter(Boolean);
    return state.length > 0 ? `ayes (${state.join(", ")})> `.replace("ayes (tx", "ayes(tx") : "ayes> ";
  }

  /** Called by the line editor for each line; with all lines so far when the last call said that more must come. */
  #evaluate(text: string, done: (error: Error | null, result: undefined) => void): void {
    this.#running = true;
    const finish = (error: Error | null) => {
      this.#running = false;
      this.#continuing = error instanceof Recoverable;
      this.#server.setPrompt(this.#prompt);
      done(error, undefined);
      this.#typeAhead.open();
    };
    this.#parts.runner.run({ text: text.replace(/\n$/, "") }).then(
      ({ quit }) => (quit ? this.#server.close() : finish(null)),
      (error: unknown) => finish(error instanceof Problem ? new Recoverable(error) : (error as Error)),
    );
  }

  #complete(line: string, done: (error: Error | null, found: [string[], string]) => void): void {
    complete(line, this.#parts.names).then(
      (found) => done(null, found),
      () => done(null, [[], line]),
    );
  }

  /** Removes commands and signals of the JavaScript prompt. */
  #tame(): void {
    const commands = this.#server.commands as Record<string, unknown>;
    for (const name of Object.keys(commands)) delete commands[name];
    const [keep] = this.#server.listeners("line");
    this.#server.removeAllListeners("line");
    this.#server.on("line", (line: string) => {
      // The line editor would answer a line like `.exit` itself.
      if (this.#continuing || !line.trim().startsWith(".")) keep?.call(this.#server, line);
      else this.#evaluate(line, () => this.#server.displayPrompt());
    });
    this.#server.removeAllListeners("SIGINT");
    this.#server.on("SIGINT", () => (this.#refuse ? this.#refuse() : this.#clearLine()));
  }

  /** Handles the control keys of a dumb terminal, so that the line always holds what the screen shows. */
  #addEditingKeys(): void {
    const listeners = this.#typeAhead.listeners("keypress");
    this.#typeAhead.removeAllListeners("keypress");
    this.#typeAhead.on("keypress", (typed: string | undefined, key: unknown) => {
      if (typed !== undefined && UNHANDLED_KEY.test(typed)) return this.#erase(ERASED[typed]);
      for (const listener of listeners) listener(typed, key);
    });
  }

  #erase(pattern: RegExp | undefined): void {
    if (!pattern) return;
    const { line } = this.#server;
    const kept = line.replace(pattern, "");
    Object.assign(this.#server, { line: kept, cursor: kept.length });
    process.stdout.write("\b \b".repeat([...line.slice(kept.length)].length));
  }

  #clearLine(): void {
    const advice = this.#server.line === "" && !this.#continuing ? "(To exit, press Ctrl-D or type quit)\n" : "";
    this.#server.write(null, { ctrl: true, name: "e" });
    this.#server.write(null, { ctrl: true, name: "u" });
    // A dumb terminal ignores these two keys.
    Object.assign(this.#server, { line: "", cursor: 0 });
    this.#server.clearBufferedCommand();
    this.#continuing = false;
    process.stdout.write(`^C\n${advice}`);
    this.#server.setPrompt(this.#prompt);
    this.#server.displayPrompt();
  }

  /** A history that cannot be kept is no reason not to start; the line editor says so itself. */
  #loadHistory(): Promise<void> {
    const file = process.env.AYES_HISTORY ?? atHome(".ayes_history") ?? "";
    return new Promise((resolve) => this.#server.setupHistory(file, () => resolve()));
  }
}

const LINE_ENDS = /[\r\n]/;
const CTRL_C = 0x03;
/** How long a line end may take to become a statement. Some never do: the second half of CR LF, Alt-Enter. */
const SETTLE_MS = 10;

/** Holds back lines that are typed or pasted while a statement runs, and passes Ctrl-C. A terminal for the line editor. */
export class TypeAhead extends Transform {
  readonly isTTY = true;
  readonly #terminal: ReadStream;
  readonly #interrupt: () => void;
  readonly #busy: () => boolean;
  #held = "";
  #closed = false;
  #settling: NodeJS.Timeout | undefined;

  /** `busy` tells whether a statement runs; `interrupt` is called for a Ctrl-C meanwhile. */
  constructor(terminal: ReadStream, busy: () => boolean, interrupt: () => void) {
    super();
    this.#busy = busy;
    this.#terminal = terminal;
    this.#interrupt = interrupt;
    terminal.pipe(this);
  }

  get isRaw(): boolean {
    return this.#terminal.isRaw;
  }

  setRawMode(raw: boolean): this {
    this.#terminal.setRawMode(raw);
    return this;
  }

  /** Lets the next line through, after a statement. */
  open(): void {
    clearTimeout(this.#settling);
    this.#closed = false;
    this.#release();
  }

  override _transform(chunk: Buffer, _encoding: BufferEncoding, done: TransformCallback): void {
    if (this.#closed && chunk.includes(CTRL_C)) {
      this.#held = "";
      this.#interrupt();
    } else {
      // Bytes rather than characters, so that a character cut between two chunks stays whole.
      this.#held += chunk.toString("latin1");
      this.#release();
    }
    done();
  }

  /** Lets through up to one line end, and shuts behind it. */
  #release(): void {
    if (this.#closed || this.#held === "") return;
    const end = this.#held.search(LINE_ENDS);
    const cut = end < 0 ? this.#held.length : end + 1;
    const passed = this.#held.slice(0, cut);
    this.#held = this.#held.slice(cut);
    this.#closed = end >= 0;
    if (this.#closed) this.#openUnlessBusy();
    this.push(Buffer.from(passed, "latin1"));
  }

  /** The line editor reads nothing while it loads its history, so a line can wait here before it becomes a statement. */
  #openUnlessBusy(): void {
    this.#settling = setTimeout(() => {
      if (this.readableLength > 0) this.#openUnlessBusy();
      else if (!this.#busy()) this.open();
    }, SETTLE_MS).unref();
  }
}
