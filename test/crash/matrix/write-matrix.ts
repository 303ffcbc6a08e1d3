/** `npm run update:crash-matrix`: goes through all cells and writes the page. It fails, and writes nothing, when a cell is wrong. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { realCells } from "./matrix-real.js";
import { MATRIX, REAL_TITLE, realText, simulatedText, TITLES } from "./matrix-text.js";

const [two, three] = [simulatedText("2pc"), simulatedText("3pc")];
for (const text of [two, three]) console.error(text.split("\n")[0]);
const data = mkdtempSync(join(tmpdir(), "ayes-matrix-"));
try {
  const cells = await realCells(data, ({ protocol, node, at, turn, outcome }) =>
    console.error(`${protocol}: ${node} killed ${at} turn ${turn}: ${outcome}`),
  );
  writeFileSync(
    MATRIX,
    `# The crash matrix

One transaction writes two keys on three replicas, if a third key and a range are as they were. One fault falls in one turn of one node, at
every moment of it, and the victim comes back when the others can do no more. \`npm run update:crash-matrix\` writes this page, and tests compare it.

| a cell says | meaning |
|---|---|
| committed, aborted | the outcome at all nodes, once all are back |
| **committed**, **aborted** | until the victim is back, the others block: in two-phase commit exactly when they must, in three-phase commit only for one that is paused and not dead |
| committed* | the others finish, and keep the commit for the victim |
| 11/72 | of 72 second faults after this one, 11 block |

"Next in line" is the participant that leads when the coordinator is dead.

${TITLES["2pc"]}

${two}

${TITLES["3pc"]}

${three}

${REAL_TITLE}

${realText(cells)}
`,
  );
  console.error(`wrote ${MATRIX}`);
} finally {
  rmSync(data, { recursive: true, force: true });
}
