/** Bytes that come in pieces are the same bytes, whatever the pieces. */

import { randomBytes } from "node:crypto";
import { GrowingBuffer } from "../../../runtime/support/growing-buffer.js";
import { t } from "../../tap.js";

/** Smaller and larger than a block, just one, and so large that they are kept as they came. */
const SIZES = [1, 20, 1024, 1100, 16_384, 70_000];

t.test("small and large pieces in any order", async (t) => {
  const gathered = new GrowingBuffer();
  for (const first of SIZES) {
    for (const second of SIZES) {
      for (const third of SIZES) {
        const pieces = [first, second, third].map((size) => randomBytes(size));
        const whole = Buffer.concat(pieces);
        for (const piece of pieces) gathered.add(piece);
        t.equal(gathered.length, whole.length);
        t.ok(gathered.front.subarray(0, 12).equals(whole.subarray(0, 12)));
        t.ok(gathered.take().equals(whole), `${first}, ${second} and ${third} bytes`);
      }
    }
  }
  t.equal(gathered.take().length, 0, "each time it begins anew");
});
