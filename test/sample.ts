/** Of cases that are much alike, every run of the tests takes a sample; `npm test -- --every-case` takes all of them. */

/** In the environment of a test file: any value takes all. */
export const TAKE_ALL = "AYES_TEST_ALL";

export const takesAll: boolean = process.env[TAKE_ALL] !== undefined;

/** Every second one, or every `stride`th. Whoever tries the same cases in another way begins with another one. */
export function sample<T>(cases: readonly T[], { stride = 2, first = 0 } = {}): T[] {
  return takesAll ? [...cases] : cases.filter((_, place) => place % stride === first);
}

/** A number of rounds: few for a sample. */
export function rounds(few: number, all: number): number {
  return takesAll ? all : few;
}
