/** A program that has just opened a cluster puts keys for a second, one at a time, and tells its parent how that went. */

import { open } from "../../runtime/client.js";
import { measure } from "./in-turn.js";

const cluster = await open({ temporary: true, aborts: "throw" });
const value = "v".repeat(98);
let count = 0;
const measured = await measure(() => cluster.put(`key/${++count}`, value), 1, 1000);
await cluster.close();
process.send?.(measured, () => process.disconnect());
