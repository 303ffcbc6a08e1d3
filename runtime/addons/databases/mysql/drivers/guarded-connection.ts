/**
 * A connection as a function gets it. It cannot be given back, and transactions within it are savepoints: the server refuses
 * others in a branch.
 */

import { errorMonitor } from "node:events";
import { readFileSync } from "node:fs";
import { Readable } from "node:stream";
import { reasonOf } from "../../../../api/errors.js";
import { noticing } from "../../../../async/noticing-promise.js";
import { endsTransaction, Gate, refused } from "../../../../participants/sql-branch/statement-gate.js";
import { tryOr } from "../../../../support/thrown-values.js";
import { type Call, lend, type Refuse } from "../../lent-connection.js";
import { TOKENS } from "../dialect.js";
import { explain, noteBeforeDeadline } from "../errors.js";
import type { RollbackWarnings } from "./rollback-warnings.js";

const IGNORED = ["release", "end", "close", "destroy", Symbol.dispose, Symbol.asyncDispose];
/** By which mysql2 gives the same connection or statement with callbacks, or with promises. */
const FORMS = ["connection", "promise", "statement"];
/** The server rolls back when it resets a session. */
const RESETS: readonly PropertyKey[] = ["reset", "changeUser"];
/** By which the drivers give a statement that runs later. */
const STATEMENTS = ["prepare"];
const QUERIES: readonly PropertyKey[] = ["query", "execute"];
/** All that take a statement. */
const SENDS: readonly PropertyKey[] = [...QUERIES, "prepare", "batch", "queryStream"];
/** Methods of the drivers that send a statement of their own. */
const VERBS: Readonly<Record<PropertyKey, string>> = {
  beginTransaction: "begin",
  commit: "commit",
  rollback: "rollback",
};
/** Statements of this form alone are rewritten: the server refuses all others that would end the branch. */
const VERB = /^\s*(?:begin|start\s+transaction|commit|rollback)(?:\s+work)?(?:\s+read\s+(?:only|write))?\s*;?\s*$/i;

/** Statements that most likely write nothing. */
const READS = /^\s*(?:select|with|show|explain|begin|start|savepoint)\b/i;

/** What a function may have written. `counted`: counters of the server tell, which were noted before the first statement. */
type Writes = "nothing" | "counted" | "something";

export class GuardedConnection {
  readonly gate = new Gate(TOKENS);
  readonly handle: object;
  readonly warnings: RollbackWarnings;
  readonly #cutOff: () => boolean;
  #writes: Writes = "nothing";
  #note: (() => Promise<unknown>) | undefined;
  #examine: ((text: string) => void) | undefined;
  #until = 0;

  /** `cutOff` closes the connection, unless it is back in its pool. It then returns false. */
  constructor(connection: object, cutOff: () => boolean, warnings: RollbackWarnings) {
    this.warnings = warnings;
    this.#cutOff = cutOff;
    const ways = { ignored: IGNORED, forms: FORMS, statements: STATEMENTS, call: this.#call, refuse };
    this.handle = lend(connection, { gate: this.gate, ...ways });
  }

  /** Such a connection is closed after its transaction, so that the pool opens one to the new primary. */
  get hasMetReadOnly(): boolean {
    return reasonOf(explain(this.gate.failure)) === "read-only";
  }

  get writes(): Writes {
    return this.#writes;
  }

  /** Records a write of keys. Those statements bypass the handle, and the branch must be prepared for them all the same. */
  noteWrite(): void {
    this.#writes = "something";
  }

  /** Is called when the session's timeouts are shortened to this deadline. */
  noteDeadline(deadlineMs: number): void {
    this.#until = performance.now() + deadlineMs;
  }

  /** Has counters noted before the first statement, if that reads: it takes as long as a statement. */
  noteBeforeReading(note: () => Promise<unknown>): void {
    this.#note = note;
  }

  /** Has each statement examined before it is sent. One that is refused there rejects. */
  examineAll(examine: (text: string) => void): void {
    this.#examine = examine;
  }

  readonly #call: Call = (form, method, given) => {
    const verb = Object.hasOwn(VERBS, method) ? VERBS[method] : undefined;
    const [asked, ...more] = verb === undefined ? given : [verb, ...given];
    const isQuery = verb !== undefined || QUERIES.includes(method);
    this.#requireHarmless(method, asked);
    if (!FORMS.includes(String(method))) this.warnings.noteStatement(textOf(asked));
    if (this.#writes === "nothing" && !FORMS.includes(String(method))) this.#begin(isQuery ? textOf(asked) : undefined);
    const driver = Reflect.get(form, verb === undefined ? method : "query", form);
    const passed = isQuery ? [this.#rewritten(asked), ...more.map(this.#noting)] : given;
    const send = (all: readonly unknown[]): unknown => Reflect.apply(driver, form, all);
    const answer = isQuery || SENDS.includes(method) ? this.gate.expectCallback(passed, send) : send(passed);
    if (!(answer instanceof Promise)) return this.#withStreams(method, answer);
    this.gate.note(answer).then(isQuery ? this.#look : undefined, this.#noteError);
    return noticing(answer, this.gate.failedStatements);
  };

  /** Throws for a call that would end the transaction. Only `query` and `execute` turn a verb into a savepoint. */
  #requireHarmless(method: PropertyKey, asked: unknown): void {
    if (RESETS.includes(method)) throw endsTransaction(method);
    // The driver itself reports a file that cannot be read.
    if (method === "importFile") this.#examine?.(tryOr("", () => readFileSync(Object(asked).file, "utf8")));
    const text = SENDS.includes(method) ? textOf(asked) : undefined;
    if (text !== undefined && !(QUERIES.includes(method) && VERB.test(text))) this.#examine?.(text);
  }

  /** mariadb answers with a stream, and mysql2 with a query that can become one. */
  #withStreams(method: PropertyKey, answer: unknown): unknown {
    if (!SENDS.includes(method)) return answer;
    const note = (rows: Readable): Readable => {
      const ended = this.gate.streams.add((error) => {
        if (!this.#cutOff()) return;
        for (const emitter of [rows, answer as Readable]) emitter.on("error", () => undefined);
        rows.destroy(error);
      });
      // A stream that its reader has destroyed can still occupy the connection, so only the end of the rows counts.
      (answer as Readable).once("end", ended).once(errorMonitor, ended);
      return rows;
    };
    if (answer instanceof Readable) return note(answer);
    const { stream } = Object(answer) as { stream?: (...given: unknown[]) => Readable };
    if (stream) Reflect.set(Object(answer), "stream", (...given: unknown[]) => note(stream.apply(answer, given)));
    return answer;
  }

  readonly #noteError = (error: unknown): void => {
    if (!error) return;
    if (performance.now() < this.#until) noteBeforeDeadline(error);
    this.warnings.noteFailure(error);
  };

  readonly #noting = (given: unknown): unknown => {
    if (typeof given !== "function") return given;
    const note = this.#noteError;
    return function (this: unknown, error: unknown, ...results: unknown[]): unknown {
      note(error);
      return given.call(this, error, ...results);
    };
  };

  /** Connections run statements in the order in which they are given to them. */
  #begin(text: string | undefined): void {
    const isNoted = text !== undefined && READS.test(text) && this.#note !== undefined;
    this.#writes = isNoted ? "counted" : "something";
    if (isNoted) this.#note?.().catch(() => undefined);
  }

  #rewritten(asked: unknown): unknown {
    const text = textOf(asked);
    if (text === undefined) return asked;
    if (!VERB.test(text)) {
      this.gate.undoLog.observe(text);
      return asked;
    }
    const sql = this.gate.pass(text);
    return typeof asked === "string" ? sql : { ...(asked as object), sql };
  }

  /** mysql2 answers with a list that begins with the result, mariadb with the result. */
  readonly #look = (answer: unknown): void => {
    const [result] = Array.isArray(answer) ? answer : [answer];
    if ((result as { affectedRows?: number } | undefined)?.affectedRows) this.#writes = "something";
  };
}

function textOf(asked: unknown): string | undefined {
  const text = typeof asked === "string" ? asked : (asked as { sql?: unknown } | undefined)?.sql;
  return typeof text === "string" ? text : undefined;
}

/** Refuses as the driver fails: by a promise, or by a stream, whose error needs no listener. */
const refuse: Refuse = (error, { form, method }) => {
  const hasCallbacks = typeof Reflect.get(form, "promise") === "function";
  if (!hasCallbacks && !String(method).endsWith("Stream")) return refused(error);
  const stream = new Readable({ read: () => undefined }).on("error", () => undefined);
  return Object.assign(stream.destroy(error as Error), { stream: () => stream });
};
