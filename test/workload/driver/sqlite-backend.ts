/** A file of SQLite as the backend of a run. */

import { join } from "node:path";
import { openSqlite } from "../application/libraries.js";
import { type Backend, CREATE_WITNESSES, namesIn, type Row, SELECT_WITNESSES } from "./backend.js";

const BUSY_MS = 60_000;

export async function startSqlite(folder: string): Promise<Backend> {
  let generation = 0;
  const file = (): string => join(folder, `jobs${generation}.db`);
  const create = (): ReturnType<typeof openSqlite> => {
    generation += 1;
    const created = openSqlite(file(), BUSY_MS);
    created.exec(CREATE_WITNESSES);
    return created;
  };
  let admin = create();
  return {
    addressFor: async () => ({
      databases: { main: { library: "sqlite", pooled: {}, direct: { file: file() } } },
    }),
    witnesses: async () => ({ main: namesIn(admin.prepare(SELECT_WITNESSES).all() as Row[]) }),
    async lockTable() {
      admin.exec("begin immediate");
      return () => admin.exec("rollback");
    },
    async relocate() {
      const from = [`sqlite://${file()}`];
      admin.close();
      admin = create();
      return { from, to: [`sqlite://${file()}`] };
    },
    stop: async () => void admin.close(),
  };
}
