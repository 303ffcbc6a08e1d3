/** A promise that knows whether it has a listener. `await` calls the method `then` of anything that is not a plain promise. */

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
