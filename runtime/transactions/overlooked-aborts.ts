/**
 * Warns of failed commits that the program overlooks: it reads neither outcome nor reason of the result, or does not
 * listen to the promise. There is one process warning, for the first, once that is collected or the cluster closed.
 */

import type { Why } from "../api/errors.js";
import { NoticingPromise } from "../async/noticing-promise.js";
import { warn } from "../diagnostics/warnings.js";

type Missed = { says: string };
type Uncommitted = { outcome: "aborted" | "unknown"; why: Why };

export class Overlooked {
  /** Failed commits that the program may still look at. */
  readonly #missed = new Set<Missed>();
  readonly #collected = new FinalizationRegistry<Missed>((missed) => this.#tell(missed));
  #hasTold = false;

  /** The same result, which notices when the program reads how it ended. */
  result<Ended extends Uncommitted>(result: Ended, says: () => string): Ended {
    if (this.#hasTold) return result;
    const missed = this.#miss(result, says());
    return noticing(result, () => this.#see(missed));
  }

  /** What `read` makes of an ending. If the promise rejects, it notices whether the program listens. */
  promise<Ending, Answer>(
    ending: Promise<Ending>,
    read: (ending: Ending) => Answer,
    says: (error: unknown) => string,
  ): Promise<Answer> {
    const noticed = new NoticingPromise<Answer>((resolve, reject) => {
      const fail = (error: unknown) => {
        reject(error);
        if (this.#hasTold || noticed.isHeard) return;
        const missed = this.#miss(noticed, says(error));
        noticed.onHeard = () => this.#see(missed);
      };
      const hear = (ended: Ending) => {
        try {
          resolve(read(ended));
        } catch (error) {
          fail(error);
        }
      };
      ending.then(hear, fail);
    });
    return noticed;
  }

  /** Warns after the cluster is closed. A program that has waited for that gets a turn to look at its results. */
  close(): void {
    setImmediate(() => {
      const [first] = this.#missed;
      if (first) this.#tell(first);
    });
  }

  #miss(holder: object, says: string): Missed {
    const missed = { says };
    this.#missed.add(missed);
    this.#collected.register(holder, missed, missed);
    return missed;
  }

  #see(missed: Missed): void {
    this.#missed.delete(missed);
    this.#collected.unregister(missed);
  }

  #tell({ says }: Missed): void {
    this.#missed.clear();
    if (this.#hasTold) return;
    this.#hasTold = true;
    warn("AYES_OVERLOOKED", says);
  }
}

/**
 * Two properties that call `see` when they are read first, and are plain ones from then on. What prints or compares an object
 * asks for its tag before: it gets to see plain ones, too.
 */
function noticing<Ended extends Uncommitted>(result: Ended, see: () => void): Ended {
  const { outcome, why } = result;
  const shown = { enumerable: true, configurable: true };
  const reveal = () => {
    see();
    // A frozen result stays as it is, and says the same.
    Reflect.defineProperty(result, "outcome", { value: outcome, writable: true, ...shown });
    Reflect.defineProperty(result, "why", { value: why, writable: true, ...shown });
    Reflect.deleteProperty(result, Symbol.toStringTag);
  };
  const revealing = <Value>(value: Value) => {
    reveal();
    return value;
  };
  return Object.defineProperties(result, {
    outcome: { get: () => revealing(outcome), ...shown },
    why: { get: () => revealing(why), ...shown },
    [Symbol.toStringTag]: { get: () => revealing(undefined), configurable: true },
  });
}
