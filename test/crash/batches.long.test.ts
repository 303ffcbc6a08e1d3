/** An application is killed while its writes commit in batches. No acknowledged write is lost, and none is half done or done twice. */

import { setTimeout as sleep } from "node:timers/promises";
import { Pool } from "pg";
import { postgres, type ReturningStore } from "../../runtime/client.js";
import { join, open } from "../fixture.js";
import { nextRandom } from "../random.js";
import { rounds } from "../sample.js";
import { NO_POSTGRES, PostgresServer } from "../servers/postgres-server.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";
import { runChild } from "./kill-loop.js";

const PROGRAM = new URL("./batches-program.js", import.meta.url);
const CALLERS = Array.from({ length: 32 }, (_, caller) => caller);

async function survivesKills(t: Test, args: string[], reopen: () => Promise<ReturningStore>) {
  let counts = CALLERS.map(() => 0);
  for (let round = 1; round <= rounds(3, 40); round += 1) {
    const { lines, signal } = await runChild<{ caller: number; txn: string }>(PROGRAM, [`${CALLERS.length}`, ...args], {
      killWhen: ({ length }) => length >= 300,
      killDelay: () => sleep(20 * nextRandom()),
    });
    const commits = new Set(lines.map(({ txn }) => txn)).size;
    t.ok(signal === "SIGKILL" && commits < lines.length / 2, `${lines.length} writes in ${commits} commits`);
    await using app = await reopen();
    const entries = await app.read<number>(
      ["left", "right"].flatMap((side) => CALLERS.map((caller) => [side, caller])),
    );
    const left = entries.map(({ value = 0 }) => value);
    t.same(left.splice(CALLERS.length), left, "both keys of each write agree");
    const unacknowledged = left.map(
      (count, at) => count - (counts[at] ?? 0) - lines.filter((one) => one.caller === at).length,
    );
    t.same(new Set([0, 1, ...unacknowledged]), new Set([0, 1]), "at most the last write of a caller was not reported");
    counts = left;
  }
}

t.test("an embedded cluster", (t) => {
  const data = temporaryFolder(t);
  return survivesKills(t, [data], () => open({ data }));
});

t.test("PostgreSQL", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start();
  const pool = new Pool({ ...server.options, application_name: "test" });
  t.teardown(() => pool.end().then(() => server.stop()));
  await survivesKills(t, ["", JSON.stringify(server.options)], async () => {
    // The sessions of the killed process may still be committing.
    const others = "pg_stat_activity where backend_type = 'client backend' and application_name <> 'test'";
    await pool.query(`select pg_terminate_backend(pid, 60000) from ${others}`);
    return join({ db: postgres(pool) });
  });
});
