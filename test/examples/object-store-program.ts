/** Writes an object, prepares its branch and waits. The contract tests kill or pause this process. */

import { once } from "node:events";
import type { BranchId } from "ayes";
import { ObjectStore } from "./object-store.js";

const [dir, id, name = "", text = ""] = process.argv.slice(2);
if (dir === undefined || id === undefined) process.exit(0); // A test runner has mistaken this file for a test.

const branch = await new ObjectStore(dir).begin(JSON.parse(id) as BranchId);
await branch.handle.put(name, text);
process.send?.(await branch.prepare());
await once(process, "message");
await branch.end("committed");
process.disconnect?.();
