/** Six instances draw invoice numbers from one key in PostgreSQL, compared with one caller and with `select ... for update`. */

import { Pool } from "pg";
import { join, postgres } from "../../../runtime/client.js";
import { type Row, ratio } from "../applications.js";
import { inTurn } from "../in-turn.js";
import { PUT, SEND, withDatabases } from "./servers.js";

const INSTANCES = 6;
const WARM_UP = 2000;

async function drawByHand(pool: Pool): Promise<void> {
  const client = await pool.connect();
  await client.query("begin");
  const { rows } = await client.query("select value from counts where name = 'next' for update");
  const number = Number(rows[0].value) + 1;
  await client.query("update counts set value = $1 where name = 'next'", [number]);
  await client.query(PUT, [`invoice/${number}`, '"tea"']);
  await client.query(SEND, [number]);
  await client.query("commit");
  client.release();
}

async function startInstance({ options }: Pool) {
  const pool = new Pool({ ...options, max: 10 });
  return { pool, app: await join({ db: postgres(pool) }, { aborts: "throw" }) };
}

export function hotKeyRows(rounds: number, forMs: number): Promise<Row[]> {
  return withDatabases(0, async ({ pg }) => {
    await pg.query("insert into counts values ('next', 0)");
    const instances = await Promise.all(Array.from({ length: INSTANCES }, () => startInstance(pg)));
    const instanceOf = (count: number) => instances[count % INSTANCES] as (typeof instances)[number];
    let [calls, runs] = [0, 0];
    const ayes = (count: number) => {
      calls += 1;
      return instanceOf(count).app.transaction(async (t) => {
        runs += 1;
        const number = ((await t.get<number>("next")).value ?? 0) + 1;
        t.put("next", number);
        t.put(`invoice/${number}`, "tea");
        t.send("mails", number);
      });
    };
    const hand = (count: number) => drawByHand(instanceOf(count).pool);
    const rows: Row[] = [];
    for (const atOnce of [1, INSTANCES, 8 * INSTANCES]) {
      [calls, runs] = [0, 0];
      const measured = await inTurn({ ayes, hand }, { atOnce, rounds, forMs, warmUp: WARM_UP });
      const row = ratio(
        `one key / select for update, ${atOnce} at a time`,
        measured.ayes.rate,
        measured.hand.rate,
        atOnce === INSTANCES ? 0.11 : 0.22,
      );
      rows.push({ ...row, of: `${row.of}; ${(runs / calls).toFixed(1)} runs for each commit` });
    }
    for (const { app, pool } of instances) await app.close().then(() => pool.end());
    return rows;
  });
}
