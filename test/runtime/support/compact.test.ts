/** What is undefined is left out, and nothing else. */

import { compact } from "../../../runtime/support/defined-properties.js";
import { t } from "../../tap.js";

t.test("properties that are undefined are left out", async (t) => {
  t.strictSame(Object.keys(compact({ since: undefined, limit: 5 })), ["limit"]);
  const kept = { nothing: null, no: false, zero: 0, empty: "" };
  t.strictSame(compact(kept), kept);
});

t.test("the result fits optional properties", async (t) => {
  const limitOf = (limit: number | undefined): { limit?: number; name: string } => compact({ limit, name: "a" });
  t.strictSame(limitOf(undefined), { name: "a" });
  t.strictSame(limitOf(1), { limit: 1, name: "a" });
});
