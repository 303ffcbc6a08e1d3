/** The options of `postgres` and `pglite`. */

import { AyesError } from "../../../api/errors.js";
import type { Rules } from "../../../api/option-rules.js";
import { STORE_RULES } from "../../../api/participants.js";
import { describe } from "../../../support/json-shape.js";

export const POSTGRES_RULES: Rules = { ...STORE_RULES, schema: "checked" };

/** The name is part of statements that pass through every library, and some libraries take `?` or `$` for a placeholder. */
const NAME = /^(?!pg_|information_schema$)\w[\w-]{0,62}$/;

export function checkSchema(schema: unknown): string | undefined {
  if (schema === undefined || (typeof schema === "string" && NAME.test(schema))) return schema;
  throw new AyesError("invalid", `${describe(schema)} is not a valid name for the schema of Ayes`, {
    next: 'use up to 63 ASCII letters, digits, _ and -, without quotes, for example "ayes". The name must not start with pg_ or -',
  });
}
