/** Finds what would make the key tables give wrong answers. */

import { AyesError } from "../../../../api/errors.js";
import { unsupported } from "../../../../participants/built-in-adapters.js";
import { CHANGES_TABLE, KEYS_TABLE } from "../../key-tables.js";
import type { Database } from "../connection.js";
import { literalOf } from "../dialect.js";

/** Databases that speak the protocol of PostgreSQL, recognized by `version()`. */
const LOOKALIKES = [
  {
    name: "CockroachDB",
    version: /CockroachDB/i,
    reason: "its serial numbers do not follow the order of commits, and it lacks the locks that Ayes relies on",
  },
  {
    name: "YugabyteDB",
    version: /-YB-|Yugabyte/i,
    reason: "each connection caches its own sequence values, and it lacks the locks that Ayes relies on",
  },
];

export function requireSupported(version: string): void {
  const found = LOOKALIKES.find((lookalike) => lookalike.version.test(version));
  if (found) throw unsupported(found.name, found.reason);
}

/**
 * Why row-level security makes the tables unusable, if it does: a hidden row reads as absent, and its delete succeeds without
 * effect. A policy that allows everything is harmless.
 */
export async function rowSecurityIn(database: Database<unknown>, place: string): Promise<AyesError | undefined> {
  const { rows } = await database.run(hiddenByRowSecurity(place));
  if (rows.length === 0) return undefined;
  const names = rows.map(({ name }) => String(name));
  const repair = names.map((name) => `alter table ${name} disable row level security`).join("; ");
  const detail = `row-level security can hide rows of ${names.join(" and ")} from this role, so keys could be read or written incorrectly. Nothing was written`;
  return new AyesError("invalid", detail, { next: `give the role a policy that allows everything, or run: ${repair}` });
}

/** Selects the names of the key tables whose rows a policy can hide from this role. */
export function hiddenByRowSecurity(place: string): string {
  const tables = [KEYS_TABLE, CHANGES_TABLE].map((table) => `to_regclass(${literalOf(place + table)})`);
  const applies = `p.polrelid = c.oid and p.polcmd::text in ('*', command)
    and exists (select from unnest(p.polroles) r where case when r = 0 then true else pg_has_role(r, 'usage') end)`;
  const allowsAll = `coalesce(pg_get_expr(p.polqual, c.oid), 'true') = 'true' and coalesce(pg_get_expr(p.polwithcheck, c.oid), 'true') = 'true'`;
  return `select distinct c.oid::regclass::text as name from pg_class c, unnest('{r,a,w,d}'::text[]) command
    where c.oid in (${tables.join(", ")}) and row_security_active(c.oid)
      and (not exists (select from pg_policy p where ${applies} and p.polpermissive and ${allowsAll})
        or exists (select from pg_policy p where ${applies} and not p.polpermissive and not (${allowsAll})))`;
}
