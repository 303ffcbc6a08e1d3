/** A promise together with the functions that settle it. Without a type argument, it resolves with nothing. */

export type Deferred<T = void> = PromiseWithResolvers<T>;

export function deferred<T = void>(): Deferred<T> {
  return Promise.withResolvers<T>();
}
