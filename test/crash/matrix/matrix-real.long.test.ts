/** Kills real processes in the cells of the crash matrix. Which turns there are can differ on a busy machine, and is not compared. */

import { sample } from "../../sample.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";
import { CASES, realCells } from "./matrix-real.js";

t.test("no kill breaks a promise", async (t) => {
  const killed = new Set<string>();
  const cases = sample(CASES);
  await realCells(temporaryFolder(t), ({ protocol, node, at }) => killed.add(`${protocol} ${node} ${at}`), cases);
  t.equal(killed.size, cases.length, "each node was killed in both protocols");
});
