/** A connection to a file as a function gets it: it can neither end the transaction of all stores, nor close the connection. */

import { endsTransaction, Gate, passPieces } from "../../../../participants/sql-branch/statement-gate.js";
import { tryOr } from "../../../../support/thrown-values.js";
import { call } from "../../library-objects.js";
import { isIdle, restorePragmas } from "../connection.js";
import { TOKENS } from "../dialect.js";
import type { SqliteDatabase } from "./opener.js";

/** Only a session that the function has created can be closed. */
const CLOSES: readonly PropertyKey[] = ["close", Symbol.dispose];
/** Methods that take a statement. */
const SENDS: readonly PropertyKey[] = ["exec", "prepare"];
const RUNS: readonly PropertyKey[] = ["run", "get", "all", "iterate"];
/** The variants of the function that `transaction()` returns. */
const MODES: readonly string[] = ["default", "deferred", "immediate", "exclusive"];

type Work = (...given: unknown[]) => unknown;

export class GuardedConnection {
  readonly gate = new Gate(TOKENS);
  readonly handle: SqliteDatabase;
  readonly #db: SqliteDatabase;
  /** Rows that are being read. Until all are, some drivers commit nothing. */
  readonly #reading = new Set<Iterator<unknown>>();
  /** A session of `node:sqlite` would go on recording the changes of later transactions. */
  readonly #sessions = new Set<object>();
  /** Their methods take a statement as a tagged template. */
  readonly #tagStores = new Set<object>();
  #hasSentPragma = false;

  constructor(db: SqliteDatabase) {
    this.#db = db;
    this.handle = this.#lend(db);
  }

  /** Refuses all further calls. */
  close(): void {
    this.gate.close();
    for (const rows of this.#reading) rows.return?.();
    this.#reading.clear();
    for (const session of this.#sessions) tryOr(undefined, () => call(session, "close"));
    this.#sessions.clear();
    if (this.#hasSentPragma) restorePragmas(this.#db);
    this.#hasSentPragma = false;
  }

  /** Lends the connection, an object that it has returned, or the statement with this `text`. */
  #lend<Form extends object>(form: Form, text?: string): Form {
    // A proxy cannot replace a frozen property of its target, and better-sqlite3 freezes the `database` of a statement.
    const lent: Form = new Proxy("database" in form ? Object.create(form) : form, {
      // Methods run on the driver's own object, since private fields are not found on a proxy.
      get: (_, key) => {
        if (CLOSES.includes(key) && !this.#sessions.has(form)) return () => undefined;
        const value: unknown = Reflect.get(form, key, form);
        if (value === this.#db) return this.handle;
        if (typeof value !== "function" || key === "constructor") return value;
        return (...given: unknown[]) => {
          const passed = this.#passed(key, given, text, this.#tagStores.has(form));
          if (key === "transaction") return this.#transaction(given[0] as Work);
          const answer = this.#call(() => Reflect.apply(value, form, passed));
          if (answer === form) return lent;
          return key === "iterate" ? this.#rows(answer as Iterator<unknown>, lent) : this.#lent(key, passed, answer);
        };
      },
    });
    return lent;
  }

  #lent(method: PropertyKey, [text]: readonly unknown[], answer: unknown): unknown {
    if (method === "prepare") return this.#lend(answer as object, String(text));
    if (method === "createTagStore") this.#tagStores.add(answer as object);
    else if (method === "createSession") this.#sessions.add(answer as object);
    else return answer;
    return this.#lend(answer as object);
  }

  #passed(
    method: PropertyKey,
    given: readonly unknown[],
    prepared: string | undefined,
    isTagged: boolean,
  ): readonly unknown[] {
    this.gate.requireOpen();
    if (method === "deserialize") throw endsTransaction(method);
    if (prepared !== undefined && RUNS.includes(method)) this.gate.undoLog.observe(prepared);
    const [text, ...more] = given;
    this.#hasSentPragma ||=
      method === "pragma" || ((isTagged || SENDS.includes(method)) && /\bpragma\b/i.test(String(text)));
    if (isTagged && Array.isArray(text)) return [passPieces(text, this.gate), ...more];
    if (!SENDS.includes(method) || typeof text !== "string") return given;
    return [method === "prepare" ? this.gate.prepare(text) : this.gate.pass(text), ...more];
  }

  /**
   * A late `next` throws if rows may be left, because a loop would take a silent end for the last row. Inherited helpers such as `map`
   * call it too.
   */
  #rows(rows: Iterator<unknown>, statement: object): object {
    this.#reading.add(rows);
    let hasEnded = false;
    const lent: object = Object.assign(
      Object.create(Object.getPrototypeOf(rows)),
      "statement" in rows && { statement },
      {
        next: (): unknown => {
          if (hasEnded && this.gate.isClosed) return { done: true, value: undefined };
          this.gate.requireOpen();
          const row = this.#call(() => rows.next()) as IteratorResult<unknown>;
          hasEnded ||= row.done === true;
          return row;
        },
        return: (): unknown => {
          const end = this.#reading.delete(rows) && rows.return?.();
          hasEnded ||= Boolean(end);
          return end || { done: true, value: undefined };
        },
        [Symbol.iterator]: (): object => lent,
      },
    );
    return lent;
  }

  /** `transaction()` of better-sqlite3 sends its savepoints past the gate, and rolls back if `work` throws. */
  #transaction(work: Work): unknown {
    const { gate } = this;
    const made = call(this.#db, "transaction", function (this: unknown, ...given: unknown[]): unknown {
      const undo = gate.undoLog.mark();
      try {
        return Reflect.apply(work, this, given);
      } catch (error) {
        undo();
        throw error;
      }
    }) as Work;
    const guard = (run: Work): Work =>
      function (this: unknown, ...given: unknown[]): unknown {
        gate.requireOpen();
        return Reflect.apply(run, this, given);
      };
    const modes = Object.fromEntries(MODES.map((mode) => [mode, guard(Reflect.get(made, mode) ?? made)]));
    for (const run of Object.values(modes)) Object.assign(run, modes, { database: this.handle });
    return modes.default;
  }

  #call(send: () => unknown): unknown {
    try {
      return send();
    } catch (error) {
      this.gate.noteFailure(error);
      // Some errors end the transaction. What follows would commit by itself, and is refused.
      if (isIdle(this.#db)) this.gate.lose(error);
      throw error;
    }
  }
}
