/** Names the files for vitest. */

export default { test: { include: ["*.test.ts", "*/*.test.ts"], exclude: ["jest.test.ts", "node_modules/**"] } };
