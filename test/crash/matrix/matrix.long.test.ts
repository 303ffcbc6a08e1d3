/** The published crash matrix says what both protocols do today. */

import { readFileSync } from "node:fs";
import { gateSample, sample } from "../../sample.js";
import { contains, t } from "../../tap.js";
import { countDoubles, singles } from "./matrix-cases.js";
import { cellOf, MATRIX, saidIn, singleCellOf, TITLES } from "./matrix-text.js";

const page = readFileSync(MATRIX, "utf8");

for (const protocol of ["2pc", "3pc"] as const) {
  t.test(`${protocol}: single and double faults come to what the page says`, async (t) => {
    const table = page.split(TITLES[protocol])[1]?.split("\n## ")[0] ?? "";
    const found = singles(protocol);
    t.match(table, contains(`${found.length} single faults`));
    t.same(
      found.flatMap(({ ending }) => ending.wrong),
      [],
    );
    for (const single of found) {
      const cell = singleCellOf(protocol, single);
      t.equal(saidIn(table, cell)?.replace(/ [\d/]+$/, ""), cell.text, `${cell.row}, ${cell.column}`);
    }
    for (const single of gateSample(sample(found, { stride: 13 }), { outerStride: 13 })) {
      const cell = cellOf(protocol, single);
      t.equal(saidIn(table, cell), cell.text, `${cell.row}, ${cell.column}, with each second fault`);
    }
  });
}

t.test("where a store decides, no fault and no pair of them blocks the replicas that are left", async (t) => {
  const found = singles("store");
  const counts = sample(found, { stride: 2 }).map((single) => countDoubles("store", single));
  t.same(
    [...found.map(({ ending }) => ending), ...counts].flatMap(({ wrong }) => wrong),
    [],
  );
  const sum = (of: "settles" | "blocks") => counts.reduce((all, count) => all + count[of], 0);
  t.equal(sum("blocks"), 0);
  t.ok(found.length > 10 && sum("settles") > 100, `${found.length} faults, ${sum("settles")} pairs`);
});
