/** An `open` that fails after its nodes have started stops them, because it releases the lock of their folder. */

import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { open } from "../../fixture.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";

const workers = () => (process.report.getReport() as { workers: unknown[] }).workers.length;

t.test("a damaged list of folders leaves no node running, and the advice works", async (t) => {
  const data = temporaryFolder(t);
  const first = await open({ data, replicas: 2 });
  await first.put("a", 1).finally(() => first.close());
  writeFileSync(join(data, "folders.json"), "{");
  await t.rejects(open({ data }), { code: "damaged-store", message: /folders\.json is damaged.*delete it/ });
  t.equal(workers(), 0);
  rmSync(join(data, "folders.json"));
  await using cluster = await open({ data });
  t.match(await cluster.get("a"), { value: 1 });
});
