/** Describes what this build stores and sends: the numbers of its formats, and the names in the formats that can change without a number. */

import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join as joinPath } from "node:path";
import Database from "libsql";
import { sqlite } from "../../runtime/client.js";
import { ROOT } from "../documents/pages.js";
import { defaultDeadlines } from "../fixture.js";

/** Most of these constants are private, so they are read from the source. The first group of each match counts. */
const DECLARED: Readonly<Record<string, readonly [path: string, pattern: RegExp]>> = {
  "node storage": ["storage/guard.ts", /const FORMAT = (\d+)/g],
  "cluster file": ["runtime/api/cluster/shape.ts", /format: ([\d |]+);/g],
  "files of a data folder": ["runtime/cluster/data-folder/", /const (?:SHAPE|EPOCHS|IN_SYNC)_FILE = "(.+)"/g],
  "location of a data folder": ["runtime/cluster/maintenance/location.ts", /const LOCATION_FILE = "(.+)"/g],
  "participant file": ["runtime/cluster/machines/enrolment.ts", /format: (\d+)/g],
  "fields of a participant file": ["runtime/nodes/hosts/machine.ts", /^ {2}(\w+\??): .*;$/gm],
  "digest of an idempotency key": ["runtime/server/http/protocol/idempotency-key.ts", /const digest = (.+);/g],
  "lock files": ["runtime/cluster/data-folder/lock-note.ts", /const (?:FILE|NOTE_COPY) = "(.+)"/g],
  "drafts of contents": ["storage/contents/contents.ts", /const (?:DRAFT|REPLACED) = "(.+)"/g],
  "token file": ["runtime/cluster/data-folder/token-file.ts", /const FORMAT = (\d+)/g],
  "mark of tokens": ["runtime/cluster/data-folder/token-file.ts", /const MARK = "(.+)"/g],
  "validator file": ["runtime/cluster/validators/validators.ts", /const FORMAT = (\d+)/g],
  "list of folders": ["runtime/addons/folders/registry.ts", /const FORMAT = (\d+)/g],
  "fields in the list of folders": ["runtime/addons/folders/registry.ts", /^ {2}(\w+\??): .*;$/gm],
  "attached folder": ["runtime/addons/folders/layout.ts", /const FORMAT = (\d+)/g],
  backup: ["runtime/cluster/maintenance/backup/backup-format.ts", /const BACKUP_FORMAT = (\d+)/g],
  "fields of a backup": ["runtime/cluster/maintenance/backup/backup-format.ts", /^ {2}(\w+\??): .*;$/gm],
  export: ["cli/commands/export/", /const \w*FORMAT = (\d+)/g],
  recording: ["runtime/api/cluster/recording.ts", /const FORMAT = (\d+)/g],
  "client protocol": ["runtime/engines/remote/wire-format.ts", /const LINK_VERSION = (\d+)/g],
  "machine protocol": ["runtime/network/connection.ts", /const VERSION = (\d+)/g],
  "process protocol": ["runtime/nodes/transport/socket.ts", /const VERSION = (\d+)/g],
  "XA format": ["runtime/addons/databases/mysql/prepared-transactions.ts", /const FORMAT_ID = (\w+)/g],
  "names of branches": ["runtime/addons/databases/branch-name.ts", /const NAME =\s+(.+);/g],
  "SQL layout": ["runtime/addons/databases/", /const \w*LAYOUT\w*(?:: number)? = (\d+)/g],
  "etcd keys": ["runtime/addons/etcd/key-layout.ts", /const [A-Z_]+ = "(.+)"/g],
  "keys of uploads": ["runtime/engines/files/layout.ts", /\$\{OWN\}([\w-]+)/g],
  "fields of files": ["actors/data/file.ts", /^ {2}(\w+\??): .*;$/gm],
  "hidden keys": ["runtime/", /hiddenKey\(\[["`]([\w-]+)/g],
  "fields of jobs as keys": ["runtime/addons/jobs/keys/layout.ts", /^ {2}(\w+\??): .*;$/gm],
  "fields of sagas": ["runtime/addons/jobs/sagas/layout.ts", /^ {2}(\w+\??): .*;$/gm],
};

const COLUMNS = `select t.name, group_concat(c.name || ' ' || lower(c.type), ', ')
  from sqlite_master t, pragma_table_info(t.name) c where t.type = 'table' and t.name like 'ayes%' group by t.name`;

/** Returns one line for each format. */
export async function describeFormats(): Promise<string> {
  const declared = Object.entries(DECLARED).map(([name, [path, pattern]]) => [name, matchesIn(path, pattern)]);
  return [...declared, ...(await tables())].map(([name, value]) => `${name}: ${value}\n`).join("");
}

/** A path that ends with a slash stands for all modules below it. */
function matchesIn(path: string, pattern: RegExp): string {
  const place = joinPath(ROOT, path);
  const names = path.endsWith("/") ? readdirSync(place, { recursive: true, encoding: "utf8" }) : [""];
  const files = names.map((name) => joinPath(place, name)).filter((file) => file.endsWith(".ts"));
  const found = files.flatMap((file) => [...readFileSync(file, "utf8").matchAll(pattern)].map(([, value]) => value));
  if (found.length === 0) throw new Error(`${path} no longer matches ${pattern}. Update test/formats/description.ts.`);
  return [...new Set(found)].sort().join(", ");
}

/** A nullable column can be added within a layout version, so the columns count too. SQLite stands for all databases. */
async function tables(): Promise<string[][]> {
  const folder = mkdtempSync(joinPath(tmpdir(), "ayes-format-"));
  const connect = (): Database.Database => new Database(joinPath(folder, "app.db"));
  const app = await defaultDeadlines.join({ db: sqlite(connect) }, { aborts: "throw" });
  await app.put("key", 1);
  await app.send("mails", 1);
  await app.close();
  const db = connect();
  const rows = db.prepare(COLUMNS).raw().all() as string[][];
  db.close();
  rmSync(folder, { recursive: true });
  return rows;
}
