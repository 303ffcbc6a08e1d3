/** The ORMs whose transactions Ayes takes only in the option `transaction`. Their store is a plain pool of the driver. */

import { call, prisma8Plan } from "../../runtime/addons/databases/library-objects.js";
import { takesAll } from "../sample.js";
import { type Client, type ClientOptions, load, withTransact } from "./client.js";
import type { Database } from "./configurations.js";
import { mysql2Client } from "./mysql-clients.js";
import { pgClient } from "./postgres-clients.js";

type Untyped = ReturnType<typeof JSON.parse>;
type Work = (tx: object) => Promise<unknown>;
type Orm = {
  /** The root object. */
  db: Untyped;
  begin(work: Work): Promise<unknown>;
  /** Runs `work` in the library's own form of a savepoint. */
  nest(tx: object, work: Work): Promise<unknown>;
  query(tx: object, text: string, values?: string[]): Promise<unknown>;
  close(): unknown;
  hidesSavepoints?: true;
};
export type OrmClient = Omit<Client<object>, "begin"> & Pick<Orm, "db" | "begin" | "nest">;
/** `options.driver` has more options for the ORM. */
type Open = (options: ClientOptions) => Promise<OrmClient>;

const BOTH: readonly Database[] = ["MariaDB", "MySQL"];

export function sequelize(dialect: string, { address, connections, driver }: ClientOptions): Orm {
  const { user: username, socketPath, ...rest } = address;
  const dialectOptions = socketPath ? { socketPath, connectTimeout: 60_000 } : {};
  const settings = { ...rest, username, dialect, dialectOptions, pool: { max: connections }, logging: false };
  const db = new (load<Untyped>("sequelize").Sequelize)({ ...settings, ...driver });
  return {
    db,
    begin: (work) => db.transaction(work),
    nest: (transaction, work) => db.transaction({ transaction }, work),
    query: (transaction, text, replacements) => db.query(text, { transaction, replacements, type: "RAW" }),
    close: () => db.close(),
  };
}

function knex(client: string, { address, connections, driver }: ClientOptions): Orm {
  const connection = { ...address, connectTimeout: 60_000, namedPlaceholders: client === "mysql2" };
  const db = load<Untyped>("knex")({ client, connection, pool: { min: 0, max: connections }, ...driver });
  return {
    db,
    begin: (work) => db.transaction(work),
    nest: async (tx, work) => call(tx, "transaction", work),
    query: async (tx, text, values = []) => call(tx, "raw", text, values),
    close: () => db.destroy(),
  };
}

async function typeorm({ address: { user: username, ...address }, connections, driver }: ClientOptions): Promise<Orm> {
  const settings = { type: "mysql", ...address, username, poolSize: connections, ...driver };
  const db = await new (load<Untyped>("typeorm").DataSource)(settings).initialize();
  return {
    db,
    begin: (work) => db.transaction(work),
    nest: async (tx, work) => call(tx, "transaction", work),
    query: async (tx, text, values) => call(tx, "query", text, values),
    close: () => db.destroy(),
  };
}

function prisma({ address, connections }: ClientOptions): Orm {
  const pool = { ...address, connectionLimit: connections, acquireTimeout: 60_000, connectTimeout: 30_000 };
  const adapter = new (load<Untyped>("@prisma/adapter-mariadb").PrismaMariaDb)(pool);
  const transactionOptions = { maxWait: 60_000, timeout: 60_000 };
  const db = new (load<Untyped>("shop-prisma-client").PrismaClient)({ adapter, transactionOptions });
  return {
    db,
    begin: (work) => db.$transaction(work),
    nest: async (tx, work) => call(tx, "$transaction", work),
    query: async (tx, text, values = []) => call(tx, "$executeRawUnsafe", text, ...values),
    close: () => db.$disconnect(),
    hidesSavepoints: true,
  };
}

function prisma8({ address, connections }: ClientOptions): Orm {
  const { defineContract, postgres15, postgresDriver } = load<Untyped>("@prisma/orm-postgres/contract-builder");
  const contract = defineContract({ requiredCapabilities: [...postgres15, ...postgresDriver] }, () => ({ models: {} }));
  const pool = new (load<Untyped>("pg").Pool)({ ...address, max: connections });
  const db = load<Untyped>("@prisma/orm-postgres/runtime").default({
    contract,
    pg: pool,
    verifyContractSignature: false,
  });
  return {
    db,
    begin: (work) => db.transaction(work),
    nest: async (tx, work) => call(tx, "transaction", work),
    query: async (tx, text, values = []) => call(tx, "execute", prisma8Plan(tx, text.split("?"), values)),
    close: () => db.close().then(() => pool.end()),
  };
}

function beside(
  driver: (options: ClientOptions) => Client<never>,
  open: (options: ClientOptions) => Orm | Promise<Orm>,
): Open {
  return async (options) => {
    const [plain, { begin, query, close, ...rest }] = [driver({ ...options, driver: {} }), await open(options)];
    const statements = withTransact<object>(begin, {
      insert: (tx, { id, item }) => query(tx, "insert into orders values (?, ?)", [id, item]),
      update: (tx, { id, item }) => query(tx, "update orders set item = ? where id = ?", [item, id]),
      run: (tx, text) => query(tx, text),
    });
    return { ...plain, ...statements, ...rest, begin, close: () => Promise.all([close(), plain.close()]) };
  };
}

export const ORMS = {
  "Sequelize over pg": { on: ["PostgreSQL"], open: beside(pgClient, (options) => sequelize("postgres", options)) },
  "Prisma 8": { on: ["PostgreSQL"], open: beside(pgClient, prisma8) },
  "Sequelize over mysql2": { on: BOTH, open: beside(mysql2Client, (options) => sequelize("mysql", options)) },
  "Sequelize over mariadb": { on: ["MariaDB"], open: beside(mysql2Client, (options) => sequelize("mariadb", options)) },
  "Knex over mysql2": { on: BOTH, open: beside(mysql2Client, (options) => knex("mysql2", options)) },
  "Knex over mysql": { on: ["MariaDB"], open: beside(mysql2Client, (options) => knex("mysql", options)) },
  "Knex over mariadb": { on: ["MariaDB"], open: beside(mysql2Client, (options) => knex("mariadb", options)) },
  "TypeORM over mysql2": { on: BOTH, open: beside(mysql2Client, typeorm) },
  "Prisma over mariadb": { on: ["MariaDB"], open: beside(mysql2Client, prisma) },
} satisfies Record<string, { on: readonly Database[]; open: Open }>;

/** These differ from another entry only in their driver. */
const VARIANTS = ["Sequelize over mariadb", "Knex over mysql", "Knex over mariadb"];

export function ormsOn(database: Database, withVariants: boolean = takesAll): [name: string, open: Open][] {
  const all = Object.entries<{ on: readonly Database[]; open: Open }>(ORMS).filter(
    ([name]) => withVariants || !VARIANTS.includes(name),
  );
  return all.filter(([, { on }]) => on.includes(database)).map(([name, { open }]) => [name, open]);
}
