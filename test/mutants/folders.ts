/** Planted bugs of attached folders. */

import type { Mutant } from "./mutants.js";

const ATTACHED = "runtime/addons/folders/attached-folder.js";
const PUBLICATION = "runtime/addons/folders/publication.js";
const ROW = "runtime/addons/folders/row.js";
const KILLS = "test/crash/folders/folder-kill.test.js";
const PROMISE = "test/runtime/addons/folders/folders-promise.test.js";

export const FOLDERS: readonly Mutant[] = [
  {
    name: "folder published file by file",
    test: KILLS,
    patches: [
      { file: ATTACHED, find: "writeIntent(this.layout, this.#promised);", put: "" },
      { file: PUBLICATION, find: "await retireIntent(layout);", put: "" },
    ],
  },
  {
    name: "what a folder has promised is forgotten in a crash",
    test: KILLS,
    patches: [{ file: ATTACHED, find: "this.#promised = promised;", put: "" }],
  },
  {
    name: "a folder carries out what it has promised without asking for the end",
    test: "test/runtime/addons/folders/folders-in-doubt.long.test.js",
    patches: [{ file: ROW, find: "if (version === txn)", put: "if (true)" }],
  },
  {
    name: "a folder does not rule out what may still begin",
    test: PROMISE,
    patches: [
      {
        file: ROW,
        find: "if (version !== prior)",
        put: "if (version === prior) return { committed: false, version };\n        if (version !== prior)",
      },
    ],
  },
  {
    name: "the digest of a file in a folder is not compared before the vote",
    test: "test/runtime/addons/folders/folders.test.js",
    patches: [{ file: "runtime/addons/folders/vote.js", find: "if (now !== before)", put: "if (false)" }],
  },
  {
    name: "a transaction on a folder ignores the commits that came in between",
    test: "test/runtime/addons/folders/folder-turns.test.js",
    patches: [{ file: ATTACHED, find: "!isOvertaken(draft)", put: "true" }],
  },
  {
    name: "what outsiders put in the way of a promise is destroyed",
    test: PROMISE,
    patches: [
      {
        file: PUBLICATION,
        find: "return fileReplaced(found, place);",
        put: "return rm(found, { recursive: true, force: true });",
      },
    ],
  },
];
