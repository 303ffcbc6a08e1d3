/** `ayes demo`: each order is whole or fully undone after its process was killed. */

import { t } from "../../tap.js";
import { runAyes } from "../ayes.js";

t.test("two deaths, and all agree", async (t) => {
  const { code, out } = await runAyes(t.testdir(), ["demo", "checkout", "--json"]);
  t.equal(code, 0);
  t.match(
    out
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line)),
    [
      { order: 1, killed: null, orders: ["1: 2 x tea"], stock: 8, invoices: ["invoices/1.txt"], agrees: true },
      { order: 2, killed: "promised", orders: ["1: 2 x tea"], stock: 8, agrees: true },
      { order: 3, killed: "decided", orders: ["1: 2 x tea", "3: 2 x tea"], stock: 6, agrees: true },
    ],
  );
});

t.test("sagas end whole or undone, with one charge each", async (t) => {
  const { code, out, err } = await runAyes(t.testdir(), ["demo", "saga", "--json"]);
  t.strictSame([code, err], [0, ""]);
  const whole = { verdict: "whole", charges: 1, shipped: 1, refunds: 0 };
  t.match(
    out
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line)),
    [whole, whole, { verdict: "undone", charges: 1, refunds: 1, reserved: 1, restocked: 1, shipped: 0 }],
  );
});
