/** Names the files for vitest. */

export default { test: { include: ["vitest.test.ts", "servers.test.ts", "mariadb.test.ts", "postgres/*.test.ts", "going-on/*.test.ts", "stores/*.test.ts", "brokers/*.test.ts", "failover/*.test.ts"] } };
