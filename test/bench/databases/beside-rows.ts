/** A row and a key in one PostgreSQL: by `join`, and by hand in one transaction, one and many at a time. */

import { join, postgres } from "../../../runtime/client.js";
import { type Row, ratio } from "../applications.js";
import { costOf, inTurn } from "../in-turn.js";
import { byHand, INSERT, MANY, PUT, withDatabases } from "./servers.js";

const WARM_UP = 20_000;
const KEYS = 1000;

export function besideRows(rounds: number, forMs: number): Promise<Row[]> {
  return withDatabases(0, async ({ pg }) => {
    const shop = await join({ orders: postgres(pg) }, { aborts: "throw" });
    const writes = {
      joined: (count: number) =>
        shop.transaction(async (t) => {
          await (await t.join("orders")).query(INSERT);
          t.put(["sold", count % KEYS], { at: count });
        }),
      hand: (count: number) => byHand(pg, [PUT, `sold/${count % KEYS}`, JSON.stringify({ at: count })]),
    };
    const reads = {
      get: (count: number) => shop.get(["sold", count % KEYS]),
      select: (count: number) => pg.query("select value from sold where name = $1", [`sold/${count % KEYS}`]),
    };
    const many = await inTurn({ ...writes, ...reads }, { atOnce: MANY, rounds, forMs, warmUp: WARM_UP });
    const alone = await inTurn(writes, { atOnce: 1, rounds, forMs, warmUp: 0 });
    await shop.close();
    const rows = Object.entries({ one: alone, [MANY]: many }).map(([atOnce, { joined, hand }]) => {
      const row = ratio(`a row and a key / by hand, ${atOnce} at a time`, joined.rate, hand.rate, 0.25);
      return { ...row, of: `${row.of}; ${costOf(joined)} beside ${costOf(hand)}` };
    });
    return [...rows, ratio(`get / select, ${MANY} at a time`, many.get.rate, many.select.rate, 0.95)];
  });
}
