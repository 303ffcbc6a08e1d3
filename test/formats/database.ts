/** A database with files, as a release has left it. SQLite stands for all databases and for etcd, which have the same keys and values. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { holds, MIB } from "../contract/files.js";
import { collect } from "../runtime/engines/files/collecting.js";
import { inSqlite } from "../runtime/engines/files/places.js";
import { temporaryFolder } from "../storage/folder.js";
import type { Test } from "../tap.js";
import { pack, unpack } from "./golden.js";

const FILES = { "notes/small": Buffer.from("hello"), "notes/large": Buffer.alloc(MIB + 3, "large") };

export async function leaveDatabase(target: string): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "ayes-format-"));
  const app = await inSqlite(join(folder, "app.db")).open();
  // The uploads are dated in the past, so they are due whatever the clock of a later test says.
  const now = Date.now;
  Date.now = () => Date.UTC(2020, 0);
  await app.files.write("notes/large", Buffer.alloc(70_000, "replaced"));
  for (const [path, bytes] of Object.entries(FILES)) await app.files.write(path, bytes);
  Date.now = now;
  await app.close();
  pack(folder, target);
  rmSync(folder, { recursive: true });
}

export async function expectDatabase(t: Test, packed: string): Promise<void> {
  const folder = temporaryFolder(t);
  unpack(packed, folder);
  const place = inSqlite(join(folder, "app.db"));
  t.same(await collect(place), { chunks: 2, marks: 1 });
  await using app = await place.open();
  for (const [path, bytes] of Object.entries(FILES)) t.ok(await holds(app, path, bytes), path);
}
