/** What applications do with a PostgreSQL session. postgres.ts creates the tables and the roles that the steps use. */

import { PREPARED_PATHS, READ_KEY, type Setting } from "./subject.js";

const INSERT = "insert into notes (id) values (1)";

function record(expression: string): string {
  return `insert into public.seen (fact) select (${expression})::text`;
}

export const POSTGRES_SETTINGS: readonly Setting[] = [
  {
    name: "search_path",
    variables: { search_path: "annex,public" },
    steps: [INSERT, READ_KEY, record("current_schema")],
  },
  {
    name: "temporary tables",
    steps: ["create temporary table basket on commit drop as select 1 as id", "insert into notes (id) table basket"],
    refusal: { paths: PREPARED_PATHS, message: /temporary objects/ },
  },
];
