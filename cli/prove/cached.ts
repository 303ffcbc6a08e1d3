/** Values that are computed when they are first needed. */

/** Caches a function of a small number. */
export function once<T>(work: (number: number) => T): (number: number) => T {
  const known: T[] = [];
  return (number) => {
    known[number] ??= work(number);
    return known[number];
  };
}
