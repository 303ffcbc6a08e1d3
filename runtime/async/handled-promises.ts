/** Decides who hears of a rejection that has no listener: Node, or only the transaction or job to which the call belongs. */

import { completeMessage } from "../api/errors.js";

export type Method = (this: unknown, ...asked: unknown[]) => unknown;
export type Methods = { [name: string | symbol]: Method };

const ignore = (): void => {};

/** Marks a promise as handled. Its listeners hear of a rejection as before. */
export function handled<T>(promise: Promise<T>): Promise<T> {
  Promise.prototype.then.call(promise, undefined, ignore);
  return promise;
}

/** Like `handled`, for a call of the application whose failure its transaction or job reports. The error's message is completed. */
export function accountedFor<T>(promise: Promise<T>): Promise<T> {
  Promise.prototype.then.call(promise, undefined, completeMessage);
  return promise;
}

/** Returns a new promise for the application, so that Node reports a rejection which it ignores. The error's message is completed. */
export function handedOut<T>(promise: Promise<T>): Promise<T> {
  return promise.catch(rethrowCompleted);
}

function rethrowCompleted(error: unknown): never {
  completeMessage(error);
  throw error;
}

/**
 * Returns a view of an object, whose methods pass their promises through `handle`. `wrappers` are called in place of the
 * methods that they wrap, and `take` can replace the arguments. The object itself is not changed, so calls among its own methods cost
 * nothing more.
 */
export function facadeOf<Owner extends object>(
  owner: Owner,
  wrappers: Methods = {},
  handle = accountedFor,
  take = (_method: string | symbol, asked: unknown[]): unknown[] => asked,
): Owner {
  const facade = Object.create(owner) as Owner;
  for (const [name, method] of methodsOf(owner)) {
    const call = wrappers[name] ?? method;
    define(facade, name, (...asked) => handledAnswer(Reflect.apply(call, owner, take(name, asked)), handle));
  }
  return facade;
}

function handledAnswer(answer: unknown, handle: typeof handled): unknown {
  if (answer instanceof Promise) return handle(answer);
  return isIterator(answer) ? facadeOf(answer, {}, handle) : answer;
}

function isIterator(answer: unknown): answer is object {
  const { next, [Symbol.asyncIterator]: iterate } = Object(answer) as Partial<AsyncIterableIterator<unknown>>;
  return typeof next === "function" && typeof iterate === "function";
}

function define(owner: object, name: string | symbol, value: Method): void {
  Object.defineProperty(owner, name, { value, writable: true, configurable: true });
}

/** All methods, also inherited ones. */
function methodsOf(owner: object): Map<string | symbol, Method> {
  const methods = new Map<string | symbol, Method>();
  for (let level = owner; level !== Object.prototype; level = Object.getPrototypeOf(level) as object) {
    for (const name of Reflect.ownKeys(level)) {
      const value: unknown = Reflect.getOwnPropertyDescriptor(level, name)?.value;
      if (typeof value === "function" && name !== "constructor" && !methods.has(name))
        methods.set(name, value as Method);
    }
  }
  return methods;
}
