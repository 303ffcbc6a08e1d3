/** The version in `package.json`. The build replaces this module with a constant, because a bundled application has no such file. */

import { readFileSync } from "node:fs";

export const VERSION: string = JSON.parse(
  readFileSync(new URL("../../../package.json", import.meta.url), "utf8"),
).version;
