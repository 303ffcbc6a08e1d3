/** A promise that knows whether it has a listener. `await` calls the method `then` of anything that is not a plain promise. */

import { handled } from "./handled-promises.js";

/** Returns a handled copy of the promise. If it rejects, the copy is added to `failed`, whose owner can check for a listener later. */
export function noticing<T>(promise: Promise<T>, failed: NoticingPromise<unknown>[]): Promise<T> {
  const copy = new NoticingPromise<T>((resolve, reject) => {
    promise.then(resolve, (error: unknown) => {
      failed.push(copy);
      reject(error);
    });
  });
  return handled(copy);
}

export class NoticingPromise<Answer> extends Promise<Answer> {
  isHeard = false;
  onHeard: () => void = () => undefined;

  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  // biome-ignore lint/suspicious/noThenProperty: it is a promise
  override then<Done = Answer, Failed = never>(
    ...listeners: Parameters<Promise<Answer>["then"]>
  ): Promise<Done | Failed> {
    this.isHeard = true;
    this.onHeard();
    return super.then(...listeners) as Promise<Done | Failed>;
  }
}
