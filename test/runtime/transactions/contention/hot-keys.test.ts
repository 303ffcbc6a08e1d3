/** When a coordinator has to lead what is on a key: while programs lose it again and again, and not after a single burst. */

import { HotKeys } from "../../../../runtime/engines/hot-keys.js";
import { t } from "../../../tap.js";

const PUT = { operations: [{ op: "put" as const, key: "a", value: "1" }], checks: [] };
const OTHER = { operations: [{ op: "put" as const, key: "b", value: "1" }], checks: [] };

/** Loses the key at these instants, and says at which of the others a coordinator leads. */
function ledAt(lostAt: readonly number[], askedAt: readonly number[], lost = PUT): number[] {
  let now = 0;
  const hot = new HotKeys(() => now);
  const led: number[] = [];
  for (now of [...lostAt, ...askedAt].sort((left, right) => left - right)) {
    if (lostAt.includes(now)) hot.note(lost, "a");
    else if (hot.isContested(PUT)) led.push(now);
  }
  return led;
}

t.test("transactions that begin together lose a key once", async (t) => {
  t.strictSame(ledAt([1000, 1001, 1020, 1049], [1050, 1500, 3000]), []);
});

t.test("a program that tries again finds the key led by a coordinator, and then wins it", async (t) => {
  for (const pause of [60, 300, 900]) {
    const tries = [0, 1, 2].map((index) => 1000 + index * pause);
    t.strictSame(ledAt(tries.slice(0, 2), tries.slice(2)), tries.slice(2), `with ${pause} ms between its tries`);
  }
});

t.test("it ends when nobody has lost the key for two seconds", async (t) => {
  t.strictSame(ledAt([1000, 1100], [1101, 2000, 3200, 9000]), [1101, 2000]);
});

t.test("a burst every few seconds is none", async (t) => {
  t.strictSame(ledAt([1000, 1001, 5000, 5001, 9000, 9001], [1002, 4999, 5002, 6000, 9002, 9999]), []);
});

t.test("other keys are as they were", async (t) => {
  let now = 0;
  const hot = new HotKeys(() => now);
  for (now of [1000, 1100]) hot.note(PUT, "a");
  t.ok(hot.isContested(PUT));
  t.notOk(hot.isContested(OTHER));
  t.same([hot.has("a"), hot.has("b")], [true, false]);
});
