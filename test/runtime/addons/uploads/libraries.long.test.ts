/** `keep` and `delete` in a transaction of each client library that `send` accepts. In PostgreSQL, that transaction has a tenant's role. */

import { writeFileSync } from "node:fs";
import { isBuiltin } from "node:module";
import { isSynchronous, libraryNameOf } from "../../../../runtime/addons/databases/application-transaction.js";
import { call, runKysely } from "../../../../runtime/addons/databases/library-objects.js";
import { LIBRARIES } from "../../../combinations/application.js";
import { type Client, HAS_LIBRARIES, type Step } from "../../../combinations/client.js";
import type { Database } from "../../../combinations/configurations.js";
import { type OrmClient, ormsOn } from "../../../combinations/orm-clients.js";
import { createDatabase, type OwnedDatabase } from "../../../combinations/provisioning.js";
import { Servers } from "../../../combinations/servers.js";
import { join } from "../../../fixture.js";
import { skipUnlessChosen, skipWithout } from "../../../requirements.js";
import { gateSample, sample, seed, takesAll } from "../../../sample.js";
import { SKIP } from "../../../servers/sql-servers.js";
import { type Test, t } from "../../../tap.js";
import { checkLateCalls } from "./late-calls.js";
import { ROLLBACK, Scene } from "./scene.js";

const NO_LIBRARIES = skipWithout("A client library of npm run examples:install", HAS_LIBRARIES);
const SKIPPED = { ...SKIP, SQLite: skipUnlessChosen("sqlite"), PGlite: skipUnlessChosen("pglite") };
/** The same libraries serve both, so the seeds take turns. */
const LEFT_OUT = !takesAll && ["MySQL", "MariaDB"][seed % 2];
const servers = new Servers();
t.teardown(() => servers.stop());

function databasesOf(library: string): Database[] {
  if (/sqlite/.test(library)) return library !== "node:sqlite" || isBuiltin(library) ? ["SQLite"] : [];
  return /mysql|mariadb/.test(library) ? ["MariaDB", "MySQL"] : ["PostgreSQL"];
}

for (const [database, skip] of Object.entries(SKIPPED) as [Database, string | false][]) {
  if (database === LEFT_OUT) continue;
  t.test(database, { skip: NO_LIBRARIES || skip }, async (t) => {
    const owned = await createDatabase(servers, { side: "first", database, role: "decides" });
    t.teardown(() => owned.close());
    if (database === "PostgreSQL") await owned.query("create role tenant; grant insert, select on orders to tenant");
    const libraries = Object.entries(LIBRARIES).filter(([name]) => databasesOf(name).includes(database));
    libraries.push(...ormsOn(database));
    const sampled: typeof libraries =
      database === "PGlite" ? [[database, owned.driver]] : sample(libraries, { outerStride: 2 });
    for (const [name, open] of gateSample(sampled, { stride: Math.min(2, sampled.length), outerStride: 4 })) {
      const client = (await open({ address: owned.address, decides: true, connections: 1 })) as Client;
      const first: Step[] = database === "PostgreSQL" ? [(tx) => client.run(tx, "set local role tenant")] : [];
      await t.test(name, (t) => check(t, client, owned, first));
      if (name === "Prisma" || "nest" in client)
        await t.test(`nested transactions of ${name}`, (t) => checkNested(t, client));
      await client.close();
    }
  });
}

async function check(t: Test, client: Client, { query }: OwnedDatabase, first: readonly Step[]): Promise<void> {
  await using app = await join({ db: client.store() }, { log: () => undefined });
  const scene = new Scene(app);
  const { uploads } = scene;
  const [old, key] = [await scene.kept(), await scene.write(), await scene.write()];
  const replace = async (id: string, ...last: Step[]): Promise<unknown> =>
    client.transact({ id: `${uploads.name} ${id}`, item: "picture" }, [
      ...first,
      (transaction) => uploads.keep(key, { transaction }),
      (transaction) => uploads.delete(old, { transaction }),
      ...last,
    ]);
  await t.rejects(
    replace("rolled back", () => {
      throw ROLLBACK;
    }),
    ROLLBACK,
  );
  await uploads.sweep();
  t.equal(scene.files().length, 3);
  await replace("committed");
  await t.rejects(replace("again"), { code: "not-found" });
  t.same(await scene.survivors(), [key]);
  t.same(await query(`select id from orders where id like '${uploads.name} %'`), [{ id: `${uploads.name} committed` }]);
  const pair = [await scene.write(), await scene.write()];
  const save = async (after: string[]): Promise<unknown> =>
    client.transact({ id: uploads.name, item: "gallery" }, [
      ...first,
      (transaction) => uploads.replace([key, "grün.png"], after, { transaction }),
    ]);
  const large = await uploads.reserve((id) => `grün/${id}`, { maxBytes: 1 });
  writeFileSync(`${scene.folder}/${large.key}`, "12");
  await t.rejects(save([...pair, large.key]), { code: "too-large" });
  await save(pair);
  const third = await scene.write();
  await app.transaction(async (tx) => uploads.replace(pair[0], third, { transaction: Object(await tx.join("db")) }));
  t.same(await scene.survivors(), [pair[1], third].sort());
  let [orders, isAsynchronous] = [0, false];
  const begin = (work: Step): unknown => client.transact({ id: `${uploads.name}-${++orders}`, item: "late" }, [work]);
  await begin((tx) => (isAsynchronous = !isSynchronous(tx)));
  // In some databases, `client.run` takes only the connection of the driver.
  const run = (tx: object, text: string): unknown => {
    // MySQL cannot prepare a SAVEPOINT, as `client.run` would over `mysql2/promise`.
    if (libraryNameOf(tx) === "mysql2 or mariadb" && "connection" in tx) return call(tx, "query", text);
    if (libraryNameOf(tx) === "Kysely") return runKysely(tx, text);
    return libraryNameOf(tx) === "Drizzle" ? call(tx, "execute", text) : client.run(tx, text);
  };
  if (isAsynchronous) await checkLateCalls(t, app, { begin, run, hidesSavepoints: client.hidesSavepoints });
}

async function checkNested(t: Test, client: Client): Promise<void> {
  await using app = await join({ db: client.store() }, { log: () => undefined });
  const scene = new Scene(app);
  const [old, key] = [await scene.kept(), await scene.write()];
  await client.transact({ id: `nested ${scene.uploads.name}`, item: "picture" }, [
    (tx) => failNested(tx, client, scene, old, key),
  ]);
  t.same(await scene.survivors(), [old]);
}

/** The rollback of a nested transaction can come after any statement of a call. */
async function failNested(tx: object, client: Client, { uploads }: Scene, old: string, key: string): Promise<void> {
  const { nest = (outer, work) => call(outer, "$transaction", work) as Promise<unknown> } =
    client as Partial<OrmClient>;
  for (const after of [null, key]) {
    for (let statements = 0; statements < 12; statements += 1) {
      let outcome: Promise<unknown> | undefined;
      const nested = nest(tx, async (transaction: object) => {
        outcome = Promise.allSettled([uploads.replace(old, after, { transaction })]);
        for (let count = 0; count < statements; count += 1) await client.run(transaction, "select 1");
        throw ROLLBACK;
      });
      await Promise.resolve(nested).catch((error) => (error === ROLLBACK ? outcome : Promise.reject(error)));
    }
  }
}
