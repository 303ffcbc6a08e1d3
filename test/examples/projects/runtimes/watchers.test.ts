/** An application with an embedded cluster stays up under the file watchers of development, and restarts once after an edit. */

import { symlinkSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { expect, test } from "vitest";
import { gateSample } from "../../../sample.js";
import { POLLING, start, TIMEOUT_MS, temporaryFolder } from "../harness.js";

const WATCHERS = {
  nodemon: [resolve("node_modules/nodemon/bin/nodemon.js")],
  "node --watch": ["--watch"],
  "tsx watch": [resolve("../../../node_modules/.bin/tsx"), "watch"],
};

/** The application reports that it is up after it has written for two seconds, so a restart that it causes comes first. */
const APPLICATION = `import { setTimeout as sleep } from "node:timers/promises";
import { open } from "ayes";
const edition = "first";
console.log(edition, "starts");
const app = await open({ data: "./shop-data" });
for (let count = 0; count < 4; count += 1) await app.put(edition, await sleep(500, 10), { deadlineMs: 60_000 });
console.log(edition, "is up with " + (await app.get("first", { deadlineMs: 60_000 })).value);
setInterval(() => undefined, 1000);`;

test.each(gateSample(Object.entries(WATCHERS), { stride: 3 }))("%s", { timeout: 2 * TIMEOUT_MS }, async (_, words) => {
  const cwd = temporaryFolder();
  symlinkSync(resolve("node_modules"), `${cwd}/node_modules`);
  writeFileSync(`${cwd}/app.mjs`, APPLICATION);
  const { output } = start([process.execPath, ...words, "app.mjs"], { NO_UPDATE_NOTIFIER: "1" }, { cwd });
  await expect.poll(output, POLLING).toContain("first is up with 10");
  // One write without truncation is one event for the watcher.
  writeFileSync(`${cwd}/app.mjs`, APPLICATION.replace("first", "second"), { flag: "r+" });
  await expect.poll(output, POLLING).toContain("second is up with 10");
  expect(output().match(/second starts/g)).toHaveLength(1);
});
