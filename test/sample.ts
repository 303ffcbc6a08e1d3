/** Of many similar cases, a run of the tests takes the sample that its seed selects. `npm test -- --every-case` takes all cases. */

/** In the environment of a test file: any value takes all. */
export const TAKE_ALL = "AYES_TEST_ALL";

export const takesAll: boolean = process.env[TAKE_ALL] !== undefined;

/** Any number would do. It is fixed, so that a commit runs the same cases on every machine. */
const DEFAULT_SEED = "3";

const givenSeed = process.env.AYES_TEST_SEED || DEFAULT_SEED;
// Tests multiply the seed by their number of rounds, and the random generators use 32 bits of the product.
if (!/^\d{1,6}$/.test(givenSeed))
  throw new Error(`AYES_TEST_SEED is "${givenSeed}", but it must be an integer from 0 to 999999.`);

/** Selects the samples and the random input of this run. */
export const seed: number = Number(givenSeed);

type Sampling = {
  /** One case of this many is taken. Default: 2. */
  stride?: number;
  /** The first case that seed 0 takes. Tests that share their cases use different values. Default: 0. */
  first?: number;
  /** The stride of the sample whose loop encloses this one. Two samples that advanced together would miss some pairs of cases. */
  outerStride?: number;
};

/** Returns every `stride`th case. Any `stride * outerStride` consecutive seeds reach all cases. */
export function sample<T>(cases: readonly T[], { stride = 2, first = 0, outerStride = 1 }: Sampling = {}): T[] {
  const taken = (first + Math.floor(seed / outerStride)) % stride;
  return takesAll ? [...cases] : cases.filter((_, place) => place % stride === taken);
}

/** Returns `count` seeds for random input, from `first` on for seed 0. Each further seed of the run continues the series. */
export function seeds(count: number, first = 1): number[] {
  return Array.from({ length: count }, (_, place) => first + seed * count + place);
}

/** A number of rounds: few for a sample. */
export function rounds(few: number, all: number): number {
  return takesAll ? all : few;
}

/** `.ci/run` without `--all` sets this variable, because it has only an hour. */
const isGate = process.env.AYES_TEST_GATE !== undefined && !takesAll;

/** Returns a sample with at least one of the cases in the gate, and all cases in any other run. */
export function gateSample<T>(cases: readonly T[], { stride = 2, ...rest }: Sampling = {}): T[] {
  return isGate ? sample(cases, { ...rest, stride: Math.min(stride, cases.length) }) : [...cases];
}

/** Returns the first number of rounds in the gate, and the second in any other run. */
export function gateRounds(few: number, usual: number): number {
  return isGate ? few : usual;
}
