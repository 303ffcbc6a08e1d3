/** Prints the passes of `.ci/run`, one on each line: the version of Node, the PostgreSQL, and the arguments of the test runner. */

import { readTurn } from "../turn.js";
import { changedSinceRaise, passesOf } from "./gate.js";
import { allFiles } from "./selection.js";

const runsAll = process.argv.includes("--all");
const changed = runsAll ? new Set<string>() : changedSinceRaise(".");
for (const { node, postgres, options, files } of passesOf(allFiles(), { turn: readTurn(), changed, runsAll }))
  console.log(node, postgres, ...options, ...files);
