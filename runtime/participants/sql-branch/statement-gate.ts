/**
 * Stands between a function and the connection of its transaction. Every statement passes here, by whatever door it comes: a
 * client, an object of a library, a prepared statement. None passes after the end, and none ends the transaction of all stores.
 */

import { AyesError, asAyesError } from "../../api/errors.js";
import { deferred } from "../../async/deferred.js";
import { handled } from "../../async/handled-promises.js";
import type { NoticingPromise } from "../../async/noticing-promise.js";
import { causesOf } from "../error-causes.js";
import { OpenStreams } from "./open-streams.js";
import { Savepoints } from "./savepoints.js";
import { UndoLog } from "./undo-log.js";

const OVER = "the statement was not sent, because the transaction of this connection has already ended";
const AWAIT = "await every statement inside the transaction function";
/** Stands for the values between the pieces of a template. */
const VALUE = "\0";

export class Gate {
  readonly undoLog: UndoLog;
  readonly streams: OpenStreams = new OpenStreams();
  /** Is filled for a database whose transaction can still commit after a statement has failed. */
  readonly failedStatements: NoticingPromise<unknown>[] = [];
  readonly #savepoints: Savepoints;
  readonly #admitted = new Set<string>();
  readonly #failures = new WeakSet<object>();
  readonly #underWay = new Set<Promise<unknown>>();
  readonly #expected = new Set<Promise<unknown>>();
  #isClosed = false;
  #wasCalledLate = false;
  #failure: unknown;
  #loss: AyesError | undefined;
  #passed = 0;
  #heartbeat: Promise<unknown> | undefined;
  /** How often the function has used the connection. */
  uses = 0;
  /** Lets an adapter replace a statement of the function. */
  replace: ((text: string) => string) | undefined;

  constructor(tokens: RegExp) {
    this.#savepoints = new Savepoints(tokens);
    this.undoLog = new UndoLog(tokens);
  }

  /** How many statements of the function have passed. */
  get passed(): number {
    return this.#passed;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Whether the function may send a statement, and waits for none. */
  get isQuiet(): boolean {
    return !this.#isClosed && !this.#loss && this.#underWay.size === 0;
  }

  get pending(): Promise<unknown>[] {
    return [...this.#underWay, ...this.#expected].filter((answer) => answer !== this.#heartbeat);
  }

  /** A heartbeat occupies the connection, but it is no statement that the function has left pending. */
  noteHeartbeat(answering: Promise<unknown>): void {
    this.#heartbeat = this.note(answering);
  }

  /** Counts a statement as pending until the returned function is called. Unlike with `note`, a rollback does not wait for it. */
  expectAnswer(): () => void {
    const { promise, resolve } = deferred();
    const answered = this.undoLog.expectAnswer();
    this.#expected.add(promise);
    return () => {
      answered();
      this.#expected.delete(promise);
      resolve();
    };
  }

  /** Calls a driver. If its last argument is a callback, the statement is pending until the driver calls back. */
  expectCallback(given: readonly unknown[], send: (given: readonly unknown[]) => unknown): unknown {
    const callback = given.at(-1);
    if (typeof callback !== "function") return send(given);
    const answered = this.expectAnswer();
    function noting(this: unknown, ...results: unknown[]): unknown {
      answered();
      return Reflect.apply(callback as () => unknown, this, results);
    }
    try {
      const answer = send(given.with(-1, noting));
      if (answer instanceof Promise) answered();
      return answer;
    } catch (error) {
      answered();
      throw error;
    }
  }

  /** Whether a call came after the end. */
  get wasCalledLate(): boolean {
    return this.#wasCalledLate;
  }

  /** What the first statement has failed with. */
  get failure(): unknown {
    return this.#failure;
  }

  /** Refuses all further calls: by then the connection may be in the transaction of somebody else. */
  close(): void {
    this.#isClosed = true;
  }

  /** Refuses all further calls since the transaction has ended by itself, with its connection for example. */
  lose(cause: unknown): void {
    const error = new AyesError("store-away", `the transaction ended unexpectedly: ${asAyesError(cause).message}`);
    this.#loss ??= Object.assign(error, { cause });
  }

  /** Why it has ended by itself. */
  get loss(): AyesError | undefined {
    return this.#loss;
  }

  /** Sends a statement of our own, which passes in libraries where it comes by the same door. */
  async admit<Answer>(text: string, send: () => Promise<Answer>): Promise<Answer> {
    this.#admitted.add(text);
    try {
      return await send();
    } finally {
      this.#admitted.delete(text);
    }
  }

  /** Gives the text to send: what begins and ends a transaction within it becomes a savepoint. Throws what is refused. */
  pass(text: string): string {
    if (this.#admitted.has(text)) return text;
    const rewritten = this.prepare(text);
    this.undoLog.observe(rewritten);
    return rewritten;
  }

  /** Like `pass`, for a statement that runs later. The caller shows each run to the undo log. */
  prepare(text: string): string {
    this.requireOpen();
    this.#passed += 1;
    return this.#savepoints.rewrite(this.replace?.(text) ?? text);
  }

  requireOpen(): void {
    this.uses += 1;
    if (!this.#isClosed) {
      if (this.#loss) throw this.#loss;
      return;
    }
    this.#wasCalledLate = true;
    throw new AyesError("invalid", OVER, { next: AWAIT });
  }

  /** Notes what becomes of a statement that has passed. */
  note<Answer>(answering: Promise<Answer>): Promise<Answer> {
    this.#underWay.add(answering);
    const answered = this.undoLog.expectAnswer();
    const done = (): void => {
      answered();
      this.#underWay.delete(answering);
    };
    answering.then(done, (error: unknown) => {
      done();
      this.noteFailure(error);
    });
    return answering;
  }

  noteFailure(error: unknown): void {
    this.#failure ??= error;
    this.undoLog.noteFailure();
    for (const cause of causesOf(error)) this.#failures.add(cause);
  }

  /** Whether this error, or one that it wraps, is that of a statement that passed here. */
  hasFailedWith(error: unknown): boolean {
    return causesOf(error).some((cause) => this.#failures.has(cause));
  }

  /** If statements are under way: refuses further ones, and resolves when these are answered. */
  lastAnswers(): Promise<void> | undefined {
    if (this.#underWay.size === 0) return undefined;
    this.close();
    return this.idle();
  }

  /** Resolves when all that has passed is answered. */
  async idle(): Promise<void> {
    await Promise.allSettled(this.#underWay);
  }
}

/** Passes the pieces of a tagged template as one statement. */
export function passPieces<Pieces extends readonly string[]>(pieces: Pieces, gate: Gate): Pieces | string[] {
  const [text, passed] = [pieces.join(VALUE), gate.pass(pieces.join(VALUE))];
  if (passed === text) return pieces;
  const rewritten = passed.split(VALUE);
  return Object.assign(rewritten, { raw: rewritten });
}

/** The error for a method of a driver that would discard the transaction, after which later statements would commit by themselves. */
export function endsTransaction(method: PropertyKey): AyesError {
  const detail = `${String(method)}() would end the database transaction early, so it was not called`;
  return new AyesError("invalid", detail, { next: "call it on another connection, outside the transaction function" });
}

/** A promise that rejects, and ends no program that does not wait for it. */
export function refused(error: unknown): Promise<never> {
  return handled(Promise.reject(error));
}

/** Refuses as a promise what a function throws. */
export function refusing<Answer>(send: () => Answer): Answer | Promise<never> {
  try {
    return send();
  } catch (error) {
    return refused(error);
  }
}
