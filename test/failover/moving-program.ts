/** Writes a key and two files in each transaction, and reports each outcome, until it is killed. */

import { setTimeout as sleep } from "node:timers/promises";
import { AyesError } from "../../runtime/api/errors.js";
import { openEngine } from "../../runtime/open-url.js";
import { EngineStore } from "../../runtime/transactions/store.js";
import { report } from "../crash/kill-loop.js";

export type Line = { name: string; outcome: string; at: number };

const [url = "", writer = ""] = process.argv.slice(2);
if (url === "") process.exit(0); // A test runner has started this file.

const app = new EngineStore(await openEngine(url, { log: () => undefined }));
for (let number = 0; ; number += 1) {
  const name = `written/${writer}/${number}`;
  const size = number % 20 === 3 ? 1_100_000 : 70_000;
  const { outcome } = await app
    .transaction(async (t) => {
      await t.files.write(name, Buffer.alloc(size, name));
      await t.files.copy(name, "latest");
      t.put(name, size);
      t.put("latest", name);
    })
    // A call that rejects claims that it has written nothing.
    .catch((error: unknown) => (error instanceof AyesError ? { outcome: "aborted" } : Promise.reject(error)));
  report<Line>({ name, outcome, at: Date.now() });
  await sleep(100);
}
