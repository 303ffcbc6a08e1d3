/** The client libraries for PostgreSQL, each set up as an application would set it up. */

import type { PGlite, Transaction } from "@electric-sql/pglite";
import { Pool, type PoolClient } from "pg";
import { pglite, postgres } from "../../runtime/client.js";
import { byHand, type Client, type ClientOptions, load, type Row, storeOf, withTransact } from "./client.js";
import {
  type Drizzle,
  drizzleOver,
  drizzleStatements,
  type Kysely,
  kyselyOver,
  kyselyStatements,
  plainStatements,
} from "./query-builders.js";

type Work<Tx> = (tx: Tx) => Promise<void>;

type PostgresJs = {
  unsafe(text: string, values: string[]): unknown;
  begin(work: Work<PostgresJs>): Promise<void>;
  end(options: object): Promise<void>;
};
type Knex = {
  (table: string): { insert(row: Row): unknown; where(row: Partial<Row>): { update(row: Partial<Row>): unknown } };
  raw(text: string): unknown;
  transaction(work: Work<Knex>): Promise<void>;
  destroy(): Promise<void>;
};
type Typeorm = {
  getRepository(entity: object): { insert(row: Row): unknown; update(id: string, row: Partial<Row>): unknown };
  query(text: string): unknown;
  transaction(work: Work<Typeorm>): Promise<void>;
  destroy(): Promise<void>;
};
type TypeormModule = {
  DataSource: new (options: object) => { initialize(): Promise<Typeorm> };
  EntitySchema: new (options: object) => object;
};
type Prisma = {
  orders: { create(query: object): unknown; update(query: object): unknown };
  $executeRawUnsafe(text: string): unknown;
  $transaction(work: Work<Prisma>, options: object): Promise<void>;
  $disconnect(): Promise<void>;
};

const PRISMA_PATIENCE = { maxWait: 60_000, timeout: 60_000 };

/** The options of `pg` besides the address. It sends the variables when it connects. */
function startupOf({ variables = {}, driver }: ClientOptions): object {
  const switches = Object.entries(variables).map(([name, value]) => `-c ${name}=${value.replaceAll(" ", "\\ ")}`);
  return { ...driver, ...(switches.length > 0 && { options: switches.join(" ") }) };
}

function poolOf(options: ClientOptions): Pool {
  return new Pool({ ...options.address, ...startupOf(options), max: options.connections });
}

/** PgBouncer in transaction mode cannot follow the prepared statements of postgres.js. */
function postgresJsOf({ address, connections, isBehindPooler, variables = {} }: ClientOptions): PostgresJs {
  const options = { ...address, max: connections, prepare: !isBehindPooler, onnotice: () => undefined };
  return load<{ default(options: object): PostgresJs }>("postgres").default({ ...options, connection: variables });
}

export function pgClient(options: ClientOptions): Client<PoolClient> {
  const pool = poolOf(options);
  const begin = async (work: Work<PoolClient>) => {
    const client = await pool.connect();
    await byHand(
      (text) => client.query(text),
      () => work(client),
    ).finally(() => client.release());
  };
  return {
    ...withTransact(
      begin,
      plainStatements<PoolClient>("numbered", (tx, text, values) => tx.query(text, values)),
    ),
    store: (release) => storeOf(release?.postgres ?? postgres, pool, options.decides),
    occupy: (work) => pool.connect().then((client) => work().finally(() => client.release())),
    close: () => pool.end(),
  };
}

export function postgresJsClient(options: ClientOptions): Client<PostgresJs> {
  const db = postgresJsOf(options);
  return {
    ...withTransact(
      (work) => db.begin(work),
      plainStatements<PostgresJs>("numbered", (tx, text, values) => tx.unsafe(text, values)),
    ),
    store: (release) => storeOf(release?.postgres ?? postgres, db, options.decides),
    occupy: (work) => db.begin(work),
    close: () => db.end({ timeout: 1 }),
  };
}

function drizzleClient(db: Drizzle, { decides }: ClientOptions, close: () => unknown): Client<Drizzle> {
  return {
    ...withTransact(
      (work) => db.transaction(work),
      drizzleStatements<Drizzle>("pg", (tx) => tx),
    ),
    store: (release) => storeOf(release?.postgres ?? postgres, db, decides),
    occupy: (work) => db.transaction(work),
    close,
  };
}

export function drizzleOverPgClient(options: ClientOptions): Client<Drizzle> {
  const pool = poolOf(options);
  return drizzleClient(drizzleOver("node-postgres", pool), options, () => pool.end());
}

export function drizzleOverPostgresJsClient(options: ClientOptions): Client<Drizzle> {
  const db = postgresJsOf(options);
  return drizzleClient(drizzleOver("postgres-js", db), options, () => db.end({ timeout: 1 }));
}

export function kyselyClient(options: ClientOptions): Client<Kysely> {
  // The manual asks for this listener, because Ayes cannot reach the pool behind Kysely.
  const pool = poolOf(options).on("connect", (client) => client.on("error", () => undefined));
  const db = kyselyOver(
    "PostgresDialect",
    pool.on("error", () => undefined),
  );
  return {
    ...withTransact(
      (work) => db.transaction().execute(work),
      kyselyStatements<Kysely>((tx) => tx),
    ),
    store: (release) => storeOf(release?.postgres ?? postgres, db, options.decides),
    occupy: (work) => db.transaction().execute(work),
    close: () => db.destroy(),
  };
}

export function knexClient(options: ClientOptions): Client<Knex> {
  const { address, connections, decides } = options;
  const db = load<(options: object) => Knex>("knex")({
    client: "pg",
    connection: { ...address, ...startupOf(options) },
    pool: { min: 0, max: connections },
  });
  return {
    store: (release) => storeOf(release?.postgres ?? postgres, db, decides),
    ...withTransact<Knex>((work) => db.transaction(work), {
      insert: (tx, row) => tx("orders").insert(row),
      update: (tx, { id, item }) => tx("orders").where({ id }).update({ item }),
      run: (tx, text) => tx.raw(text),
    }),
    occupy: (work) => db.transaction(work),
    close: () => db.destroy(),
  };
}

export async function typeormClient(options: ClientOptions): Promise<Client<Typeorm>> {
  const { address, connections, decides } = options;
  const { DataSource, EntitySchema } = load<TypeormModule>("typeorm");
  const columns = { id: { type: "text", primary: true }, item: { type: "text" } };
  const orders = new EntitySchema({ name: "orders", columns });
  const { user: username, ...rest } = address;
  const source = new DataSource({
    type: "postgres",
    ...rest,
    username,
    poolSize: connections,
    extra: startupOf(options),
    entities: [orders],
  });
  const db = await source.initialize();
  return {
    store: (release) => storeOf(release?.postgres ?? postgres, db, decides),
    ...withTransact<Typeorm>((work) => db.transaction(work), {
      insert: (tx, row) => tx.getRepository(orders).insert(row),
      update: (tx, { id, item }) => tx.getRepository(orders).update(id, { item }),
      run: (tx, text) => tx.query(text),
    }),
    occupy: (work) => db.transaction(work),
    close: () => db.destroy(),
  };
}

export function prismaClient(options: ClientOptions): Client<Prisma> {
  const { address, connections, decides } = options;
  const { PrismaPg } = load<{ PrismaPg: new (options: object) => object }>("@prisma/adapter-pg");
  const { PrismaClient } = load<{ PrismaClient: new (options: object) => Prisma }>("@prisma/client");
  const db = new PrismaClient({ adapter: new PrismaPg({ ...address, ...startupOf(options), max: connections }) });
  return {
    store: (release) => storeOf(release?.postgres ?? postgres, db, decides),
    ...withTransact<Prisma>((work) => db.$transaction(work, PRISMA_PATIENCE), {
      insert: (tx, data) => tx.orders.create({ data }),
      update: (tx, { id, item }) => tx.orders.update({ where: { id }, data: { item } }),
      run: (tx, text) => tx.$executeRawUnsafe(text),
    }),
    occupy: (work) => db.$transaction(work, PRISMA_PATIENCE),
    close: () => db.$disconnect(),
  };
}

/** The database is not the client's to close, because the observer reads through the same object. */
export function pgliteClient(db: PGlite, { decides }: ClientOptions): Client<Transaction> {
  return {
    ...withTransact(
      (work) => db.transaction(work),
      plainStatements<Transaction>("numbered", (tx, text, values) => tx.query(text, values)),
    ),
    store: (release) => storeOf(release?.pglite ?? pglite, db, decides),
    occupy: (work) => db.transaction(work),
    close: () => undefined,
  };
}
