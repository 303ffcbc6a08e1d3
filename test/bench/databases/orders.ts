/**
 * The path of an order, eight at once: a row, a key, a counter and a job that is sent, and where there is a cluster a small file.
 * Beside them the same by hand, in one PostgreSQL with its default settings and an outbox table.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join as joinPath } from "node:path";
import type { PoolClient } from "pg";
import { connect, join, mysql, open, postgres, type Transaction } from "../../../runtime/client.js";
import { startAyes } from "../../cli/ayes.js";
import { freePorts } from "../../contract/ports.js";
import { type Row, ratio } from "../applications.js";
import { costOf, inTurn, type Work } from "../in-turn.js";
import { byHand, COUNT, INSERT, type Pools, PUT, SEND, withDatabases } from "./servers.js";

const AT_ONCE = 8;
const WARM_UP = 15_000;
const PRODUCTS = 100;
const FLOORS = [
  ["join", "join, one database", 0.24],
  ["two", "join, two databases", 0.09],
  ["open", "open, with a file", 0.15],
  ["connect", "connect, with a file", 0.12],
] as const;

export function orderRows(rounds: number, forMs: number): Promise<Row[]> {
  return withDatabases(0, async (pools) => {
    const trips = new RoundTrips(pools);
    const { works, close } = await worksIn(pools);
    const measured = await inTurn(trips.counting(works), { atOnce: AT_ONCE, rounds, forMs, warmUp: WARM_UP });
    await close();
    const cost = (kind: keyof typeof works) => `${costOf(measured[kind])}, ${trips.of(kind)} round trips to databases`;
    const rows = FLOORS.map(([kind, name, least]) => {
      const row = ratio(`an order: ${name} / by hand`, measured[kind].rate, measured.hand.rate, least);
      return { ...row, of: `${row.of}; ${cost(kind)}` };
    });
    return [{ name: "orders/s by hand", value: measured.hand.rate, bound: "", holds: true, of: cost("hand") }, ...rows];
  });
}

async function worksIn({ pg, maria }: Pools) {
  const folder = mkdtempSync(joinPath(tmpdir(), "ayes-orders-"));
  const [port] = await freePorts(1);
  const server = await startAyes(folder, ["up", "--data", "data", "--port", String(port)]);
  const how = { aborts: "throw" } as const;
  const one = await join({ orders: postgres(pg) }, how);
  const two = await join({ orders: postgres(pg), stock: mysql(maria) }, how);
  const opened = await open({ temporary: true, stores: { orders: postgres(pg) }, ...how });
  const connected = await connect(`http://127.0.0.1:${port}`, { stores: { orders: postgres(pg) }, ...how });
  const withFile = (shop: typeof opened) => (count: number) =>
    shop.transaction(async (t) => {
      await order(t, await t.join("orders"), count);
      await t.files.write(`invoices/${count}.txt`, "1 x tea");
    });
  const works = {
    hand: (count: number) =>
      byHand(
        pg,
        [PUT, `sold/${count}`, JSON.stringify({ at: count })],
        [COUNT, `count/${count % PRODUCTS}`],
        [SEND, JSON.stringify({ order: count })],
      ),
    join: (count: number) => one.transaction(async (t) => order(t, await t.join("orders"), count)),
    two: (count: number) =>
      two.transaction(async (t) => {
        const [orders, stock] = await Promise.all([t.join("orders"), t.join("stock")]);
        await Promise.all([order(t, orders, -count), stock.query(INSERT)]);
      }),
    open: withFile(opened),
    connect: withFile(connected),
  };
  const close = async () => {
    for (const shop of [one, two, opened, connected]) await shop.close();
    await server.stop();
    rmSync(folder, { recursive: true });
  };
  return { works, close };
}

async function order(t: Pick<Transaction, "put" | "add" | "send">, orders: PoolClient, count: number): Promise<void> {
  await orders.query(INSERT);
  t.put(["sold", count], { at: count });
  t.add(["count", count % PRODUCTS], 1);
  t.send("mail", { order: count });
}

/** Counts the messages that connections of the pools send, for the kind of work that ran last. */
class RoundTrips {
  readonly #counts = new Map<string, { calls: number; trips: number }>();
  #current = { calls: 0, trips: 0 };

  constructor({ pg, maria }: Pools) {
    const counted = new WeakSet<object>();
    const count = (connection: object) => {
      if (counted.has(connection)) return;
      counted.add(connection);
      const query = Reflect.get(connection, "query");
      Reflect.set(connection, "query", (...given: unknown[]) => {
        this.#current.trips += 1;
        return Reflect.apply(query, connection, given);
      });
    };
    pg.on("acquire", count);
    maria.on("acquire", count);
  }

  counting<Kind extends string>(works: Record<Kind, Work>): Record<Kind, Work> {
    const counting = Object.entries<Work>(works).map(([kind, work]): [string, Work] => {
      const counts = { calls: 0, trips: 0 };
      this.#counts.set(kind, counts);
      const counted: Work = (count) => {
        this.#current = counts;
        counts.calls += 1;
        return work(count);
      };
      return [kind, counted];
    });
    return Object.fromEntries(counting) as Record<Kind, Work>;
  }

  of(kind: string): string {
    const { calls = 0, trips = 0 } = this.#counts.get(kind) ?? {};
    return (trips / calls).toFixed(1);
  }
}
