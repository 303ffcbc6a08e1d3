/** A transaction with sends makes no other send or commit wait, while it is open and while it commits. The plain driver is the judge. */

import { Pool } from "pg";
import { until } from "../../../cli/terminal/polling.js";
import type { Store } from "../../../runtime/client.js";
import { join } from "../../fixture.js";
import { skipWithout } from "../../requirements.js";
import { gateSample } from "../../sample.js";
import { MariadbServer } from "../../servers/mariadb-server.js";
import { MysqlServer } from "../../servers/mysql-server.js";
import { PostgresServer } from "../../servers/postgres-server.js";
import { type Test, t } from "../../tap.js";
import { type Client, type ClientOptions, HAS_LIBRARIES, type Library } from "../client.js";
import { mysql2Client } from "../mysql-clients.js";
import { ormsOn } from "../orm-clients.js";
import { pgClient } from "../postgres-clients.js";
import { mysqlSubject } from "./mysql.js";
import { POSTGRES } from "./postgres.js";

const NO_LIBRARIES = skipWithout("A client library of npm run examples:install", HAS_LIBRARIES);
/** Any number of writers can hold these modes of a table at the same time. */
const EXCLUSIVE_LOCKS = `select distinct locktype || ' ' || mode as lock from pg_locks join pg_stat_activity using (pid)
  where application_name = 'holder'
    and not (locktype = 'relation' and mode in ('AccessShareLock', 'RowShareLock', 'RowExclusiveLock')) order by 1`;
/** No standby exists, so such a commit stays open with all its locks until its wait is cancelled. */
const HOLDING = "select set_config('application_name', 'holder', true), set_config('synchronous_commit', 'on', true)";
const STALLED = "from pg_stat_activity where wait_event = 'SyncRep'";

let ids = 0;

/** The queue and the group are the same in all transactions, and only the ids differ. */
function everyKind(): object[] {
  const id = (): string => `id-${++ids}`;
  return [{}, { id: id() }, { group: "one" }, { id: id(), group: "one" }, { id: id(), replace: true }, { delayMs: 1 }];
}

async function sendEveryKind(app: Store, transaction?: object): Promise<void> {
  for (const options of everyKind()) await app.send("mails", 0, { ...options, ...(transaction && { transaction }) });
}

async function start(t: Test, library: Library, options: Pick<ClientOptions, "address" | "variables">) {
  const client = (await library({ ...options, decides: true, connections: 3 })) as Client;
  const app = await join({ db: client.store() }, { aborts: "throw", log: () => undefined });
  t.teardown(() => app.close().then(() => client.close()));
  await app.send("creates-the-tables", 0);
  return { client, app, begin: async (work: (tx: object) => Promise<void>) => client.begin?.(work) };
}

t.test("PostgreSQL", { skip: POSTGRES.skip || NO_LIBRARIES }, async (t) => {
  const settings = { max_prepared_transactions: 0, synchronous_commit: "local", synchronous_standby_names: "missing" };
  const server = await PostgresServer.start(settings);
  const admin = new Pool(server.options);
  t.teardown(() => admin.end().then(() => server.stop()));
  await admin.query("create table outbox (id bigserial primary key, data text)");
  const other = await start(t, pgClient, { address: server.options, variables: { lock_timeout: "5s" } });

  /** Resolves with the locks. It rejects if another transaction has to wait for one of them. */
  const observe = async (): Promise<unknown[]> => {
    await other.begin(async (tx) => {
      await sendEveryKind(other.app, tx);
      // A commit that notifies needs the one lock that all databases of a server share.
      await other.client.run(tx, "notify audit");
    });
    await sendEveryKind(other.app);
    return (await admin.query(EXCLUSIVE_LOCKS)).rows;
  };
  const observeCommit = async (committing: Promise<unknown>): Promise<unknown[]> => {
    const isStalled = async () => (await admin.query(`select ${STALLED}`)).rowCount === 1;
    await Promise.race([committing, until("the commit waits for the standby", isStalled)]);
    return observe().finally(() => admin.query(`select pg_cancel_backend(pid) ${STALLED}`).then(() => committing));
  };

  for (const [name, library] of gateSample(Object.entries(POSTGRES.libraries))) {
    await t.test(name, async (t) => {
      const { app, client, begin } = await start(t, library, { address: server.options });
      const locksOf = async (write: (tx: object) => unknown) => {
        let open: unknown[] = [];
        const committing = await observeCommit(
          begin(async (tx) => {
            await client.run(tx, HOLDING);
            await write(tx);
            open = await observe();
          }),
        );
        return { open, committing };
      };
      const plain = await locksOf((tx) => client.run(tx, "insert into outbox (data) values ('mail')"));
      t.ok(plain.open.length > 0 && plain.committing.length > 0, "the locks of the plain insert are seen");
      t.same(await locksOf((tx) => sendEveryKind(app, tx)), plain, "with { transaction }");
      const inFunction = (kinds: readonly object[]) =>
        app.transaction(async (t) => {
          await client.run(await t.join("db"), HOLDING);
          for (const options of kinds) t.send("mails", 0, options);
        });
      const ungrouped = everyKind().filter((options) => !("group" in options));
      t.same(await observeCommit(inFunction(ungrouped)), plain.committing, "with t.send");
      // Commits of Ayes that send to one group take turns, so that they number their jobs in the order of their commits.
      await t.resolves(observeCommit(inFunction([{ group: "two" }])), "with t.send to another group");
    });
  }
});

for (const [product, Server] of [
  ["MariaDB", MariadbServer],
  ["MySQL", MysqlServer],
] as const) {
  const { skip, libraries } = mysqlSubject(product);
  t.test(product, { skip: skip || NO_LIBRARIES }, async (t) => {
    const server = await Server.start();
    t.teardown(() => server.stop());
    const address = server.options;
    const other = await start(t, mysql2Client, { address, variables: { innodb_lock_wait_timeout: "5" } });
    const first = product === "MariaDB" ? 0 : 1;
    for (const [name, library] of gateSample([...Object.entries(libraries), ...ormsOn(product)], { first })) {
      await t.test(name, async (t) => {
        const { app, begin } = await start(t, library, { address });
        await begin(async (tx) => {
          await sendEveryKind(app, tx);
          await t.resolves(other.begin((transaction) => sendEveryKind(other.app, transaction)));
          await t.resolves(sendEveryKind(other.app));
        });
      });
    }
  });
}
