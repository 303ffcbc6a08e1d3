/** Leaves a transaction with PostgreSQL unfinished, and keeps its application or its database away during an outage. */

import pg from "pg";
import { until } from "../../../cli/terminal/polling.js";
import { postgres } from "../../../runtime/client.js";
import { connect } from "../../fixture.js";
import { BreakpointProxy } from "../../servers/breakpoint-proxy.js";
import { PostgresServer } from "../../servers/postgres-server.js";
import type { Test } from "../../tap.js";
import { Child } from "../kill-loop.js";

export type Order = { canPrepare: boolean; away: "application" | "database" };

/** The transaction stops just after its commit point. The returned function brings both back, and checks that it is whole. */
export async function interruptOrder(t: Test, url: string, { canPrepare, away }: Order) {
  const server = await PostgresServer.start(canPrepare ? {} : { max_prepared_transactions: 0 });
  const proxy = await BreakpointProxy.to(server.socketPath);
  const options = { ...server.options, ...proxy.options };
  const pool = new pg.Pool(options).on("error", () => undefined);
  await pool.query("create table orders (item text)");
  const application = new Child(new URL("./order-program.js", import.meta.url), [url, JSON.stringify(options)]);
  t.teardown(async () => {
    await Promise.all([application.kill(), pool.end()]);
    proxy.close();
    await server.stop();
  });
  let isInterrupted = false;
  const stop = canPrepare
    ? ({ statement: /commit prepared/i, moment: "before" } as const)
    : ({ statement: /\bcommit\b/i, moment: "after" } as const);
  proxy.breakAt({
    ...stop,
    marker: "'tea'",
    async action({ cut }) {
      await (away === "application" ? application.kill() : server.killAll());
      cut();
      isInterrupted = true;
    },
  });
  await until("the order has passed its commit point", () => isInterrupted);
  const rowsOf = async (table: string) => (await pool.query(`select * from ${table}`)).rows;
  return async () => {
    if (away === "database") await server.restart();
    else t.equal((await rowsOf("pg_prepared_xacts")).length, Number(canPrepare), "nothing else has ended the branch");
    const app = await connect(
      url,
      away === "application" ? { stores: { orders: postgres(pool) }, log: () => undefined } : {},
    );
    try {
      await until("no branch is prepared", async () => (await rowsOf("pg_prepared_xacts")).length === 0);
      t.same([await rowsOf("orders"), (await app.get("order")).value], [[{ item: "tea" }], "tea"]);
      await until("the order is not in doubt", async () => (await app.doubt.list()).length === 0);
    } finally {
      await app.close();
    }
  };
}
