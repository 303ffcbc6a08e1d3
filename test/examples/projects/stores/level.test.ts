/** Runs the suite that Level publishes for its databases. */

import { once } from "node:events";
import { createRequire } from "node:module";
import { open } from "ayes";
import { expect, test } from "vitest";
import { LevelStore } from "./level.js";

type Row = { type: string; ok: boolean; name: string };
type Harness = { createStream(options: object): NodeJS.EventEmitter };

/** They have no types. */
const require = createRequire(import.meta.url);
const suite: (options: object) => void = require("abstract-level/test");
const { createHarness }: { createHarness(): Harness } = require("tape");

const PATIENCE_MS = 300_000;
/** These run always, and the whole suite with `EVERY_CASE=1`. */
const SAMPLE = ["put-get-del", "get-many", "batch", "clear-range", "iterator-no-snapshot"];

test(
  "a store keeps what Level promises",
  async () => {
    await using cluster = await open({ temporary: true, replicas: 1 });
    const harness = createHarness();
    const checks: Row[] = [];
    const results = harness.createStream({ objectMode: true });
    results.on("data", (row: Row) => row.type === "assert" && checks.push(row));
    let databases = 0;
    const factory = (options?: object) => new LevelStore(cluster, `db${databases++}`, options);
    if (process.env.EVERY_CASE) suite({ test: harness, factory });
    const common = require("abstract-level/test/common.js")({ test: harness, factory });
    for (const part of SAMPLE) require(`abstract-level/test/${part}-test.js`).all(harness, common);
    await once(results, "end");
    expect(checks.length).toBeGreaterThan(100);
    expect(checks.filter(({ ok }) => !ok).map(({ name }) => name)).toEqual([]);
  },
  PATIENCE_MS,
);
