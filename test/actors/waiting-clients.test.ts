/** The requests that wait for the outcome of one transaction. */

import { withClient } from "../../actors/protocol.js";
import { t } from "../tap.js";

t.test("the latest 10,000 requests wait, in the order of their arrival", async (t) => {
  const numbers = (from: number, length: number) => Array.from({ length }, (_, n) => from + n);
  t.same(withClient([], 0), [0]);
  t.same(withClient(numbers(0, 9999), 9999), numbers(0, 10_000));
  t.same(withClient(numbers(0, 10_000), 10_000), numbers(1, 10_000));
});
