/** Calls a method of an object of a library. */
export function call(on: object, name: string, ...given: unknown[]): unknown {
  return Reflect.apply(Reflect.get(on, name), on, given);
}
