/** Sends in the transactions of Sequelize and Prisma 8, and of Knex, TypeORM and Prisma on MariaDB and MySQL: what each library could get wrong. */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../../cli/terminal/polling.js";
import type { Store } from "../../../../../runtime/client.js";
import { HAS_LIBRARIES } from "../../../../combinations/client.js";
import { ORMS, type OrmClient, ormsOn } from "../../../../combinations/orm-clients.js";
import { createDatabase, type OwnedDatabase } from "../../../../combinations/provisioning.js";
import { Servers } from "../../../../combinations/servers.js";
import { join } from "../../../../fixture.js";
import { skipWithout } from "../../../../requirements.js";
import { gateSample, sample } from "../../../../sample.js";
import { SKIP } from "../../../../servers/sql-servers.js";
import { type Test, t } from "../../../../tap.js";

type Scene = {
  t: Test;
  name: string;
  client: OrmClient;
  owned: OwnedDatabase;
  queue: ReturnType<Store["queue"]>;
  send(id: string, transaction: object): Promise<unknown>;
  /** Resolves with the data of the jobs that were committed since its last call. */
  drained(): Promise<unknown[]>;
};

const NO_LIBRARIES = skipWithout("A client library of npm run examples:install", HAS_LIBRARIES);
const UNDO = new Error("roll back");
const ENDED = { code: "invalid", message: /not an open transaction/ };
/** The first three texts stand in the statements of MariaDB and MySQL as they are. */
const TEXTS = [':name ":other" :1', 'a " :name', "@a -- /* ; #", "? ?? \\? $1 $$ $name 'x' \u{1F375}"];
/** Each of these options changes what a raw query of the application does. */
const OPTIONS: Record<string, object> = {
  Sequelize: { retry: { max: 3, match: [], backoffBase: 1 }, query: { plain: true } },
  Knex: { postProcessResponse: () => "changed" },
};
// The driver `pg` warns of any two queries that wait for one client.
process.removeAllListeners("warning");
const servers = new Servers();
t.teardown(() => servers.stop());

async function checkTexts({ t, client, queue, drained }: Scene): Promise<void> {
  await client.begin(async (transaction) => {
    for (const id of TEXTS) await queue.send(id, { id, group: id, transaction });
    const ids = [...TEXTS, "new", "new"];
    const answers = await Promise.all(ids.map((id) => queue.trySend(id, { id, transaction })));
    t.same(answers.filter(Boolean), ["new"], "trySend recognizes each text");
  });
  t.same(await drained(), [...TEXTS, "new"].sort());
}

async function checkScopes({ t, name, client, send, drained }: Scene): Promise<void> {
  let [outer, inner] = [{}, {}];
  await client.begin(async (tx) => {
    outer = tx;
    await t.rejects(
      client.nest(tx, (nested) => send("undone", nested).then(() => Promise.reject(UNDO))),
      UNDO,
    );
    await client.nest(tx, (nested) => {
      inner = nested;
      return send("nested", nested);
    });
    // In TypeORM, a nested transaction has the object of the outer one.
    if (inner !== outer) await t.rejects(send("after the nested one", inner), ENDED);
    await send("outer", tx);
  });
  await client.begin(async () => {
    for (const ended of [outer, inner]) await t.rejects(send("in the next transaction", ended), ENDED);
  });
  const root = { code: "invalid", message: new RegExp(`root object of ${name.split(" ")[0]}`) };
  await t.rejects(send("root", client.db), root);
  await client.begin(async (tx) => {
    await client.run(tx, "commit");
    await t.rejects(send("in autocommit mode", tx), ENDED);
  });
  t.same(await drained(), ["nested", "outer"]);
}

/** The outer transaction of an unmanaged one may end first. Its connection then serves the next transaction. */
async function checkUnmanaged({ t, client: { db }, send, drained }: Scene): Promise<void> {
  for (const ending of ["rollback", "commit"]) {
    const transaction = await db.transaction();
    const nested = await db.transaction({ transaction });
    await send(ending, transaction);
    await transaction[ending]();
    await db.transaction(() => t.rejects(send("orphan", nested), ENDED));
  }
  t.same(await drained(), ["commit"]);
}

/** Prisma runs the queries of one turn as a batch, and needs a second query for the answer of `trySend`. */
async function checkUnawaited({ t, client, queue, drained }: Scene): Promise<void> {
  for (const last of ["select 1", "select missing"]) {
    for (let lead = -1; lead < 8; lead += 1) {
      let answer: Promise<unknown> | undefined;
      await client.begin(async (transaction) => {
        if (lead < 0) await Promise.race([client.run(transaction, last), undefined]);
        answer = queue.trySend("job", { id: `${last} ${lead}`, transaction }).then(() => "sent", String);
        for (let count = 0; count < lead; count += 1) await client.run(transaction, "select 1");
        await Promise.allSettled([client.run(transaction, last)]);
      });
      const [said, isStored] = [await answer, (await drained()).length > 0];
      t.match(said, isStored ? /^sent$|may contain/ : /has written nothing/, `${last} after ${lead} statements`);
    }
  }
}

/** These calls need several requests, and the commit comes after each of them in turn. */
async function checkOvertaken({ t, client, queue, drained }: Scene): Promise<void> {
  const calls = {
    sendMany: (transaction: object) => queue.sendMany([{ data: 1 }, { data: 2 }], { transaction }),
    replace: (transaction: object, id: string) => queue.send(1, { id, replace: true, transaction }),
  };
  for (const [name, call] of Object.entries(calls)) {
    let said = "";
    for (let lead = 0; said !== "sent"; lead += 1) {
      let answer = Promise.resolve("");
      await client.begin(async (tx) => {
        answer = call(tx, `overtaken ${lead}`).then(() => "sent", String);
        for (let count = 0; count < lead; count += 1) await client.run(tx, "select 1");
      });
      said = await answer;
      const expected = (await drained()).length > 0 ? /^sent$|may contain/ : /not an open transaction/;
      if (!t.match(said, expected, `${name} after ${lead} statements`)) break;
    }
  }
}

/** The runner has no connection yet, and would never release a second one. */
async function checkUnstarted({ t, client: { db }, send, drained }: Scene): Promise<void> {
  const runner = db.createQueryRunner();
  const { driver } = db;
  const obtain = driver.obtainMasterConnection.bind(driver);
  let [checkouts, connection]: [number, unknown] = [0, undefined];
  driver.obtainMasterConnection = () => {
    checkouts += 1;
    connection ??= obtain();
    return connection;
  };
  await Promise.allSettled([runner.startTransaction(), send("early", runner)]);
  await runner.rollbackTransaction().finally(() => runner.release());
  driver.obtainMasterConnection = obtain;
  t.same([checkouts, await drained()], [1, []], "a send takes no connection of its own");
}

/** Other versions may lack the undocumented members that tell when a transaction has ended. */
async function checkOtherVersion({ t, name, client, send, drained }: Scene): Promise<void> {
  const scope = Symbol.for("prisma.client.transaction.scope_context");
  const sequelize = Object.create(client.db, { constructor: { value: { version: "5.22.5" } } });
  const [key, value, message] = name.startsWith("Prisma")
    ? [scope, undefined, /does not recognize this Prisma transaction/]
    : ["sequelize", sequelize, /another version of Sequelize than 6, which Ayes does not support/];
  const other = (tx: object) => new Proxy(tx, { get: (_, asked) => (asked === key ? value : Reflect.get(tx, asked)) });
  await client.begin((tx) => t.rejects(send("other version", other(tx)), { code: "invalid", message }));
  t.same(await drained(), []);
}

/** A hook delays each query by less than the one before. Replacing a finished job needs two statements in their order. */
async function checkSlowHooks({ t, name, client, queue, drained }: Scene): Promise<void> {
  let count = 0;
  const beforeQuery = () => sleep(6 - 2 * (count++ % 4));
  if (name.startsWith("Sequelize")) client.db.addHook("beforeQuery", beforeQuery);
  else client.db.subscribers.push({ beforeQuery });
  await client.begin(async (transaction) => {
    const sends = TEXTS.map((id) => queue.send(id, { id, replace: true, transaction }));
    await Promise.all([...sends, ...TEXTS.map(() => client.run(transaction, "select 1"))]);
  });
  t.same(await drained(), TEXTS.toSorted());
}

/** The server rolls back the lighter transaction, and its session continues in autocommit mode. */
async function checkDeadlock(
  { t, name, client, owned, send, drained }: Scene,
  loser: "send" | "update",
): Promise<void> {
  const rival = await ORMS["Knex over mysql2"].open({ address: owned.address, connections: 1, decides: true });
  const [id, row] = [`contended by ${loser}`, { id: `${name} ${loser}`, item: "tea" }];
  const heavy = await rival.db.transaction();
  await client.transact(row, []);
  const rows = Array.from({ length: 50 }, (_, place) => `('${row.id} ${place}', '')`);
  await rival.run(heavy, `insert into orders values ${rows}`);
  const [lockRow, lockJob] = [(tx: object) => client.update(tx, row), (tx: object) => send(id, tx)];
  let outcomes: PromiseSettledResult<unknown>[] = [];
  await (loser === "send" ? lockJob(heavy) : rival.update(heavy, row));
  const losing = client.begin(async (tx) => {
    await (loser === "send" ? lockRow(tx) : lockJob(tx));
    const blocked = loser === "send" ? rival.update(heavy, row) : lockJob(heavy);
    const waits = "show status like 'Innodb_row_lock_current_waits'";
    await until("the rival waits", async () => Number(Object((await owned.query(waits))[0]).Value) > 0);
    outcomes = await Promise.allSettled([loser === "send" ? lockJob(tx) : lockRow(tx), send("behind it", tx), blocked]);
    throw UNDO;
  });
  await t.rejects(losing, UNDO);
  await heavy.rollback().finally(() => rival.close());
  t.match(outcomes, [{ status: "rejected" }, { status: "rejected" }, { status: "fulfilled" }], `the ${loser} loses`);
  const own = { Sequelize: { parent: { errno: 1213 } }, Prisma: { code: "P2034" } }[name.split(" ")[0] ?? ""];
  if (loser === "send") t.match(outcomes[0], { reason: own ?? { errno: 1213 } }, "with the library's own error");
  t.same(await drained(), []);
}

async function checkAll(scene: Scene, database: string): Promise<void> {
  const { name } = scene;
  await checkTexts(scene);
  await checkScopes(scene);
  await checkOvertaken(scene);
  if (name.startsWith("TypeORM")) await checkUnstarted(scene);
  if (/^(Sequelize|Prisma over)/.test(name)) await checkOtherVersion(scene);
  if (name.startsWith("Prisma over")) await checkUnawaited(scene);
  if (name.startsWith("Sequelize")) await checkUnmanaged(scene);
  if (database !== "PostgreSQL") for (const loser of ["send", "update"] as const) await checkDeadlock(scene, loser);
  if (/^(Sequelize|TypeORM)/.test(name)) await checkSlowHooks(scene);
}

async function sceneOf(t: Test, name: string, client: OrmClient, owned: OwnedDatabase): Promise<Scene> {
  const app = await join({ db: client.store() }, { aborts: "throw", log: () => undefined });
  t.teardown(() => app.close().then(() => client.close()));
  const queue = app.queue(name.replaceAll(" ", "-"));
  const drained = async () => {
    const seen: unknown[] = [];
    await queue.drain(({ data }) => void seen.push(data));
    return seen.sort();
  };
  return {
    t,
    name,
    client,
    owned,
    queue,
    drained,
    send: async (id, transaction) => queue.send(id, { id, transaction }),
  };
}

for (const database of gateSample(["PostgreSQL", ...sample(["MariaDB", "MySQL"] as const)] as const, {
  first: 1,
  outerStride: 2,
})) {
  t.test(database, { skip: NO_LIBRARIES || SKIP[database] }, async (t) => {
    const owned = await createDatabase(servers, { side: "first", database, role: "decides" });
    t.teardown(() => owned.close());
    const options = { address: owned.address, connections: 1, decides: true };
    for (const [name, open] of ormsOn(database, true)) {
      await t.test(name, async (t) => {
        const driver = OPTIONS[name.split(" ")[0] ?? ""] ?? {};
        await checkAll(await sceneOf(t, name, await open({ ...options, driver }), owned), database);
      });
    }
    if (database !== "MySQL") return;
    await t.test("Prisma is refused", async (t) => {
      const { client, send, drained } = await sceneOf(
        t,
        "Prisma",
        await ORMS["Prisma over mariadb"].open(options),
        owned,
      );
      const refusal = {
        code: "invalid",
        message: /Prisma, which Ayes does not support on MySQL\. This call has written nothing/,
      };
      await client.begin((tx) => t.rejects(send("refused", tx), refusal));
      t.same(await drained(), []);
    });
  });
}
