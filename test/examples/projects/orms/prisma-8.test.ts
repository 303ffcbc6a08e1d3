/** The recipes of the manual for Prisma 8. Prisma sends BEGIN and COMMIT of its own around a nested write. */

import { readFileSync } from "node:fs";
import prisma from "@prisma/orm-postgres/runtime";
import { mysql, postgres } from "ayes";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { NO_POSTGRES } from "../../../servers/postgres-server.js";
import { compiled, ORDERS, POLLING, start, usePostgres } from "../harness.js";
import { contract } from "./prisma-8-contract.js";

describe.skipIf(NO_POSTGRES)("Prisma 8", () => {
  const createDatabase = usePostgres();

  test("the five lines of the tutorial give an application its first job", async () => {
    const [, diff = ""] =
      /^```diff\n( import prisma.*?)^```/ms.exec(readFileSync("../../../docs/start/tutorial.md", "utf8")) ?? [];
    expect(diff.match(/^[+-]/gm)?.join("")).toBe("+++++");
    const program = diff.replace(/^[+ ]/gm, "").replace("./contract.js", compiled("orms/prisma-8-contract"));
    const { output } = start(
      [process.execPath, "--input-type=module", "-e", program],
      (await createDatabase(ORDERS)).env,
    );
    await expect.poll(output, POLLING).toMatch(/^mailing \{ order: '[\w-]+', item: 'tea' \}$/m);
  });

  test("a nested write commits and rolls back with its transaction function", async () => {
    const database = await createDatabase(ORDERS, 'create table notes (id text primary key, "orderId" text not null)');
    vi.stubEnv("DATABASE_URL", database.url);
    const { app, placeOrder, pool } = await import("./prisma-8-function.js");
    onTestFinished(() => app.close().then(() => pool.end()));
    await app.put(["stock", "tea"], 1);
    await placeOrder("1", "tea");
    await expect(placeOrder("2", "tea")).rejects.toThrow("sold out");
    expect(await database.query("select id from orders")).toEqual([{ id: "1" }]);
    expect(await database.query("select * from notes")).toEqual([{ id: "gift for 1", orderId: "1" }]);
    expect(await app.queue("emails").counts()).toMatchObject({ ready: 1 });
    await expect.poll(() => pool.totalCount - pool.idleCount).toBe(0);
  });
});

test("an adapter refuses the client, and names what to pass", () => {
  const db = prisma({ contract }) as never;
  expect(() => postgres(db)).toThrow(/not an object of Prisma 8.*pg Pool.*`tx` of `db\.transaction\(\)`/s);
  expect(() => mysql(db)).toThrow(/not an object of Prisma 8/);
});
