/** The types of payloads: the data and results of jobs, the values of steps and events, and the results of idempotent transactions. */

import type { Bytes, Json, Storable, Value } from "./operations.js";

type Callable = (...given: never[]) => unknown;
type Unstorable = symbol | Callable | ReadonlyMap<unknown, unknown> | ReadonlySet<unknown> | Promise<unknown> | RegExp;
/** A `Response`, a `Request` or a `Blob`. */
type Streamed = { arrayBuffer(): unknown };

/**
 * What a payload of type `T`, such as the data of a job or the value of a step, is after it was stored.
 *
 * Dates, bigints and bytes stay what they are. An object with `toJSON` becomes that JSON, and another instance of a class becomes its
 * fields. A part that cannot be stored becomes `never`. Inside a generic function, `Stored<T>` and `T` are interchangeable.
 */
export type Stored<T> = Refined<T, Converted<T>>;

/**
 * This is `Exact` for a known type, and `Generic` while it depends on a type parameter. A plain conditional type would not be assignable
 * to `Generic`, so generic wrappers would not compile, and a `Cluster` would be no `Store`. `test/package/types/generic.ts` has such wrappers.
 *
 * For a type parameter, the compiler only knows that the index is a string, so the lookup gives `Generic`. The second part adds nothing to
 * a known type. It allows inference, and covers a `Generic` that is itself a lookup, such as `Payloads[Name]`.
 */
type Refined<Generic, Exact> = NotInferred<Forms<Generic, Exact>[IfSame<Generic, Exact, string, "exact">]> &
  // biome-ignore lint/suspicious/noExplicitAny: the compiler ignores a branch of this type while the condition is undecided
  When<IfSame<Generic, Exact, true, any>, Generic>;
type Forms<Generic, Exact> = { [index: string]: Generic } & { exact: Exact };
type IfSame<Left, Right, Then, Else> = [Left, Right] extends [Right, Left] ? Then : Else;
/** `NoInfer` would require TypeScript 5.4. */
type NotInferred<T> = [T][[T] extends [unknown] ? 0 : 0];
type When<Condition, T> = Condition extends true ? T : unknown;

type Converted<T> = unknown extends T
  ? T
  : // biome-ignore lint/suspicious/noConfusingVoidType: it is the value of a function that returns nothing
    T extends Json | Date | bigint | undefined | void
    ? T
    : T extends Uint8Array
      ? T extends { toJSON(): unknown }
        ? Bytes
        : T
      : T extends { toJSON(): infer Serialized }
        ? Converted<Serialized>
        : T extends Unstorable | Streamed
          ? never
          : ConvertedParts<T>;

/** An array is not mapped like a tuple, because the compiler could then not evaluate a recursive type. */
type ConvertedParts<T> = T extends readonly (infer Element)[]
  ? Element[] extends T
    ? Converted<Element>[]
    : { [Index in keyof T]: Converted<T[Index]> }
  : { [Name in keyof T as T[Name] extends Callable ? never : Name]: Converted<T[Name]> };

/**
 * Checks at compile time that a job or an event can carry values of type `T`. A part that cannot be stored becomes `never`.
 * A generic function can also pass a `Storable<T>`.
 */
export type Sendable<T> = Refined<Storable<T>, Convertible<T>>;

type Convertible<T> = T extends Value | Date | bigint | { toJSON(): unknown }
  ? T
  : T extends Unstorable | Streamed | undefined
    ? never
    : {
        [Name in keyof T]: T[Name] extends Callable
          ? T[Name]
          : Convertible<T[Name]> | (undefined extends T[Name] ? undefined : never);
      };

/** What a queue of `T` accepts: such a value, or its stored form, which is what a step returns. An untyped queue checks at run time. */
export type QueueInput<T> = Sendable<T> | Stored<T> | (Value extends T ? object | bigint : never);

/** The value of a transaction whose function returns `T`. With an `id` among the `Given` options, every call gets the stored value. */
export type TransactionValue<T, Given> = [Given] extends [{ id: string }] ? Stored<T> : T;

/** Accepts `Options`, and lets the compiler infer `Given`. A parameter of the type `Given` would also accept misspelled options. */
export type Inferring<Options, Given> = Options | ([Given] extends [never] ? Given & Options : never);
