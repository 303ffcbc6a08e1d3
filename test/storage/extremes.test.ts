/** A disk that takes only a part of a write, and a store with very many free runs. */

import { spawnSync } from "node:child_process";
import { readText, writeDurably } from "../../storage/guard.js";
import { longestIn } from "../../storage/lmdb/space.js";
import { t } from "../tap.js";
import { temporaryFolder } from "./folder.js";

t.test("a short write does not replace a good file", { skip: process.platform === "win32" }, async (t) => {
  const folder = temporaryFolder(t);
  writeDurably(folder, "note", "old");
  const code = `import("${new URL("../../storage/guard.js", import.meta.url)}")
    .then(({ writeDurably }) => writeDurably(process.argv[1], "note", "x".repeat(5000)))`;
  const { stderr } = spawnSync("sh", ["-c", 'ulimit -f 1 && exec "$@"', "sh", process.execPath, "-e", code, folder]);
  t.match(String(stderr), /EFBIG/);
  t.equal(readText(`${folder}/note`), "old");
});

t.test("the longest of 200,000 free runs is found", async (t) => {
  t.equal(longestIn([...new Array(200_000).fill(1), 7], 1), 7);
});
