/** Opens a data folder and counts until it is killed. Each count goes to two keys in one transaction, and is reported once it has committed. */

import { open } from "../fixture.js";
import { report } from "./kill-loop.js";

const [data = ""] = process.argv.slice(2);

const cluster = await open({ data, replicas: 2, aborts: "throw" });
for (let count = 1; ; count += 1) {
  await cluster.transact(["left", "right"].map((key) => ({ op: "put", key, value: count })));
  report(count);
}
