/** Prisma replaces ECONNRESET with an error of its own. Ayes must still recognize it as a lost connection. */

import { PrismaPg } from "@prisma/adapter-pg";
import { PrismaClient } from "@prisma/client";
import { join, postgres } from "ayes";
import { expect, onTestFinished, test } from "vitest";
import { SinglePostgres } from "../../../failover/postgres.js";
import { NO_POSTGRES } from "../../../servers/postgres-server.js";

const PATIENCE_MS = 30_000;

test.skipIf(NO_POSTGRES)(
  "a transaction is retried after its connection is reset",
  async () => {
    const database = await SinglePostgres.start();
    onTestFinished(() => database.stop());
    const db = new PrismaClient({ adapter: new PrismaPg(database.options) });
    onTestFinished(() => db.$disconnect());
    await using shop = await join({ orders: postgres(db) }, { log: () => undefined, aborts: "return" });
    // A reset of the pool's idle connections too could cost the retry another attempt.
    const action = (connection: { reset(): void }) => connection.reset();
    database.address.breakAt({ marker: "'tea'", statement: /select 'tea'/, moment: "before", action });
    const result = await shop.transaction(async (t) => (await t.join("orders")).$queryRaw`select 'tea' as item`, {
      deadlineMs: PATIENCE_MS,
    });
    expect(result).toMatchObject({ outcome: "committed", attempts: 2, value: [{ item: "tea" }] });
  },
  2 * PATIENCE_MS,
);
