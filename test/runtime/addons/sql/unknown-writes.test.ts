/** A long outage of the database does not fill the memory, and a write that was dropped is not taken for a new one. */

import { UnknownWrites } from "../../../../runtime/addons/sql/unknown-writes.js";
import { prefixOfIdsAt } from "../../../../runtime/encoding/ids.js";
import { t } from "../../../tap.js";

const START = 1_800_000_000_000;
const ulid = (time: number) => prefixOfIdsAt(time).padEnd(26, "0");

t.test("the oldest writes are dropped, and their ids stay suspect", async (t) => {
  const writes = new UnknownWrites();
  const ids = Array.from({ length: 100_000 }, (_, index) => ulid(START + index));
  for (const id of ids) writes.add(id, id, "fingerprint");
  const dropped = ids.filter((id) => writes.get(id) === undefined);
  t.same([dropped.length, dropped.at(-1)], [50_000, ids[49_999]]);
  t.ok(dropped.every((id) => writes.mayHaveDropped(id)));
  const others = [ulid(START - 1), ulid(START + 50_000), String(ids.at(-1)), "order-7"];
  t.same(
    others.filter((id) => writes.mayHaveDropped(id)),
    [],
  );
});
