/** A cluster in a test of vitest: made, empty, in a folder of its own, and gone with the block. */

import { open } from "ayes";
import { expect, test } from "vitest";

const PATIENCE_MS = 60_000;

test(
  "a transfer moves all of it",
  async () => {
    await using db = await open({ temporary: true });
    await db.transact([
      { op: "put", key: "ann", value: 7 },
      { op: "put", key: "bob", value: 0 },
    ]);
    await db.transact([
      { op: "add", key: "ann", delta: -3 },
      { op: "add", key: "bob", delta: 3 },
    ]);
    expect((await db.get("bob")).value).toBe(3);
  },
  PATIENCE_MS,
);
