/** The export of a cluster whose values have passed the constraints of one release. Releases differ in the values that they accept. */

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Importer } from "../../cli/commands/import/importer.js";
import type { FoundObject } from "../../cli/commands/import/objects.js";
import type { Json, ReturningCluster, Value } from "../../runtime/client.js";
import type { Test } from "../tap.js";

const CENTS = { multipleOf: 0.01 };
/** Each prefix has a schema, and the values that a release is offered. */
const SHAPES: Record<string, [shape: Record<string, Json>, ...values: Value[]]> = {
  "prices/": [CENTS, 1, 19.99, 35 * 0.01, 0.1 + 0.2],
  "fractions/": [{ not: CENTS }, 0.001, 19.99, 35 * 0.01],
  "cars/": [{ required: ["constructor"] }, { constructor: "Lotus" }, {}],
  "drivers/": [{ properties: { constructor: { type: "string" } } }, { constructor: "Lotus" }, {}],
};

/** `open` and `exportOf` belong to the release. */
export async function leaveExport(
  open: (options: { data: string; replicas: number }) => Promise<ReturningCluster>,
  exportOf: (data: string) => Promise<string>,
  target: string,
): Promise<void> {
  const data = mkdtempSync(join(tmpdir(), "ayes-format-"));
  const cluster = await open({ data, replicas: 1 });
  for (const [prefix, [shape, ...values]] of Object.entries(SHAPES)) {
    await cluster.constrain(prefix, { shape });
    // The outcome does not matter, because the export has only what the release has accepted.
    for (const [index, value] of values.entries()) void (await cluster.put(prefix + index, value)).outcome;
  }
  await cluster.constrain("stock/", { min: 0 });
  await cluster.put("stock/1", 5);
  await cluster.files.write("docs/small", "small");
  await cluster.close();
  writeFileSync(target, await exportOf(data));
  rmSync(data, { recursive: true });
}

export async function expectExport(t: Test, cluster: ReturningCluster, path: string): Promise<void> {
  const lines = readFileSync(path, "utf8").trimEnd().split("\n");
  const records = lines.map((line) => JSON.parse(line));
  async function* source(): AsyncGenerator<FoundObject> {
    for (const [index, text] of lines.entries()) yield { number: index + 1, text, end: "\n" };
  }
  const [entries, constraints] = [records.filter(({ key }) => key), records.flatMap((one) => one.constraint ?? [])];
  t.ok(entries.length > Object.keys(SHAPES).length);
  t.match(await new Importer(cluster, 0).run(source()), { keys: entries.length, files: 1, constraints: 5 });
  for (const { prefix, ...rules } of constraints)
    t.match(await cluster.constrain(prefix, rules), { outcome: "committed" }, `the constraint on ${prefix}`);
  for (const { key, value } of entries) {
    t.same((await cluster.get(key)).value, value);
    t.match(await cluster.put(key, value), { outcome: "committed" }, `${key} stays writable`);
  }
  for (const key of ["prices/0", "cars/0", "cars/new"])
    t.match(await cluster.put(key, key === "prices/0" ? 0.1 + 0.2 : {}), { why: { code: "constraint" } }, key);
}
