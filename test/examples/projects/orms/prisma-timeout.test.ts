/** A send after Prisma's own transaction timeout names that timeout. */

import { PrismaMariaDb } from "@prisma/adapter-mariadb";
import { PrismaPg } from "@prisma/adapter-pg";
import { PrismaClient } from "@prisma/client";
import { mysql, postgres } from "ayes";
import { createPool } from "mysql2/promise";
import { PrismaClient as MariadbClient } from "shop-prisma-client";
import { describe, expect, test } from "vitest";
import { MariadbServer, NO_MARIADB } from "../../../servers/mariadb-server.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { POLLING, TIMEOUT_MS } from "../harness.js";
import { closing, type Library } from "../libraries.js";
import { appOn, invalid } from "../mails.js";

async function expectAdvice(prisma: PrismaClient, adapter: Library["adapter"], error: object) {
  closing(prisma, () => prisma.$disconnect());
  const { send, drained } = await appOn({ adapter });
  const late = prisma.$transaction(
    async (tx) => {
      await expect.poll(() => tx.$queryRaw`select 1`.catch(({ code }) => code), POLLING).toBe("P2028");
      await send("late", tx);
    },
    { timeout: 200, maxWait: TIMEOUT_MS },
  );
  await expect(late).rejects.toMatchObject(error);
  expect(await drained()).toEqual({});
}

describe("Prisma's timeout", { timeout: TIMEOUT_MS }, () => {
  test.skipIf(NO_POSTGRES)("on PostgreSQL", async () => {
    const { options } = closing(await PostgresServer.start(), (server) => server.stop());
    const prisma = new PrismaClient({ adapter: new PrismaPg(options) });
    await expectAdvice(prisma, postgres(prisma, { schema: "ayes" }), {
      code: "P2028",
      message: expect.stringMatching(/timeout/),
    });
  });

  test.skipIf(NO_MARIADB)("on MariaDB", async () => {
    const { options } = closing(await MariadbServer.start(), (server) => server.stop());
    const prisma = new MariadbClient({ adapter: new PrismaMariaDb({ ...options, connectTimeout: 30_000 }) });
    await expectAdvice(
      prisma as never,
      mysql(closing(createPool(options), (pool) => pool.end())),
      invalid(/written nothing\. Raise the option `timeout`/),
    );
  });
});
