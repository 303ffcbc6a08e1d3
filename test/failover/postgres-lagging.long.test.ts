/**
 * The synchronous standby of PostgreSQL is lost in the middle of a commit, and is later promoted without that commit. The primary has
 * reported a success all the same, because the session did not wait for the standby or stopped waiting.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { PoolConfig } from "pg";
import { until } from "../../cli/terminal/polling.js";
import { gateSample } from "../sample.js";
import { NO_POSTGRES } from "../servers/postgres-server.js";
import { t } from "../tap.js";
import { ReplicatedPostgres, SinglePostgres } from "./postgres.js";
import { type Order, Shop } from "./shop.js";

/** `lostBefore` is the statement that the standby misses. With `cancels`, an operator cancels its wait. */
type Lag = { decides: "failing" | "other"; lostBefore: RegExp; pool?: PoolConfig; cancels?: boolean };

const LOCAL: PoolConfig = { options: "-c synchronous_commit=local" };
const LAGS: Readonly<Record<string, Lag>> = {
  // Ayes waits five seconds for COMMIT PREPARED, so this timeout comes first.
  "statement_timeout ends the wait of COMMIT PREPARED": {
    decides: "other",
    lostBefore: /commit prepared/,
    pool: { statement_timeout: 4000 },
  },
  "an operator cancels the wait of COMMIT PREPARED": { decides: "other", lostBefore: /commit prepared/, cancels: true },
  "an operator cancels the wait of PREPARE": { decides: "other", lostBefore: /prepare transaction/, cancels: true },
  "an operator cancels the wait of the decision": { decides: "failing", lostBefore: /\bcommit\b/, cancels: true },
  "synchronous_commit is local for COMMIT PREPARED": { decides: "other", lostBefore: /commit prepared/, pool: LOCAL },
  "synchronous_commit is local for PREPARE": { decides: "other", lostBefore: /prepare transaction/, pool: LOCAL },
  "synchronous_commit is local for the decision": { decides: "failing", lostBefore: /\bcommit\b/, pool: LOCAL },
};
/** Ayes forgets a decision a second after the commit. */
const FORGETTING_MS = 2500;
const WAITING =
  "from pg_stat_activity where wait_event = 'SyncRep' and query ~ 'prepare transaction|commit prepared|commit$'";
const ORDER: Order = { name: "late", hasIdempotencyKey: false };

for (const [name, { decides, lostBefore, pool, cancels }] of gateSample(Object.entries(LAGS))) {
  t.test(name, { skip: NO_POSTGRES }, async (t) => {
    const failing = await ReplicatedPostgres.start();
    t.teardown(() => failing.stop());
    const other = await SinglePostgres.start();
    t.teardown(() => other.stop());
    if (pool) failing.poolOptions = pool;
    const shop = await Shop.open({ failing, other }, { entry: "join", decides, keys: "other" });
    t.teardown(() => shop.close());
    t.equal(await shop.place({ name: "first", hasIdempotencyKey: false }), "committed");

    let isLost = false;
    const action = async (): Promise<void> => {
      await failing.killStandby();
      isLost = true;
    };
    failing.address.breakAt({ statement: lostBefore, moment: "before", marker: Shop.markerOf(ORDER), action });
    const answering = shop.place(ORDER);
    await until("the standby is lost", () => isLost);
    const cancel = async (): Promise<boolean> =>
      (await failing.query(`select pg_cancel_backend(pid) ${WAITING}`)).length > 0;
    if (cancels) await until("the wait is cancelled", cancel);
    await sleep((Number(pool?.statement_timeout) || 0) + FORGETTING_MS);

    await failing.killPrimary();
    await failing.restartStandby();
    await failing.promote();
    failing.moveAddress();
    const answer = await answering;
    t.same(await shop.unresolved(), [], "nothing stays prepared or in doubt");
    const contents = await shop.contents();
    t.strictSame(contents.failing.toSorted(), contents.other.toSorted(), "both databases have the same orders");
    const outcome = contents.other.some((attempt) => attempt.startsWith(ORDER.name)) ? "committed" : "aborted";
    t.ok(answer === outcome || answer === "unknown", `the answer "${answer}" fits the outcome "${outcome}"`);
  });
}
