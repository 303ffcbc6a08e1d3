/** Names the files for Vitest, and raises its time limits, whose defaults of one to ten seconds can expire on a busy machine. */

export default {
  test: {
    include: ["*.test.ts", "*/*.test.ts"],
    exclude: ["jest.test.ts", "node_modules/**"],
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 60_000 } },
  },
};
