/** Declares a function in PL/pgSQL. PostgreSQL keeps the plans of a function, also behind a pooler and with every library. */

import { Hash } from "../../../../actors/data/hash.js";

/** `name` is qualified. `signature` adds the types of the parameters, as DROP, GRANT and `to_regprocedure` take them. */
export type StoredFunction = { name: string; signature: string; create: string };

/** A parameter is its name, its type and optionally its default. */
export type Definition = { parameters: readonly string[]; returns: string; settings?: readonly string[]; body: string };

export function storedFunction(name: string, { parameters, returns, settings = [], body }: Definition): StoredFunction {
  const head = [
    `create or replace function ${name}(${parameters.join(", ")}) returns ${returns} language plpgsql`,
    ...settings,
  ];
  const types = parameters.map((parameter) => parameter.split(" ")[1]);
  return { name, signature: `${name}(${types.join(", ")})`, create: `${head.join(" set ")} as $ayes$${body}$ayes$` };
}

/** The name ends with a hash of the definition, because processes of several releases use one database. */
export function internalFunction(prefix: string, definition: Definition): StoredFunction {
  return storedFunction(prefix + new Hash().text(JSON.stringify(definition)).digest().toString(36), definition);
}
