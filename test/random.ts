/** The random choices of a test file. The test runner sets the seed. A long run without `AYES_TEST_SEED` makes new choices each time. */

import { Random } from "../cli/prove/simulation/random.js";
import { seed } from "./sample.js";

const generator = new Random(seed);

/** Returns a number from 0 up to, but not including, 1. */
export function nextRandom(): number {
  return process.env.AYES_TEST_SEED ? generator.next() : Math.random();
}
