/** Ids whose outcome is forgotten: none is taken for a new one, and no new one for them. */

import { beginningAt, isAhead, isForgotten, rowsWith } from "../../actors/outcomes/forgotten-ids.js";
import type { Stored } from "../../actors/transaction.js";
import { t } from "../tap.js";

/** A node's data, with the ids of these numbers forgotten, a thousand at a time. */
function having(count: number) {
  const data = new Map<string, Stored>();
  const env = { read: (key: string) => data.get(key) };
  for (let first = 0; first < count; first += 1000) {
    const txns = Array.from({ length: 1000 }, (_, index) => `order-${first + index}`);
    for (const { key, value, version } of rowsWith(txns, env)) if (value) data.set(key, { value, version });
  }
  return { data, env };
}

t.test("each of many is known, and no other one is taken for it", async (t) => {
  const { data, env } = having(20_000);
  const ids = Array.from({ length: 20_000 }, (_, index) => index);
  t.ok(ids.every((index) => isForgotten(`order-${index}`, env)));
  t.notOk(ids.some((index) => isForgotten(`invoice-${index}`, env)));
  t.same(rowsWith(["order-1", "order-2"], env), [], "one that is known is not written again");
  t.ok(
    [...data.keys()].every((key) => key.startsWith("\0")),
    "no user sees them",
  );
});

t.test("a full row loses its oldest id only", async (t) => {
  const [row = { key: "", value: "" }] = rowsWith(["first"], { read: () => undefined });
  const [sum] = JSON.parse(String(row.value)) as number[];
  const full = { value: JSON.stringify([sum, ...Array.from({ length: 127 }, (_, index) => -index)]), version: "" };
  t.ok(isForgotten("first", { read: () => full }));
  let beside = "other";
  for (let number = 0; rowsWith([beside], { read: () => undefined })[0]?.key !== row.key; number += 1) {
    beside = `other-${number}`;
  }
  const [after] = rowsWith([beside], { read: () => full });
  const env = { read: () => ({ value: after?.value ?? "", version: "" }) };
  t.same([isForgotten("first", env), isForgotten(beside, env)], [false, true]);
});

t.test("an id tells whether its clock was fast", async (t) => {
  const id = "01ARYZ6S41TSV4RRFFQ69G5FAV"; // Of the specification of ULIDs: made at 1469918176385.
  t.ok(isAhead(id, beginningAt(1_469_918_176_384)));
  t.notOk(isAhead(id, beginningAt(1_469_918_176_385)));
});
