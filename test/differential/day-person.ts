/** A user of a cluster, with a model of the keys and files that only this user writes. */

import { equal, ok } from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import type { Random } from "../../cli/prove/simulation/random.js";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import type { Result, Value } from "../../runtime/api/operations.js";

export class Person {
  readonly name: string;
  readonly db: ReturningCluster;
  /** Opens another connection to the same cluster. */
  readonly connect: () => Promise<ReturningCluster>;
  readonly random: Random;
  /** A key may be missing from the time `expiresAt` on, by `performance.now()`. */
  readonly model = new Map<string, { value: Value; expiresAt?: number }>();
  readonly paths = new Set<string>();
  /** How often this person has incremented the shared key. */
  counted = 0;
  #things = 0;

  constructor(name: string, db: ReturningCluster, connect: Person["connect"], random: Random) {
    this.name = name;
    this.db = db;
    this.connect = connect;
    this.random = random;
  }

  /** Returns one of six keys, so that the same keys are written again. */
  key(kind: string): string {
    return `${this.name}/${kind}${this.random.whole(1, 6)}`;
  }

  /** Returns a new value each time. */
  thing(): Value {
    this.#things += 1;
    const number = this.#things;
    return this.random.pick<Value>([number, `${this.name}-${number}`, { number, by: this.name }, [number]]);
  }

  /** Throws unless the write has committed. Nobody competes for these keys, and nothing is broken. */
  committed(result: Pick<Result, "outcome">, what: string): void {
    equal(result.outcome, "committed", `${what} ended as ${JSON.stringify(result)}`);
  }

  /** Throws unless the model allows this answer to a read. A key that was found expired must stay missing. */
  found(key: string, value: Value | undefined): void {
    const { value: expected, expiresAt = Number.POSITIVE_INFINITY } = this.model.get(key) ?? {};
    if (value === undefined && performance.now() >= expiresAt) this.model.delete(key);
    else ok(isDeepStrictEqual(value, expected), `${key} is ${JSON.stringify(value)}, not ${JSON.stringify(expected)}`);
  }
}
