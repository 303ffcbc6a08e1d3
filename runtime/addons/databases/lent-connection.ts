/** Lends the connection of a driver to a function, for as long as its transaction runs. */

import { AyesError } from "../../api/errors.js";
import { type Gate, refused } from "../../participants/sql-branch/statement-gate.js";

type LendingOptions = {
  gate: Gate;
  /** Methods that give a connection back, or close it. They do nothing: it is given back when the transaction has ended. */
  ignored: readonly PropertyKey[];
  /** Properties and methods by which the same connection is reached in another form. */
  forms?: readonly PropertyKey[];
  /** Methods that give a statement which runs later, at once or by a callback. */
  statements?: readonly PropertyKey[];
  /** Makes a call of the function, on the driver's own object. */
  call?: Call;
  /** Answers a call that is refused, where neither a callback nor a promise does. */
  refuse?: Refuse;
};

export type Refuse = (
  error: unknown,
  call: { form: object; method: PropertyKey; given: readonly unknown[] },
) => unknown;

export type Call = (form: object, method: PropertyKey, given: readonly unknown[]) => unknown;

export const callAsIs: Call = (form, method, given) => Reflect.apply(Reflect.get(form, method, form), form, given);
/** Methods of drivers that send nothing: a function may use them at any time. */
const SENDS_NOTHING =
  /^(?:on|once|off|emit|\w+Listeners?|listenerCount|eventNames|escape\w*|format|[gs]etTypeParser|isValid|serverVersion|to\w+|valueOf)$/;

const IS_LENT = Symbol("is lent");

export function isLent(connection: object): boolean {
  return Reflect.get(connection, IS_LENT) === true;
}

export function lend<Connection extends object>(connection: Connection, options: LendingOptions): Connection {
  return new Lender(options).lend(connection, options.ignored);
}

class Lender {
  readonly #options: Required<LendingOptions>;

  constructor(options: LendingOptions) {
    this.#options = { forms: [], statements: [], call: callAsIs, refuse: refused, ...options };
  }

  lend<Form extends object>(form: Form, ignored: readonly PropertyKey[]): Form {
    const { forms } = this.#options;
    const lent: Form = new Proxy(form, {
      // Methods run on the driver's own object, since private fields are not found on a proxy.
      get: (_, key) => {
        if (key === IS_LENT) return true;
        const value: unknown = Reflect.get(form, key, form);
        if (ignored.includes(key)) return ignore;
        if (typeof value === "function" && key !== "constructor") {
          return (...given: unknown[]) => {
            const answer = this.#call(form, key, given);
            // Methods such as `on` return their object.
            return answer === form ? lent : answer;
          };
        }
        return forms.includes(key) ? this.#lent(value, ignored) : value;
      },
    });
    return lent;
  }

  #call(form: object, key: PropertyKey, given: readonly unknown[]): unknown {
    const { gate, forms, statements, call, refuse } = this.#options;
    try {
      if (!SENDS_NOTHING.test(String(key))) gate.requireOpen();
      if (statements.includes(key)) return this.#prepare(form, key, given);
      const answer = call(form, key, given);
      return forms.includes(key) ? this.#lent(answer) : answer;
    } catch (error) {
      if (!(error instanceof AyesError)) throw error;
      const take = given.findLast((one) => typeof one === "function");
      return take ? queueMicrotask(() => take(error)) : refuse(error, { form, method: key, given });
    }
  }

  /** Lends a statement that is prepared, too: it runs later. It comes by a promise or by a callback. */
  #prepare(form: object, key: PropertyKey, given: readonly unknown[]): unknown {
    const lendingTo = (one: unknown) =>
      typeof one === "function" ? (error: unknown, made: unknown) => one(error, this.#lent(made, [])) : one;
    const made = this.#options.call(form, key, given.map(lendingTo));
    return made instanceof Promise ? made.then((statement) => this.#lent(statement, [])) : made;
  }

  #lent(value: unknown, ignored = this.#options.ignored): unknown {
    return typeof value === "object" && value !== null ? this.lend(value, ignored) : value;
  }
}

async function ignore(...given: readonly unknown[]): Promise<void> {
  const take = given.at(-1);
  if (typeof take === "function") take();
}
