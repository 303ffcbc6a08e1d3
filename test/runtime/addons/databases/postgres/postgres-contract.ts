/** The contract of a participant, over a PostgreSQL that is reached directly or through a pooler. */

import type { Pool, PoolConfig } from "pg";
import { type Finding, participantContract } from "../../../../../runtime/client.js";
import type { PostgresServer } from "../../../../servers/postgres-server.js";
import type { Test } from "../../../../tap.js";
import { startProgram } from "../../../participants/promising-program.js";
import { open, read, write } from "./postgres-entries.js";

/** Programs and servers start in these tests, on a busy machine too. */
const PATIENCE_MS = 300_000;

/** `outside` is a pool of the server itself, and `options` are for the participant. */
type Scene = {
  server: PostgresServer;
  outside: Pool;
  options: PoolConfig;
  unfit(): Promise<{ findings: readonly Finding[]; setting: string }>;
};

export function keepsContract(t: Test, { server, outside, options, unfit }: Scene): void {
  participantContract((name, work) => t.test(name, work), {
    patienceMs: PATIENCE_MS,
    open: () => open(options),
    write,
    read,
    outside: { write: (name, text) => write(outside, name, text), read: (name) => read(outside, name) },
    fail: (client) => client.query("select nothing"),
    restart: () => server.restart(),
    start: (branch, name, text) =>
      startProgram(new URL("./postgres-entries.js", import.meta.url), options, branch, name, text),
    unfit,
  });
}
