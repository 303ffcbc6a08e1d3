/** Lists the files of the project. */

import { readdirSync } from "node:fs";
import { join } from "node:path";

/** Returns the paths from `folder`, with slashes. It does not enter `node_modules`, whose listing under `test/` takes four seconds. */
export function filesBelow(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    if (!entry.isDirectory()) return [entry.name];
    if (entry.name === "node_modules") return [];
    return filesBelow(join(folder, entry.name)).map((path) => `${entry.name}/${path}`);
  });
}
