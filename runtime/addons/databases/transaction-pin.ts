/**
 * Ties a call to the transaction that was open when the application made it. While the call waits, the application can roll back, and the
 * pool can lend the connection to another request. The server would then report an open transaction, but not the one that was meant.
 *
 * A driver runs statements in the order in which it receives them. So a pin observes the statements that the connection receives, and
 * refuses ours once the transaction has ended, or has been rolled back to a savepoint that is older than the call.
 */

import { type LibraryName, notOpen } from "./application-transaction.js";
import { isLent } from "./lent-connection.js";

const COMMENTS = /^(?:\s|\/\*.*?\*\/|--[^\n]*\n)*/s;
const SAVEPOINT =
  /^(savepoint|release|rollback(?:\s+(?:work|transaction))?\s+to)\s+(?:savepoint\s+)?["'`]?([^\s"'`;]+)/i;
const BOUNDARY =
  /^(?:begin(?!\s+not\s+atomic)|(?:start|prepare)\s+transaction|commit|end|rollback|abort|xa\s+(?:start|end))\b/i;
/** A rollback to one of these undoes only the call that has made it. */
const OWN_SAVEPOINTS = ["ayes_open", "ayes_batch"];
/** These methods take a statement. Every other observed method begins or ends a transaction. */
const SENDING = ["query", "execute", "executeQuery"];
/** The history is a property of the connection, so that it is also found through a proxy. */
const HISTORY = Symbol("transaction history");
/** Our own transactions begin and end within other messages, so a history may never be cleared. Beyond this size, it refuses old calls. */
const MAX_ENTRIES = 1000;

const observers = new WeakSet<object>();
/** The number of the latest call. */
let latest = 0;

/** Which calls a connection can no longer serve, by their numbers. */
export class History {
  endedUpTo = 0;
  undone: { after: number; upTo: number }[] = [];
  #savepoints: { name: string; after: number }[] = [];

  noteEnd(): void {
    [this.endedUpTo, this.undone, this.#savepoints] = [latest, [], []];
  }

  noteStatement(given: unknown): void {
    const text: unknown = typeof given === "string" ? given : (Object(given).text ?? Object(given).sql);
    const bare = typeof text === "string" ? text.replace(COMMENTS, "") : "";
    const [, verb, name] = SAVEPOINT.exec(bare) ?? [];
    if (verb && name) this.#noteSavepoint(verb.toLowerCase(), name.toLowerCase());
    else if (BOUNDARY.test(bare)) this.noteEnd();
  }

  /** A savepoint that is not listed is older than the first call on this connection. */
  #noteSavepoint(verb: string, name: string): void {
    if (OWN_SAVEPOINTS.includes(name)) return;
    const index = this.#savepoints.findLastIndex((savepoint) => savepoint.name === name);
    if (verb === "savepoint") this.#savepoints.push({ name, after: latest });
    else if (verb === "release") this.#savepoints.length = Math.max(index, 0);
    else {
      this.undone.push({ after: this.#savepoints[index]?.after ?? 0, upTo: latest });
      this.#savepoints.length = index + 1;
    }
    if (this.#savepoints.length > MAX_ENTRIES) this.#savepoints.shift();
    if (this.undone.length > MAX_ENTRIES) this.undone.splice(0, 2, { after: 0, upTo: this.undone[1]?.upTo ?? latest });
  }
}

export class TransactionPin {
  readonly number: number = ++latest;
  readonly #library: LibraryName;
  #history: History | undefined;
  #isLent = false;

  /** A library that reports its statements by itself keeps a `history`, and needs no call of `observe`. */
  constructor(library: LibraryName, history?: History) {
    this.#library = library;
    this.#history = history;
  }

  /** Call this as soon as the library reveals its connection. */
  observe(connection: object, methods: readonly string[]): void {
    const known: History | undefined = Object.getOwnPropertyDescriptor(connection, HISTORY)?.value;
    this.#history = known ?? new History();
    this.#isLent = isLent(connection);
    if (!known) Reflect.defineProperty(connection, HISTORY, { value: this.#history, configurable: true });
    // Some applications replace `query` for each checkout, and remove our observer when they restore the method.
    for (const name of methods) if (!known || name === "query") observeMethod(connection, name, this.#history);
  }

  /** Call this right before a statement goes to the driver. The connection of `t.join` begins lazily, and guards its own end. */
  requireOpen(): void {
    const { endedUpTo = 0, undone = [] } = this.#history ?? {};
    const isUndone = undone.some(({ after, upTo }) => after < this.number && this.number <= upTo);
    if (isUndone || (this.number <= endedUpTo && !this.#isLent)) throw notOpen(this.#library);
  }
}

/** An inherited method is looked up for each call, because a tracer can replace it later. */
function observeMethod(connection: object, name: string, history: History): void {
  const [own, prototype] = [
    Object.getOwnPropertyDescriptor(connection, name)?.value,
    Object.getPrototypeOf(connection),
  ];
  const method: unknown = own ?? prototype?.[name];
  if (typeof method !== "function" || observers.has(method)) return;
  const observer = new Proxy(method, {
    apply(_method, self: unknown, given: unknown[]): unknown {
      if (SENDING.includes(name)) history.noteStatement(given[0]);
      else history.noteEnd();
      return Reflect.apply(own ?? prototype[name], self, given);
    },
  });
  observers.add(observer);
  Reflect.set(connection, name, observer);
}
