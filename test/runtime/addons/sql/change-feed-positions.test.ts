/** Positions of the SQL change feed: their texts, and those that the release e813e223 has made. */

import { Random } from "../../../../cli/prove/simulation/random.js";
import { isExact, type Moment, momentIn, textOf } from "../../../../runtime/addons/sql/positions.js";
import { seed } from "../../../sample.js";
import { t } from "../../../tap.js";

const SCOPE = "Zm9v-YmFy_YmF6MT";

t.test("released positions keep their meaning, and their text", async (t) => {
  const released: [string, Moment][] = [
    [`${SCOPE}.0a1b2.17`, { number: 17, mark: "0a1b2", beyond: [] }],
    [`${SCOPE}..1`, { number: 1, mark: "", beyond: [] }],
    [
      `${SCOPE}.0a1b2.DgE.17`,
      {
        number: 17,
        mark: "0a1b2",
        beyond: [
          { first: 19, last: 21 },
          { first: 26, last: 26 },
        ],
      },
    ],
  ];
  for (const [text, moment] of released) {
    t.same(momentIn(SCOPE, text), moment);
    t.equal(textOf(SCOPE, moment), text);
  }
});

t.test("a position fits into `since`, and never names a number that was not seen", async (t) => {
  const random = new Random(1 + seed);
  const wrong = [];
  const kinds = new Set();
  for (let round = 0; round < 2000; round += 1) {
    const [number, span] = [random.whole(0, 2 ** 50), random.pick([3, 40, 10 ** 9])];
    let last = number;
    const beyond = Array.from({ length: random.whole(0, 60) }, () => {
      const first = last + random.whole(2, span);
      last = first + random.whole(0, span);
      return { first, last };
    });
    const moment = { number, beyond, mark: "abcde" };
    const text = textOf(SCOPE, moment);
    const read = momentIn(SCOPE, text);
    const expected = { number, beyond: isExact(moment) ? beyond : beyond.slice(0, read.beyond.length), mark: "abcde" };
    kinds.add(`${isExact(moment)} ${text.includes("..")}`);
    if (text.length > 200 || JSON.stringify(read) !== JSON.stringify(expected)) wrong.push(text);
  }
  t.same(wrong, []);
  t.equal(kinds.size, 3, "bitmaps, distances, and distances that are cut off");
});

t.test("other texts are refused", async (t) => {
  for (const text of [`${SCOPE}.abcde..2.17`, `${SCOPE}.abcde..2_.17`, "other.abcde.17"]) {
    t.throws(() => momentIn(SCOPE, text), { code: "invalid" }, text);
  }
});
