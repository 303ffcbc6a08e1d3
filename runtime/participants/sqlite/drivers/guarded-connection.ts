/** A connection to a file as a function gets it: it can neither end the transaction of all stores, nor close the connection. */

import { call } from "../../database/library-objects.js";
import { Gate } from "../../database/statement-gate.js";
import { isIdle, restorePragmas } from "../connection.js";
import { TOKENS } from "../dialect.js";
import type { SqliteDatabase } from "./opener.js";

const IGNORED: readonly PropertyKey[] = ["close", Symbol.dispose];
/** Methods that take a statement. */
const SENDS: readonly PropertyKey[] = ["exec", "prepare"];
const RUNS: readonly PropertyKey[] = ["run", "get", "all"];

type Work = (...given: unknown[]) => unknown;

export class GuardedConnection {
  readonly gate = new Gate(TOKENS);
  readonly handle: SqliteDatabase;
  readonly #db: SqliteDatabase;
  /** Rows that are being read. Until all are, some drivers commit nothing. */
  readonly #reading = new Set<Iterator<unknown>>();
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
    if (this.#hasSentPragma) restorePragmas(this.#db);
    this.#hasSentPragma = false;
  }

  /** Lends the connection, or the statement with this `text`. */
  #lend<Form extends object>(form: Form, text?: string): Form {
    const lent: Form = new Proxy(form, {
      // Methods run on the driver's own object, since private fields are not found on a proxy.
      get: (_, key) => {
        if (IGNORED.includes(key)) return () => undefined;
        const value: unknown = Reflect.get(form, key, form);
        if (value === this.#db) return this.handle;
        if (typeof value !== "function" || key === "constructor") return value;
        return (...given: unknown[]) => {
          const passed = this.#passed(key, given, text);
          if (key === "transaction") return this.#transaction(given[0] as Work);
          const answer = this.#call(() => Reflect.apply(value, form, passed));
          if (answer === form) return lent;
          if (key === "iterate") this.#reading.add(answer as Iterator<unknown>);
          return key === "prepare" ? this.#lend(answer as object, String(passed[0])) : answer;
        };
      },
    });
    return lent;
  }

  #passed(method: PropertyKey, given: readonly unknown[], prepared: string | undefined): readonly unknown[] {
    this.gate.requireOpen();
    if (prepared !== undefined && RUNS.includes(method)) this.gate.undoLog.observe(prepared);
    const [text, ...more] = given;
    this.#hasSentPragma ||= method === "pragma" || (SENDS.includes(method) && /\bpragma\b/i.test(String(text)));
    if (!SENDS.includes(method) || typeof text !== "string") return given;
    return [method === "prepare" ? this.gate.prepare(text) : this.gate.pass(text), ...more];
  }

  /** `transaction()` of better-sqlite3 sends its savepoints past the gate, and rolls back if `work` throws. */
  #transaction(work: Work): unknown {
    const { undoLog } = this.gate;
    return call(this.#db, "transaction", function (this: unknown, ...given: unknown[]): unknown {
      const undo = undoLog.mark();
      try {
        return Reflect.apply(work, this, given);
      } catch (error) {
        undo();
        throw error;
      }
    });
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
