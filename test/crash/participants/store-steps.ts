/** Strikes a program at a named step of its commits: before or after a store promises, decides or ends. */

const WATCHED = ["prepare", "commit", "end"] as const;

export type Step = {
  when: "before" | "after";
  call: (typeof WATCHED)[number];
  /** The name of the store; any without. */
  store?: string;
  /** How many times the step is passed until then. */
  hit: number;
  /** So much later. */
  delayMs: number;
};

type Call = (...given: never[]) => unknown;

export class StoreSteps {
  readonly #strike: (() => void) | undefined;
  readonly #step: Step;
  #left = Number.POSITIVE_INFINITY;

  constructor(step: Step, strike?: () => void) {
    this.#step = step;
    this.#strike = strike;
  }

  /** From now on steps count. */
  arm(): void {
    if (this.#strike) this.#left = this.#step.hit;
  }

  /** The same store, whose steps are seen. */
  watch<Store extends object>(name: string, store: Store): Store {
    return replaced(store, ["begin"], (_, begin) => async (...given) => {
      return replaced((await begin(...given)) as object, WATCHED, (call, work) => async (...asked) => {
        this.#pass("before", call, name);
        const answer = await work(...asked);
        this.#pass("after", call, name);
        return answer;
      });
    });
  }

  #pass(when: Step["when"], call: string, store: string): void {
    const { store: wanted = store, delayMs, ...step } = this.#step;
    if (step.when !== when || step.call !== call || wanted !== store) return;
    this.#left -= 1;
    if (this.#left !== 0 || !this.#strike) return;
    if (delayMs > 0) setTimeout(this.#strike, delayMs);
    else this.#strike();
  }
}

/** The same object, with other methods of these names. */
function replaced<Target extends object>(
  target: Target,
  names: readonly string[],
  replace: (name: string, method: Call) => Call,
): Target {
  return new Proxy(target, {
    get: (_, key) => {
      const value: unknown = Reflect.get(target, key, target);
      if (typeof value !== "function") return value;
      const method = value.bind(target) as Call;
      return names.includes(String(key)) ? replace(String(key), method) : method;
    },
  });
}
