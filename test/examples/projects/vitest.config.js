/** Names the files for Vitest, and raises its time limits, whose defaults of one to ten seconds can expire on a busy machine. */

export default {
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
