/** Uses the objects of database libraries by their shape, because Ayes imports none of these libraries. */

/** Prisma 5 and 6 have this property, and later versions have `PRISMA_SCOPE`. */
export const PRISMA_ID: symbol = Symbol.for("prisma.client.transaction.id");
export const PRISMA_SCOPE: symbol = Symbol.for("prisma.client.transaction.scope_context");

export function call(on: object, name: string, ...given: unknown[]): unknown {
  return Reflect.apply(Reflect.get(on, name), on, given);
}

export function hasAll(db: object, names: readonly string[]): boolean {
  return names.every((name) => typeof Reflect.get(db, name) === "function");
}

/** Follows a path of properties. Returns undefined where the path ends early. */
export function propertyAt(from: unknown, ...path: string[]): unknown {
  return path.reduce((value, name) => Reflect.get(Object(value), name), from);
}

/** Like `propertyAt`, but returns an empty object in place of undefined. */
export function objectAt(from: unknown, ...path: string[]): object {
  return Object(propertyAt(from, ...path));
}

/**
 * Returns a function that derives an object in which `method` sees another value of `member`. A proxy that binds its methods would hide
 * that value, so the method comes from the object's class. The result is undefined if the object hides its class too.
 */
export function overriding(object: object, method: string, member: string): ((value: unknown) => object) | undefined {
  const unbound = propertyAt(Reflect.getPrototypeOf(object), method);
  if (typeof unbound !== "function") return undefined;
  return (value) => Object.create(object, { [member]: { value }, [method]: { value: unbound } });
}

/** A statement in the form that Kysely and its connections execute. */
export function kyselyQuery(text: string, parameters: readonly string[] = []): object {
  const query = { kind: "RawNode", sqlFragments: [text], parameters: [] };
  return { sql: text, parameters, query, queryId: { queryId: "ayes" } };
}

/** Runs a statement without Kysely's plugins, which would change our results, for example by parsing texts that look like JSON. */
export function runKysely(db: object, text: string, parameters?: readonly string[]): unknown {
  return call(call(db, "withoutPlugins") as object, "executeQuery", kyselyQuery(text, parameters));
}

/** Runs a statement of Ayes on a client of Prisma or in its transaction, without the query extensions. */
export function runPrisma(at: object, text: string, parameters: readonly string[] = []): unknown {
  const none = propertyAt(at, "_originalClient", "_extensions");
  const plain: object = none ? Object.create(at, { _extensions: { value: none } }) : at;
  return call(plain, "$queryRawUnsafe", text, ...parameters);
}

/** The method as the most basic class defines it, before any subclass or wrapper has replaced it. */
export function originalMethodOf(object: object, name: string): unknown {
  let original: unknown;
  for (let owner = Reflect.getPrototypeOf(object); owner; owner = Reflect.getPrototypeOf(owner))
    original = Reflect.get(owner, name) ?? original;
  return original;
}

/** Lists the open transaction and its open nested transactions. The list is empty in a version without nested transactions. */
export function prismaScopesOf(tx: object): readonly unknown[] {
  return (propertyAt(Reflect.get(tx, PRISMA_SCOPE), "scopeState", "stack") ?? []) as readonly unknown[];
}

/** Builds a raw query of Prisma 8. The plan declares no columns, so `query` returns the rows as the driver has read them. */
export function prisma8Plan(at: object, pieces: readonly string[], values: readonly string[] = []): unknown {
  const raw = call(objectAt(at, "raw"), "sql", Object.assign([...pieces], { raw: pieces }), ...values) as object;
  return call(call(raw, "affectedCount") as object, "build");
}
