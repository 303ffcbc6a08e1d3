/** Heaps and caches follow the limit of a container, or else the size of the machine. */

import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";
import { MIB, shareOfMemory } from "../../../runtime/support/machine-memory.js";
import { t } from "../../tap.js";

t.test("a share of the memory stays within its bounds", async (t) => {
  let limit = 0;
  t.intercept(process, "constrainedMemory", { value: () => limit });
  const shareWith = (bytes: number, most: number) => {
    limit = bytes;
    return shareOfMemory(1 / 64, 4, most);
  };
  t.same(
    [128, 512, 1024].map((mib) => shareWith(mib * MIB, 12)),
    [4, 8, 12],
  );
  // Node reports a container without a limit in both of these ways.
  for (const unlimited of [0, 2 ** 64])
    t.equal(
      shareWith(unlimited, 2 ** 30),
      Math.floor(Math.min(totalmem(), 2 * getHeapStatistics().heap_size_limit) / 64 / MIB),
    );
});
