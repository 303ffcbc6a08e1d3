/** What an installation costs: its size on disk, and the packages that an application on `join` loads. */

import { spawnSync } from "node:child_process";
import { lstatSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { NO_SQLITE } from "../servers/sqlite-file.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";
import { installAt } from "./installed.js";

const MAX_BYTES = 15_000_000;
/** Each file and folder is rounded up to blocks of this size, as on ext4, so the result does not depend on the file system. */
const BLOCK_BYTES = 4096;

const prefix = temporaryFolder(t);
installAt(prefix);
const project = join(prefix, "lib");
const home = join(project, "node_modules", "ayes");

t.test("the files of Ayes itself take at most 15 MB", async (t) => {
  const names = readdirSync(home, { recursive: true, encoding: "utf8" });
  const own = names.filter((name) => !name.startsWith("node_modules"));
  const sizes = own.map((name) => {
    const entry = lstatSync(join(home, name));
    return BLOCK_BYTES * (entry.isDirectory() ? 1 : Math.ceil(entry.size / BLOCK_BYTES));
  });
  const bytes = sizes.reduce((sum, size) => sum + size, 0);
  t.ok(bytes <= MAX_BYTES, `${bytes} bytes`);
});

const APPLICATION = `import { join, open, sqlite } from "ayes";
import Database from "${import.meta.resolve("libsql")}";
const app = await join({ db: sqlite(() => new Database("app.db")) }, { aborts: "throw" });
const dashboard = app.dashboard({ authorize: () => true });
const mails = app.queue("mails");
await mails.send("tea");
await mails.drain((job) => job.transaction(async (t) => t.put("mailed", job.data)));
const results = { mailed: (await app.get("mailed")).value, metrics: await app.metrics() };
const request = new Request("http://localhost/v1/openapi.json");
results.server = await dashboard(request).then(({ status }) => status, String);
await app.close();
results.cluster = await open({ temporary: true, replicas: 1 }).then((cluster) => cluster.close()).then(() => "opened", String);
console.log(JSON.stringify(results));
`;

function runApplication(): object {
  writeFileSync(join(project, "app.mjs"), APPLICATION);
  const { stdout, stderr, status } = spawnSync(process.execPath, ["app.mjs"], { cwd: project, encoding: "utf8" });
  if (status !== 0) throw new Error(stderr);
  return JSON.parse(stdout);
}

t.test(
  "an application on join needs neither LMDB nor the server until it uses them",
  { skip: NO_SQLITE },
  async (t) => {
    const joined = { mailed: "tea", metrics: /^ayes_jobs/m };
    t.match(runApplication(), { ...joined, server: 200, cluster: /^opened$/ }, "with all dependencies");
    // Only the cluster's engine imports comlink.
    for (const name of ["lmdb", "@lmdb", "comlink", "hono", "@hono"])
      rmSync(join(home, "node_modules", name), { recursive: true });
    t.match(
      runApplication(),
      { ...joined, server: /Cannot find package '@?hono/, cluster: /Cannot find/ },
      "without them",
    );
  },
);
