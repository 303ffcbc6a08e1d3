/** Runs parsed statements one after the other and prints the replies; also repeats, follows and times them. */

import { once, setMaxListeners } from "node:events";
import { AyesError } from "../../runtime/api/errors.js";
import type { FileReading } from "../../runtime/api/files.js";
import type { WatchOptions } from "../../runtime/api/watches.js";
import { sleepUnlessAborted } from "../../runtime/async/wake-up.js";
import { edits } from "../../runtime/encoding/text/nearest.js";
import { redactUrls } from "../../runtime/support/redaction.js";
import type { Confirm } from "../terminal/confirm.js";
import { EXIT, exitCodeOf, type Failure, failureOf } from "../terminal/exit.js";
import { Problem } from "../terminal/problem.js";
import { harmless } from "../terminal/view.js";
import { READS, refusalOf } from "./doubts.js";
import type { Typed } from "./failure.js";
import { interruptionText } from "./families/watch.js";
import { wildcardHint } from "./families/wildcards.js";
import { causesOfWait } from "./long-waits.js";
import type { OpenTransaction } from "./open-transaction.js";
import { parse } from "./parsing/parse.js";
import type { Printer } from "./printer.js";
import { exitCode, type Reply } from "./reply.js";
import type { Request, Session } from "./session.js";
import { respelled, type Statement } from "./statement.js";

/** The worst exit code of a text, and whether it has said `quit`. */
export type Ran = { code: number; quit: boolean };

/** Pause before a watch goes on over another connection. */
const AGAIN_MS = 1000;
/** Remarks on values in another spelling end here: a script may have a million of them. */
const REMARKS = 20;

const WRITES: readonly string[] = ["step", "steps", "tx", "race", "commit"] satisfies Request["kind"][];
/** A write answers Ctrl-C by itself, with its transaction id. The prompt waits this long for that answer. */
const GRACE_MS = 500;
const FAILED = "(the open transaction has failed, and will write nothing. End it with `rollback` or `commit`)";
/** Finds the first words of the statements in a text that cannot be parsed. */
const FIRST_WORDS = /(?:^|[;\n])\s*(?:ayes>?\s+)?\\?(?:tx[ \t]+(?=begin))?([a-z]+)([ \t]+transaction\b)?/g;

type RunnerOptions = {
  /** The prompt itself reports a lost connection. */
  atPrompt?: boolean;
  /** Whether a person has typed the statements. */
  isInteractive?: boolean;
  /** Asks that person the question of an ambiguous write. Without it, the answer is no. */
  confirm?: Confirm | undefined;
};

export class Runner {
  readonly session: Session;
  readonly #printer: Printer;
  readonly #atPrompt: boolean;
  readonly #isInteractive: boolean;
  readonly #confirm: Confirm | undefined;
  #timing = false;
  #remarks = 0;
  /** The last transaction whose failure has been reported. */
  #announced: OpenTransaction | undefined;
  #interrupted = new AbortController();

  constructor(
    session: Session,
    printer: Printer,
    { atPrompt = false, isInteractive = false, confirm }: RunnerOptions = {},
  ) {
    this.#confirm = confirm;
    this.#isInteractive = isInteractive;
    this.session = session;
    session.isAtTerminal = printer.view.terminal && !printer.view.json;
    session.listsAll = !session.isAtTerminal;
    this.#printer = printer;
    this.#atPrompt = atPrompt;
  }

  /**
   * Runs all statements of a text. The whole text is understood before any of it runs. The first failure stops it
   * unless `keepGoing`. Throws a `Problem` only when the text is unfinished.
   */
  async run(typed: Typed, keepGoing = false): Promise<Ran> {
    let statements: Statement[];
    try {
      statements = parse(typed.text);
    } catch (error) {
      const failure = failureOf(error);
      if ("unfinished" in failure && failure.unfinished) throw failure;
      return this.refuse(failure, typed);
    }
    this.#interrupted = new AbortController();
    // Each transaction of a `race` listens.
    setMaxListeners(0, this.#interrupted.signal);
    return this.runAll(statements, keepGoing, typed.place);
  }

  /** Reports a text that could not be parsed. */
  refuse(failure: Failure, typed: Typed): Ran {
    const { url = "" } = this.session;
    // The parser does not know the address of the server.
    if (/^\s*dashboard[\s;]*$/i.test(typed.text) && url.startsWith("http"))
      this.#printer.fail(new Problem(`the dashboard is a web page. Open ${redactUrls(url)} in a browser`));
    else this.#printer.fail(failure, typed);
    const words = [...typed.text.toLowerCase().matchAll(FIRST_WORDS)].map(([, word = "", noun]) =>
      noun && edits(word, "start") <= 2 && word !== "abort" ? "begin" : word,
    );
    const last = words.findLast((word) => meansBegin(word) || ["commit", "rollback", "abort"].includes(word));
    this.session.skip(last !== undefined && meansBegin(last));
    this.#announceFailure();
    return { code: EXIT.usage, quit: false };
  }

  #skip(statements: readonly Statement[]): void {
    const last = statements.findLast(({ kind }) => kind === "begin" || kind === "commit" || kind === "rollback");
    this.session.skip(last?.kind === "begin");
    this.#announceFailure();
  }

  #announceFailure(): void {
    const { open } = this.session;
    if (!open?.hasFailed || open === this.#announced) return;
    this.#announced = open;
    if (!this.#printer.view.json) this.#printer.say(FAILED);
  }

  /** Runs statements in order. */
  async runAll(statements: readonly Statement[], keepGoing: boolean, place?: string): Promise<Ran> {
    // A statement with a place comes from a file, so it is part of a script even at a terminal.
    const confirm = this.#isInteractive && place === undefined ? this.#confirm : undefined;
    const refusal = await refusalOf(statements, confirm);
    if (!refusal) return this.#runEach(statements, keepGoing, place);
    const code = this.#failed(refusal, place);
    this.#skip(statements);
    return { code, quit: false };
  }

  async #runEach(statements: readonly Statement[], keepGoing: boolean, place: string | undefined): Promise<Ran> {
    let worst = 0;
    for (const [index, statement] of statements.entries()) {
      if (statement.kind === "quit") return { code: worst, quit: true };
      this.#printer.warnIfAmbiguous(statement, place);
      const code = await this.#one(statement, place);
      worst = Math.max(worst, code);
      this.#announceFailure();
      const left = statements.length - index - 1;
      if (left > 0 && (this.#interrupted.signal.aborted || (code !== EXIT.done && !keepGoing))) {
        this.#printer.say(`(skipped the remaining ${left === 1 ? "statement" : `${left} statements`} on this line)`);
        this.#skip(statements.slice(index + 1));
        break;
      }
    }
    return { code: worst, quit: false };
  }

  /** Stops a `watch`, the wait for an answer, and the rest of the line. A transaction that was sent already goes on. */
  interrupt(): void {
    this.#interrupted.abort();
  }

  async #one(statement: Statement, place: string | undefined): Promise<number> {
    if (statement.kind === "quit") return EXIT.done;
    if (statement.kind === "watch") return this.#watch(statement.statement, statement.everyMs, place);
    if (statement.kind === "follow") this.#remarkWildcard(statement, undefined);
    if (statement.kind === "follow") return this.#follow(statement, place);
    if (statement.kind === "timing") {
      this.#timing = statement.on ?? !this.#timing;
      const text = `timing is ${this.#timing ? "on" : "off"}`;
      this.#printer.show({ kind: "note", text, facts: { timing: this.#timing } });
      return EXIT.done;
    }
    for (const text of respelled(statement)) this.#remarkSpelling(text, place);
    return this.#request(statement, place);
  }

  async #request(statement: Request, place: string | undefined): Promise<number> {
    const start = performance.now();
    const reply = await this.#answerTo(statement);
    const tookMs = performance.now() - start;
    if (reply.kind === "file" && !reply.bytes) return this.#pour(reply.file, place);
    const typed = place === undefined ? undefined : { text: "", place };
    this.#printer.show(reply, typed, this.#timing ? tookMs : undefined);
    this.#remarkWildcard(statement, reply);
    if (!("sequel" in reply && reply.sequel) || this.#interrupted.signal.aborted) return exitCode(reply);
    await this.#printer.drained();
    return this.#request(reply.sequel, place);
  }

  #remarkWildcard(statement: Statement, reply: Reply | undefined): void {
    const hint = this.session.isAtTerminal && wildcardHint(statement, reply, this.#printer.view.prefix);
    if (hint) this.#printer.say(harmless(hint));
  }

  /** Tells a person why a statement takes long. */
  async #answerTo(statement: Request): Promise<Reply> {
    const { terminal, json } = this.#printer.view;
    const ended = new AbortController();
    if (terminal && !json) void this.#explainWait(statement.kind, ended.signal);
    try {
      return await (this.#atPrompt ? this.#runUntilInterrupted(statement, ended.signal) : this.session.run(statement));
    } finally {
      ended.abort();
    }
  }

  async #explainWait(kind: Request["kind"], ended: AbortSignal): Promise<void> {
    const isRead = READS.includes(kind);
    if (!isRead && !(WRITES.includes(kind) && this.#isInteractive)) return;
    const advice = this.#atPrompt ? ". Ctrl-C ends the wait" : "";
    for await (const cause of causesOfWait(isRead ? "read" : "write", () => this.session.cluster(), ended))
      this.#printer.say(harmless(`(still waiting: ${cause}${advice})`));
  }

  async #runUntilInterrupted(statement: Request, ended: AbortSignal): Promise<Reply> {
    const { signal } = this.#interrupted;
    this.session.interrupted = signal;
    const interrupted = once(signal, "abort", { signal: ended }).then(() => sleepUnlessAborted(GRACE_MS, ended));
    const reply = await Promise.race([this.session.run(statement), interrupted]);
    if (reply) return reply;
    // The statement may still add to the open transaction, which therefore must not commit.
    this.session.skip(false);
    const next = "if it changes anything, check whether it has done so";
    return {
      kind: "failed",
      error: new AyesError("cancelled", "stopped waiting, but the statement may still be running", { next }),
    };
  }

  #remarkSpelling(text: string, place: string | undefined): void {
    this.#remarks += 1;
    if (this.#remarks > REMARKS) return;
    const last = this.#remarks === REMARKS ? " (further warnings of this kind are suppressed)" : "";
    const where = place === undefined ? "" : `${place}: `;
    const as = Number.isNaN(Number(text)) ? "without its curly quotes" : `as the number ${Number(text)}`;
    this.#printer.warn(`${where}${text} is stored ${as}. Quote it to store it exactly as typed${last}`);
  }

  /** Prints changes until it is interrupted. Over a new connection it goes on behind the last one. */
  async #follow({ prefix, since }: WatchOptions, place: string | undefined): Promise<number> {
    const { signal } = this.#interrupted;
    let position = since;
    while (!signal.aborted) {
      try {
        position = await this.#followFrom({ prefix, since: position }, signal);
      } catch (error) {
        const failure = failureOf(error);
        const isAway = "code" in failure && failure.code === "no-cluster" && position !== since;
        if (!isAway && !signal.aborted) return this.#failed(failure, place);
      }
      await sleepUnlessAborted(AGAIN_MS, signal);
    }
    return EXIT.done;
  }

  async #pour(file: FileReading, place: string | undefined): Promise<number> {
    try {
      await this.#printer.pour(file);
      return EXIT.done;
    } catch (error) {
      return this.#failed(failureOf(error), place);
    }
  }

  #failed(error: Failure, place: string | undefined): number {
    this.#printer.fail(error, place === undefined ? undefined : { text: "", place });
    return exitCodeOf(error, "read");
  }

  /** Resolves with the position of the last change. */
  async #followFrom(options: WatchOptions, signal: AbortSignal): Promise<string> {
    const onInterruption = (why: AyesError | undefined) => this.#printer.say(interruptionText(why));
    const watch = await this.session.watch(this.#atPrompt ? options : { ...options, onInterruption });
    const stop = () => void watch.return();
    if (signal.aborted) stop();
    signal.addEventListener("abort", stop, { once: true });
    let position = await watch.started;
    if (options.since === undefined && !this.#printer.view.json)
      this.#printer.say(`watching for changes after ${position}. Press Ctrl-C to stop`);
    for await (const event of watch) {
      position = event.position;
      this.#printer.show({ kind: "change", event });
      await this.#printer.drained();
    }
    signal.removeEventListener("abort", stop);
    return position;
  }

  /** Repeats a statement, also after a failure, so that the end of the failure is seen. */
  async #watch(statement: Statement, everyMs: number, place: string | undefined): Promise<number> {
    const { signal } = this.#interrupted;
    let code: number = EXIT.done;
    while (!signal.aborted) {
      code = await this.#one(statement, place);
      await sleepUnlessAborted(everyMs, signal);
    }
    return code;
  }
}

/** Includes misspellings and the words of SQL and Redis, because the writes that follow a failed `begin` must not run one by one. */
function meansBegin(word: string): boolean {
  return edits(word, "begin") <= 2 || word === "multi";
}
