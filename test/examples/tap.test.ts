/** A cluster in a test of tap: made, empty, in a folder of its own, and gone with the block. */

import { open } from "ayes";
import { test } from "tap";

test("a transfer moves all of it", async (t) => {
  await using db = await open({ temporary: true });
  await db.transact([
    { op: "put", key: "ann", value: 7 },
    { op: "put", key: "bob", value: 0 },
  ]);
  await db.transact([
    { op: "add", key: "ann", delta: -3 },
    { op: "add", key: "bob", delta: 3 },
  ]);
  t.equal((await db.get("bob")).value, 3);
});
