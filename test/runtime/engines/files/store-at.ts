/** Opens a database or etcd by its URL, in a child process of a test. */

import { sqlite } from "../../../../runtime/addons/databases/sqlite/index.js";
import { openSqlEngine } from "../../../../runtime/addons/sql/engine.js";
import { openEngine } from "../../../../runtime/open-url.js";
import { EngineStore } from "../../../../runtime/transactions/store.js";
import { openSqlite } from "../../../servers/sqlite-file.js";

/** Commands do not look for the SQLite driver that the tests have. */
export async function storeAt(url: string): Promise<EngineStore> {
  const [, file] = /^sqlite:\/\/(.*)/.exec(url) ?? [];
  return new EngineStore(
    await (file ? openSqlEngine({ db: sqlite(() => openSqlite(file)) }, {}) : openEngine(url, {})),
  );
}
