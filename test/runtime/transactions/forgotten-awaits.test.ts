/** Functions that end before something that they were to write. */

import type { Transaction } from "../../../runtime/client.js";
import { open } from "../../fixture.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";

t.test("a write that nobody awaits aborts its transaction, and is named", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1, aborts: "throw" });
  t.teardown(() => cluster.close());
  await cluster.folders.attach("site", temporaryFolder(t));
  await cluster.put("stock/tea", 5);
  await cluster.files.write("old.txt", "old");
  const forgotten: Record<string, (t: Transaction) => Promise<unknown>> = {
    update: (t) => t.collection<number>("stock").update("tea", (left = 0) => left - 1),
    "t.files.write": (t) => t.files.write("new.txt", "new"),
    "t.files.delete": (t) => t.files.delete("old.txt"),
    "t.files.rename": (t) => t.files.rename("old.txt", "new.txt"),
    "t.folder().write": (t) => t.folder("site").write("index.html", "new"),
  };
  for (const [name, write] of Object.entries(forgotten)) {
    const careless = cluster.transaction(async (t) => {
      t.put("order", name);
      void write(t);
    });
    const message = `the transaction function returned before ${name}() had finished. Nothing was written. Await the call`;
    await t.rejects(careless, { code: "invalid", message }, name);
    t.equal((await cluster.get("order")).value, undefined);
  }
  await cluster.transaction(async (t) => {
    for (const write of [forgotten.update, forgotten["t.files.write"], forgotten["t.folder().write"]]) await write?.(t);
  });
  t.equal((await cluster.get("stock/tea")).value, 4);
  const read = await cluster.transaction(async (t) => {
    void t.get("stock/tea");
    return "a read may be left";
  });
  t.equal(read, "a read may be left");
});
