/** Every client library commits and rolls back a row with a job, in a transaction function and in a transaction of its own. */

import { isBuiltin } from "node:module";
import { Pool } from "pg";
import type { Client, ClientOptions, Library } from "../../combinations/client.js";
import { ruleAgainst } from "../../combinations/configurations.js";
import { load, outcomeOf, type Program, QUIET, type Scene, SLOW, type Untyped } from "../program.js";
import { BUN } from "./rejections.js";

const ORDERS = "create table orders (id varchar(100) primary key, item text)";

type Shop = Pick<Client<Untyped>, "store" | "transact" | "close"> & { insert: Client<Untyped>["insert"] | undefined };
type Query = (text: string) => Promise<unknown>;

/** A client without `insert` works only in the option `transaction`. */
async function order({ ayes, see }: Scene, name: string, client: Shop, expected = "done,done") {
  const app: Untyped = await ayes.join({ db: client.store(ayes) }, QUIET);
  const mails = app.queue("mails");
  await mails.send("welcome");
  for (const item of ["tea", "gin"]) {
    const check = () => {
      if (item === "gin") throw new Error("sold out");
    };
    const work = async (t: Untyped) => {
      await client.insert?.(await t.join("db"), { id: `${name}: joined ${item}`, item });
      t.put(name, item);
      t.send("mails", `joined ${item}`);
      check();
    };
    const send = (transaction: object) => mails.send(`own ${item}`, { transaction });
    const own = async () => client.transact({ id: `${name}: own ${item}`, item }, [send, check]);
    const outcomes = [await outcomeOf(app.transaction(work, SLOW)), await outcomeOf(own())];
    see(`${name} orders ${item}`, outcomes);
    if (item === "tea" && outcomes.join() !== expected) throw new Error(`${name} cannot commit: ${outcomes}`);
  }
  const mailed: string[] = [];
  await mails.drain(({ data }: Untyped) => void mailed.push(data));
  see(`${name} has left`, [(await app.get(name, SLOW)).value, mailed.sort()]);
  await app.close();
  await client.close();
}

/** The modules of the clients take a second to load, which the other programs are spared. */
async function orderWithAll(
  scene: Scene,
  database: "PostgreSQL" | "MariaDB" | "SQLite",
  address: Untyped,
  query: Query,
) {
  const { LIBRARIES } = await import("../../combinations/application.js");
  const { ormsOn } = await import("../../combinations/orm-clients.js");
  const options: ClientOptions = { address, decides: true, connections: 3 };
  await query(ORDERS);
  for (const [library, open] of Object.entries(LIBRARIES) as [keyof typeof LIBRARIES, Library][]) {
    if (ruleAgainst({ library, database }) || (library === "node:sqlite" && !isBuiltin(library))) continue;
    await order(scene, library, await open(options));
  }
  // Releases up to 0.7.0 refuse Prisma 8.
  for (const [name, open] of ormsOn(database, true).filter(([name]) => name !== "Prisma 8"))
    await order(scene, name, { ...(await open(options)), insert: undefined });
  scene.see("rows", await query("select id from orders order by id"));
}

export const LIBRARY_PROGRAMS = {
  "the clients of PostgreSQL commit and roll back": {
    needs: ["postgres"],
    run(scene) {
      const pool = new Pool(scene.postgres);
      return orderWithAll(scene, "PostgreSQL", scene.postgres, async (text) => (await pool.query(text)).rows);
    },
  },

  "the clients of MariaDB commit and roll back": {
    needs: ["mariadb"],
    run(scene) {
      const pool = load("mysql2/promise").createPool(scene.mariadb);
      return orderWithAll(scene, "MariaDB", scene.mariadb, async (text) => (await pool.query(text))[0]);
    },
  },

  "the clients of SQLite commit and roll back": {
    async run(scene) {
      const connect = (): Untyped => new (load("better-sqlite3"))("shop.db");
      const own = connect();
      const query: Query = async (text) => (text === ORDERS ? own.exec(text) : own.prepare(text).all());
      await orderWithAll(scene, "SQLite", { database: "shop.db" }, query);

      const { byHand, withTransact } = await import("../../combinations/client.js");
      const { kyselyStatements, plainStatements } = await import("../../combinations/query-builders.js");
      const { Kysely, SqliteDialect } = load("kysely");
      const over = (database: object): Untyped => new Kysely({ dialect: new SqliteDialect({ database }) });
      await order(scene, "Kysely", {
        ...withTransact<Untyped>(
          (work) => over(own).transaction().execute(work),
          kyselyStatements((tx: Untyped) => tx),
        ),
        store: () => scene.ayes.sqlite(connect, over),
        close: async () => scene.see("rows", await query("select id from orders where id like 'Kysely%'")),
      });

      const openLibsql = (): Untyped => new (load("libsql"))("libsql.db");
      const db = openLibsql();
      db.exec(ORDERS);
      await order(scene, "libsql", {
        ...withTransact<Untyped>(
          (work) =>
            byHand(
              (text) => db.exec(text),
              () => work(db),
              "begin immediate",
            ),
          plainStatements<Untyped>("question marks", (tx, text, values) => tx.prepare(text).run(...values)),
        ),
        store: () => scene.ayes.sqlite(openLibsql),
        close: () => scene.see("rows", db.prepare("select id from orders").raw().all()),
      });
    },
  },

  "PGlite commits and rolls back": {
    async run(scene) {
      const db = await (await import("../../servers/pglite-folder.js")).newPglite();
      const { pgliteClient } = await import("../../combinations/postgres-clients.js");
      await db.exec(ORDERS);
      await order(scene, "PGlite", pgliteClient(db, { decides: true } as ClientOptions));
      scene.see("rows", (await db.query("select id from orders order by id")).rows);
    },
  },

  "MikroORM commits and rolls back": {
    needs: ["postgres"],
    rows: "select id from orders order by id",
    async run(scene) {
      const pool = new Pool(scene.postgres);
      await pool.query(ORDERS);
      const { host, user, database: dbName } = scene.postgres;
      const options = {
        dbName,
        user,
        driverOptions: { host },
        discovery: { warnWhenNoEntities: false },
      };
      const orm = await load("@mikro-orm/postgresql").MikroORM.init(options);
      await order(scene, "MikroORM", {
        store: () => scene.ayes.postgres(pool),
        insert: undefined,
        transact: ({ id, item }, steps) =>
          orm.em.fork().transactional(async (em: Untyped) => {
            await em.execute("insert into orders values (?, ?)", [id, item]);
            for (const step of steps) await step(em.getTransactionContext());
          }),
        close: () => orm.close(),
      });
    },
  },

  "Bun's SQL commits and rolls back": {
    needs: ["postgres"],
    command: BUN,
    rows: "select id from orders order by id",
    async run(scene) {
      const { host, user: username, database } = scene.postgres;
      const sql = new (load("bun").SQL)({ adapter: "postgres", path: `${host}/.s.PGSQL.5432`, username, database });
      await sql.unsafe(ORDERS);
      const insert: Shop["insert"] = (tx, { id, item }) => tx`insert into orders values (${id}, ${item})`;
      // No release takes its transactions in the option `transaction`.
      await order(
        scene,
        "Bun",
        {
          store: () => scene.ayes.postgres(sql),
          insert,
          transact: (row, steps) =>
            sql.begin(async (tx: object) => {
              await insert(tx, row);
              for (const step of steps) await step(tx);
            }),
          close: () => sql.close(),
        },
        "done,invalid",
      );
    },
  },
} satisfies Record<string, Program>;
