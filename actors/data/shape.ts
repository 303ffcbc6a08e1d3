/** Checks whether plain data has the shape of a type, by small checks that are put together. */

export type Shape = (value: unknown) => boolean;
/** A check for each field of a type, so that none is forgotten. */
export type Fields<T> = { readonly [K in keyof T]-?: Shape };

export const isText: Shape = (value) => typeof value === "string";
export const isFlag: Shape = (value) => typeof value === "boolean";
export const isNumber: Shape = (value) => Number.isFinite(value);
/** Integers from 0 on: attempts, rounds, positions. */
export const isCount: Shape = (value) => Number.isSafeInteger(value) && Number(value) >= 0;

export function isOne(...of: readonly unknown[]): Shape {
  return (value) => of.includes(value);
}

export function optional(shape: Shape): Shape {
  return (value) => value === undefined || shape(value);
}

export function listOf(shape: Shape): Shape {
  return (value) => {
    if (!Array.isArray(value)) return false;
    // `every` would skip holes.
    for (const entry of value) if (!shape(entry)) return false;
    return true;
  };
}

/** Allows other fields: a later version may send more. */
export function record<T>(fields: Fields<T>): Shape {
  const shapes = Object.entries<Shape>(fields);
  return (value) => {
    if (typeof value !== "object" || value === null) return false;
    for (const [name, shape] of shapes) if (!shape((value as Record<string, unknown>)[name])) return false;
    return true;
  };
}

/** One of several types, which a field tells apart. */
export function variants(tag: string, of: Readonly<Record<string, Shape>>): Shape {
  const shapes = new Map<unknown, Shape>(Object.entries(of));
  return (value) => {
    if (typeof value !== "object" || value === null) return false;
    return shapes.get((value as Record<string, unknown>)[tag])?.(value) ?? false;
  };
}

/** The number of fields, also of those that are undefined. */
export function countOf(object: object): number {
  let count = 0;
  for (const _name in object) count += 1;
  return count;
}
