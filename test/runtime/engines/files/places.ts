/** Starts a database or etcd for tests of files, and looks at what it stores without Ayes. */

import { join as joinPath } from "node:path";
import type { ReturningStore } from "../../../../runtime/client.js";
import { library as current, generous, type Library } from "../../../fixture.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { type Kind, SKIP, startSqlServer } from "../../../servers/sql-servers.js";
import { NO_SQLITE, openSqlite } from "../../../servers/sqlite-file.js";
import { temporaryFolder } from "../../../storage/folder.js";
import type { Test } from "../../../tap.js";

export const PLACES = { ...SKIP, SQLite: NO_SQLITE, etcd: NO_ETCD };

export type Place = {
  url: string;
  /** The caller closes the store. */
  open(library?: Library): Promise<ReturningStore>;
  /** The number of stored keys of one kind. */
  count(kind: "chunk" | "content" | "content-header" | "content-tombstone"): Promise<number>;
};

export async function startPlace(t: Test, kind: Kind | "SQLite" | "etcd"): Promise<Place> {
  if (kind === "etcd") return inEtcd(t);
  if (kind === "SQLite") return inSqlite(joinPath(temporaryFolder(t), "shop.db"));
  const { url, store, query } = await (await startSqlServer(t, kind)).database();
  return {
    url,
    open: (library = current) => generous(library.join)({ db: store({}, true, library) }),
    count: async (name) => countIn(await query(KEYS), name),
  };
}

const KEYS = "select encoded from ayes_keys";

function countIn(rows: readonly unknown[], kind: string): number {
  return rows.filter((row) => String(Buffer.from(Object(row).encoded)).startsWith(`\0${kind}/`)).length;
}

export function inSqlite(file: string): Place {
  return {
    url: `sqlite://${file}`,
    open: (library = current) => generous(library.join)({ db: library.sqlite(() => openSqlite(file)) }),
    async count(kind) {
      const db = openSqlite(file);
      db.exec("pragma busy_timeout = 60000");
      const rows = db.prepare(KEYS).all();
      db.close();
      return countIn(rows, kind);
    },
  };
}

async function inEtcd(t: Test): Promise<Place> {
  const server = await EtcdServer.start();
  const client = server.client();
  t.teardown(() => server.stop().then(() => client.close()));
  return {
    url: server.url(),
    open: (library = current) => generous(library.connect)(server.url()),
    async count(kind) {
      const range = { get: `storage/\0${kind}/`, end: `storage/\0${kind}0`, keysOnly: true };
      return (await client.transact({ do: [range] })).found[0]?.entries.length ?? 0;
    },
  };
}
