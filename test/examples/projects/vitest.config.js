/** Names the files for Vitest, and raises its time limits, whose defaults of one to ten seconds can expire on a busy machine. */

import { fileURLToPath } from "node:url";

const INSTALLED = fileURLToPath(new URL("node_modules/ayes/dist/bundled/runtime-client.js", import.meta.url));

export default {
  // The helpers in test/failover import the product's source, which Vitest would take ten seconds to compile.
  resolve: { alias: [{ find: /^(\.\.\/)+runtime\/client\.js$/, replacement: INSTALLED }] },
  test: {
    include: ["*.test.ts", "*/*.test.ts"],
    exclude: ["jest.test.ts", "node_modules/**"],
    // V8's optimizing compiler spends more time on PGlite than a test gains back.
    execArgv: ["--no-wasm-tier-up", "--no-wasm-dynamic-tiering"],
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 60_000 } },
  },
};
