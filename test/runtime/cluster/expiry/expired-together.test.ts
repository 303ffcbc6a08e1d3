/** Keys that have expired are not read, counted or found in the way, although it takes time to remove them. */

import { open } from "../../../fixture.js";
import { t } from "../../../tap.js";

const KEYS = 6000;

t.test("many keys that expire together", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1, aborts: "throw" });
  t.teardown(() => cluster.close());
  await cluster.put("s/kept", 1);
  // Their end is near or past when they are put: none of them may be read after it.
  const expiresAt = Date.now() + 300;
  const puts = Array.from({ length: KEYS }, (_, index) => {
    return { op: "put" as const, key: `s/${index + KEYS}`, value: index, expiresAt };
  });
  for (let start = 0; start < KEYS; start += 1000) await cluster.transact(puts.slice(start, start + 1000));
  await new Promise((resolve) => setTimeout(resolve, Math.max(0, expiresAt - Date.now()) + 1));

  const [first, second, third] = ["first", "second", "third"].map((_, index) => `s/${index + KEYS}`) as [
    string,
    string,
    string,
  ];
  t.match(await cluster.get(first), { value: undefined, version: undefined });
  const { entries } = await cluster.scan({ prefix: "s/", limit: 5 });
  t.same(
    entries.map(({ key }) => key),
    ["s/kept"],
  );
  await cluster.put(first, "mine", { checks: [{ key: first, is: "absent" }] });
  t.equal((await cluster.get(first)).value, "mine", "a lock that has ended can be taken at once");
  await cluster.transact([{ op: "add", key: second, delta: 1 }]);
  t.equal((await cluster.get(second)).value, 1, "a count begins anew");
  await cluster.transaction(async (tx) => {
    if ((await tx.get(third)).value === undefined) tx.put(third, "placed");
  });
  t.equal(await cluster.count("s/"), 4);
  t.equal((await cluster.get(third)).value, "placed");
});
