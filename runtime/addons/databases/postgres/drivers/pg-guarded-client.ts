/** A client of `pg` as a function gets it: it can neither end the transaction of all stores, nor give the connection back. */

import type { Statement } from "../../../../participants/sql-branch/fragment.js";
import { type Gate, refused } from "../../../../participants/sql-branch/statement-gate.js";
import { type Call, lend, type Refuse } from "../../lent-connection.js";
import { sendFirst } from "./pg-first-query.js";
import { endClient } from "./pg-watchdog.js";

const IGNORED = ["release", "end", "connect", Symbol.asyncDispose, Symbol.dispose];
const WRITES = new Set(["INSERT", "UPDATE", "DELETE", "MERGE"]);

type Result = { command?: string; rowCount?: number | null };
type Take = (error: unknown, result?: unknown) => void;
/** A query, a cursor or a stream, which has a state of its own. */
type Submitted = {
  text?: unknown;
  submit: unknown;
  handleError(error: unknown, connection: unknown): void;
  on?(event: "error", listener: () => void): unknown;
  emit?(event: "error", error: unknown): unknown;
};

/** What begins the transaction before this text, if nothing has yet, and what to do when that fails. */
export type Opening = { take(text: unknown): readonly Statement[] | undefined; fail(error: unknown): void };

export class GuardedClient<Handle extends object> {
  readonly #gate: Gate;
  readonly #opening: Opening | undefined;
  readonly handle: Handle;
  #hasWritten = false;

  constructor(client: Handle, gate: Gate, opening?: Opening) {
    this.#gate = gate;
    this.#opening = opening;
    this.handle = lend(client, { gate, ignored: IGNORED, call: this.#call, refuse });
  }

  /** Whether a statement has certainly changed rows. */
  get hasWritten(): boolean {
    return this.#hasWritten;
  }

  readonly #call: Call = (client, method, given) => {
    const send = Reflect.get(client, method, client);
    if (method !== "query") {
      // Drizzle's own driver has further methods that send statements, such as `bulkInsert`.
      const answer: unknown = Reflect.apply(send, client, given);
      return answer instanceof Promise ? answer.finally(this.#gate.expectAnswer()) : answer;
    }
    const [asked, ...more] = given;
    const passed = [this.#passed(asked), ...more.map(this.#noting)];
    const opening = this.#opening;
    const begin = opening?.take(typeof asked === "string" ? asked : Object(asked).text);
    const query = (all: readonly unknown[]): unknown =>
      opening && begin ? sendFirst(client, begin, all, opening.fail) : Reflect.apply(send, client, all);
    // A cursor never calls back.
    const answer = isSubmitted(asked) ? query(passed) : this.#gate.expectCallback(passed, query);
    if (isSubmitted(asked)) this.#noteStream(client, asked);
    if (answer instanceof Promise) this.#gate.note(answer).then(this.#look, () => undefined);
    return answer;
  };

  /** Closing the connection is the only way to end every kind of stream, in every state. The server then rolls back. */
  #noteStream(client: object, stream: Submitted): void {
    const ended = this.#gate.streams.add((error) => {
      // pg-query-stream would never tell its reader about the closed connection.
      stream.on?.("error", () => undefined);
      stream.emit?.("error", error);
      endClient(client);
    });
    for (const name of ["handleReadyForQuery", "handleError"]) {
      const handle: (...given: unknown[]) => unknown = Reflect.get(stream, name);
      Reflect.set(stream, name, (...given: unknown[]) => {
        ended();
        return handle.apply(stream, given);
      });
    }
  }

  #passed(asked: unknown): unknown {
    if (typeof asked === "string") return this.#gate.pass(asked);
    const { text } = (asked ?? {}) as { text?: unknown };
    if (typeof text !== "string") return asked;
    const rewritten = this.#gate.pass(text);
    if (rewritten === text) return asked;
    // A tracer has made the text read-only if this object was sent before.
    if (isSubmitted(asked)) return Object.defineProperty(asked, "text", { value: rewritten });
    // A prepared statement is known by its name, which belongs to the text that it had.
    return { ...(asked as object), text: rewritten, name: undefined };
  }

  /** The same callback, whose error is noted. */
  readonly #noting = (one: unknown): unknown => {
    if (typeof one !== "function") return one;
    const take: Take = (error, result) => {
      if (error) this.#gate.noteFailure(error);
      else this.#look(result);
      one(error, result);
    };
    return take;
  };

  readonly #look = (answer: unknown): void => {
    const results = (Array.isArray(answer) ? answer : [answer]) as (Result | undefined)[];
    this.#hasWritten ||= results.some((result) => result?.rowCount && WRITES.has(result.command ?? ""));
  };
}

function isSubmitted(asked: unknown): asked is Submitted {
  return typeof (asked as Partial<Submitted> | undefined)?.submit === "function";
}

/** Refuses as a lost connection does. An error without a listener would end the program. */
const refuse: Refuse = (error, { form, given: [asked] }) => {
  if (!isSubmitted(asked)) return refused(error);
  asked.on?.("error", () => undefined);
  queueMicrotask(() => asked.handleError(error, Reflect.get(form, "connection")));
  return asked;
};
