/** The fence reads from LMDB's meta pages whether anybody has committed. This test ties that to the library's file layout. */

import { closeSync, openSync } from "node:fs";
import { fileOf, lastCommitOf, openEnvironment, transact } from "../../storage/lmdb/environment.js";
import { hasCommitAfter } from "../../storage/lmdb/free-pages.js";
import { t } from "../tap.js";
import { temporaryFolder } from "./folder.js";

t.test("every commit except the last one has a later commit, on both meta pages", async (t) => {
  const folder = temporaryFolder(t);
  const environment = openEnvironment(folder, "create");
  const file = openSync(fileOf(folder), "r");
  const { pageSize } = lastCommitOf(environment);
  const commits: number[] = [];
  for (let row = 1; row <= 5; row += 1) {
    commits.push(transact(environment, () => environment.log.putSync(row, Buffer.from("row"))));
    const latest = commits.filter((commit) => !hasCommitAfter(file, pageSize, commit));
    t.same(latest, commits.slice(-1));
  }
  closeSync(file);
  await environment.root.close();
});
