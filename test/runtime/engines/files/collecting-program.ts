/** An application whose clock is an hour ahead, so its collector grants no grace period. It runs until it is killed. */

import { setTimeout as sleep } from "node:timers/promises";
import { storeAt } from "./store-at.js";

const [url = ""] = process.argv.slice(2);
if (url === "") process.exit(0); // A test runner has started this file.

const now = Date.now;
Date.now = () => now() + 3_600_000;
for (let waitMs = 500; ; waitMs *= 2) {
  const app = await storeAt(url);
  // The first transfer of an application starts a round.
  await app.traffic.beginUpload();
  await sleep(waitMs);
  await app.close();
}
