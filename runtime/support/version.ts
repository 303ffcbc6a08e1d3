/** The version in `package.json`. The build replaces this module with a constant, because a bundled application has no such file. */

import { createRequire } from "node:module";

// The package's own name finds the file from the source and from the compiled module, which lie at different depths.
export const VERSION: string = createRequire(import.meta.url)("ayes/package.json").version;
