/** Every call of a transaction function is refused before its input fills the heap, and what fits still commits. */

import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { type ReturningStore, sqlite } from "../../../runtime/client.js";
import { join, open } from "../../fixture.js";
import { NO_SQLITE, openSqlite } from "../../servers/sqlite-file.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";

const PROGRAM = fileURLToPath(new URL("./endless-calls.js", import.meta.url));

async function endingsOf(...args: string[]): Promise<string[]> {
  const { stdout } = await promisify(execFile)(process.execPath, ["--max-old-space-size=128", PROGRAM, ...args]);
  return stdout.trim().split("\n");
}

function send20Megabytes(app: Pick<ReturningStore, "transaction">, id?: string): Promise<unknown> {
  return app.transaction((t) => {
    for (let count = 0; count < 20; count += 1) t.send("mails", "x".repeat(1_000_000), { id });
  });
}

t.test("in a cluster", async (t) => {
  t.match(await endingsOf(), Array(10).fill(/: too-large$/));
  await using app = await open({ temporary: true, replicas: 1 });
  await t.rejects(send20Megabytes(app), { code: "too-large", message: /the jobs.* 16 MiB/ });
  t.match(await send20Megabytes(app, "same"), { outcome: "committed" }, "duplicates are not written");
});

t.test("with a job table", { skip: NO_SQLITE }, async (t) => {
  const file = `${temporaryFolder(t)}/shop.db`;
  t.match(await endingsOf(file), Array(9).fill(/: too-large$/));
  await using app = await join({ db: sqlite(() => openSqlite(file)) });
  t.match(await send20Megabytes(app), { outcome: "committed" }, "the limit of keys does not apply");
});
