/** Leaves out the properties of an object that are undefined. */

/** `T` with the properties that may be undefined as optional ones, as `exactOptionalPropertyTypes` wants them. */
export type Compact<T> = { [Name in keyof T as undefined extends T[Name] ? never : Name]: T[Name] } & {
  [Name in keyof T as undefined extends T[Name] ? Name : never]?: Exclude<T[Name], undefined>;
};

/** `{ ...compact({ since, limit }) }` has neither `since` nor `limit` where they are undefined. Keeps null, false and 0. */
export function compact<T extends object>(properties: T): Compact<T> {
  // A loop, since each commit passes here several times: lists of entries take five times as long.
  const defined: Partial<T> = {};
  for (const name of Object.keys(properties) as (keyof T)[]) {
    if (properties[name] !== undefined) defined[name] = properties[name];
  }
  return defined as unknown as Compact<T>;
}
