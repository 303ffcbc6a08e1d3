/** Somebody who uses a cluster as people do, and knows at each moment what it must answer. */

import type { Random } from "../../cli/prove/simulation/random.js";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import type { Result, Value } from "../../runtime/api/operations.js";
import { Model } from "./model.js";

/** A cluster as one person reaches it, and how to reach it once more, where it listens. */
export type Door = { db: ReturningCluster; again: (() => Promise<ReturningCluster>) | undefined };

export class Person {
  readonly name: string;
  readonly db: ReturningCluster;
  readonly again: Door["again"];
  readonly random: Random;
  readonly model = new Model();
  /** The same for what is in files. */
  readonly files = new Model();
  /** What went otherwise than it must. */
  readonly flaws: string[] = [];
  /** How often it has counted in the key that all share. */
  counted = 0;
  #things = 0;

  constructor(name: string, { db, again }: Door, random: Random) {
    this.name = name;
    this.db = db;
    this.again = again;
    this.random = random;
  }

  /** One of a few keys of its own, so that the same ones are written again. */
  key(kind: string, of = 6): string {
    return `${this.name}/${kind}${this.random.whole(1, of)}`;
  }

  /** Something new each time. */
  thing(): Value {
    this.#things += 1;
    const number = this.#things;
    return this.random.pick<Value>([number, `${this.name}-${number}`, { number, by: this.name }, [number]]);
  }

  expect(holds: boolean, says: string): void {
    if (!holds) this.flaws.push(`${this.name}: ${says}`);
  }

  /** Nobody competes for these keys and nothing is broken, so whatever it asks for takes effect. */
  committed(result: Pick<Result, "outcome">, what: string): void {
    this.expect(result.outcome === "committed", `${what} ended as ${JSON.stringify(result)}`);
  }

  /** The answer to a read of its keys. */
  found(key: string, value: Value | undefined, how: string): void {
    const flaw = this.model.flawIn(key, value);
    this.expect(flaw === undefined, `${how}: ${flaw}`);
  }
}
