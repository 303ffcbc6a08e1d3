/**
 * Keeps promises without listeners from ending the program. Node ends it for an unhandled rejection, but a program may
 * await a result late or never, so every promise that the package hands out goes through here.
 */

import { completeMessage } from "../api/errors.js";

export type Method = (this: unknown, ...asked: unknown[]) => unknown;
export type Methods = { [name: string | symbol]: Method };

const ignore = (): void => {};

/** Marks a promise as handled. Its listeners hear of a rejection as before. */
export function handled<T>(promise: Promise<T>): Promise<T> {
  Promise.prototype.then.call(promise, undefined, ignore);
  return promise;
}

/** Like `handled`, for a promise that goes to the application: the message of its error is completed before any listener runs. */
export function handedOut<T>(promise: Promise<T>): Promise<T> {
  Promise.prototype.then.call(promise, undefined, completeMessage);
  return promise;
}

/**
 * Returns a view of an object for the application, whose methods return handled promises. `wrappers` are called in place of the
 * methods that they wrap, and `take` can replace the arguments. The object itself is not changed, so calls among its own methods cost
 * nothing more.
 */
export function facadeOf<Owner extends object>(
  owner: Owner,
  wrappers: Methods = {},
  handle = handedOut,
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
  return isIterator(answer) ? facadeOf(answer) : answer;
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
