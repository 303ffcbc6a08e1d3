/** The statements of the scenarios in Drizzle and in Kysely, which are the same for every kind of database. */

import { load, type Row, type Statements } from "./client.js";

type Executable = { execute(): unknown };
export type Drizzle = {
  insert(table: object): { values(row: Row): unknown };
  update(table: object): { set(row: Partial<Row>): { where(condition: unknown): unknown } };
  execute?(statement: unknown): unknown;
  run?(statement: unknown): unknown;
  transaction(work: (tx: Drizzle) => unknown): Promise<void>;
};
export type Kysely = {
  insertInto(table: string): { values(row: Row): Executable };
  updateTable(table: string): { set(row: Partial<Row>): { where(...condition: string[]): Executable } };
  transaction(): { execute(work: (tx: Kysely) => Promise<void>): Promise<void> };
  destroy(): Promise<void>;
};

type DrizzleModule = { eq(column: unknown, value: string): unknown; sql: { raw(text: string): unknown } };
type DrizzleCore = Record<`${"pg" | "mysql" | "sqlite"}Table`, (name: string, columns: object) => { id: unknown }> & {
  text(name: string): unknown;
};
type KyselyModule = Record<"PostgresDialect" | "MysqlDialect", new (options: object) => object> & {
  Kysely: new (options: object) => Kysely;
  sql: { raw(text: string): { execute(db: Kysely): unknown } };
};

export function drizzleOver(driver: string, client: unknown): Drizzle {
  return load<{ drizzle(client: unknown): Drizzle }>(`drizzle-orm/${driver}`).drizzle(client);
}

export function drizzleStatements<Tx>(dialect: "pg" | "mysql" | "sqlite", over: (tx: Tx) => Drizzle): Statements<Tx> {
  const { eq, sql } = load<DrizzleModule>("drizzle-orm");
  const core = load<DrizzleCore>(`drizzle-orm/${dialect}-core`);
  const orders = core[`${dialect}Table`]("orders", { id: core.text("id"), item: core.text("item") });
  return {
    insert: (tx, row) => over(tx).insert(orders).values(row),
    update: (tx, { id, item }) => over(tx).update(orders).set({ item }).where(eq(orders.id, id)),
    run: (tx, text) => over(tx)[dialect === "sqlite" ? "run" : "execute"]?.(sql.raw(text)),
  };
}

export function kyselyOver(dialect: "PostgresDialect" | "MysqlDialect", pool: object): Kysely {
  const kysely = load<KyselyModule>("kysely");
  return new kysely.Kysely({ dialect: new kysely[dialect]({ pool }) });
}

export function kyselyStatements<Tx>(over: (tx: Tx) => Kysely): Statements<Tx> {
  const { sql } = load<KyselyModule>("kysely");
  return {
    insert: (tx, row) => over(tx).insertInto("orders").values(row).execute(),
    update: (tx, { id, item }) => over(tx).updateTable("orders").set({ item }).where("id", "=", id).execute(),
    run: (tx, text) => sql.raw(text).execute(over(tx)),
  };
}

/** The same statements as plain SQL with parameters. PostgreSQL numbers its placeholders, and the other databases do not. */
export function plainStatements<Tx>(
  placeholders: "numbered" | "question marks",
  query: (tx: Tx, text: string, values: string[]) => unknown,
): Statements<Tx> {
  const [one, two] = placeholders === "numbered" ? ["$1", "$2"] : ["?", "?"];
  return {
    insert: (tx, { id, item }) => query(tx, `insert into orders values (${one}, ${two})`, [id, item]),
    update: (tx, { id, item }) => query(tx, `update orders set item = ${one} where id = ${two}`, [item, id]),
    run: (tx, text) => query(tx, text, []),
  };
}
