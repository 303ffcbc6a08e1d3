/** Declares a function in PL/pgSQL. PostgreSQL keeps its plans, also behind a pooler and with every library. */

import { Hash } from "../../../../../actors/data/hash.js";

/** `name` is qualified. `signature` adds the types of the parameters, as `to_regprocedure` takes them. */
export type StoredFunction = { name: string; signature: string; body: string; create: string };

/** A parameter is its name, its type and optionally its default. */
export type Definition = {
  parameters: readonly string[];
  returns: string;
  settings?: readonly string[];
  body: string;
};

export function storedFunction(name: string, { parameters, returns, settings = [], body }: Definition): StoredFunction {
  const head = [`function ${name}(${parameters.join(", ")}) returns ${returns} language plpgsql`, ...settings];
  const types = parameters.map((parameter) => parameter.split(" ")[1]);
  return {
    name,
    signature: `${name}(${types.join(", ")})`,
    body,
    create: `create or replace ${head.join(" set ")} as ${dollarQuoted(body)}`,
  };
}

/** The name ends with a hash of the definition, because processes of several releases use one database. */
export function internalFunction(prefix: string, definition: Definition): StoredFunction {
  return storedFunction(prefix + new Hash().text(JSON.stringify(definition)).digest().toString(36), definition);
}

/** The tag grows until the text lacks it, because the name of a role or a schema can contain anything. */
export function dollarQuoted(text: string, tag = "ayes"): string {
  return text.includes(`$${tag}`) ? dollarQuoted(text, `${tag}_`) : `$${tag}$${text}$${tag}$`;
}
