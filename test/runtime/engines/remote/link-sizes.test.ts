/** The largest answers of a read, 32 MiB, fit into a frame of a link, whatever they are made of. */

import { sizeOf, WEIGHT_LIMIT } from "../../../../runtime/engines/remote/wire-format.js";
import { t } from "../../../tap.js";

const READ_BYTES = 32 * 1024 * 1024;

const ANSWERS: Readonly<Record<string, unknown>> = {
  "long texts": Array.from({ length: 32 }, () => ({ value: "x".repeat(READ_BYTES / 32) })),
  "short texts": new Array(READ_BYTES / 128).fill("x".repeat(126)),
};

t.test("an answer is measured before it is refused", async (t) => {
  for (const [name, ok] of Object.entries(ANSWERS)) t.ok(sizeOf({ id: 1, ok }) <= WEIGHT_LIMIT, name);
  const size = sizeOf({ id: 1, ok: "x".repeat(WEIGHT_LIMIT) });
  t.ok(size > WEIGHT_LIMIT && size < WEIGHT_LIMIT + 1000, "what does not fit is known, too");
});
