/**
 * Lists the undocumented members of client libraries that Ayes reads or patches. Any release of a library can remove one.
 *
 * An object that lacks a `required` member is refused. Attaching a client begins a transaction, which checks that object too. An
 * `optional` member is absent from some versions or wrappers, and the code that uses it must be correct without it.
 */

import { AyesError } from "../../api/errors.js";

/** Each member is a path. `a|b` means either path, and `[name]` means `Symbol.for(name)`. */
export type Members = { required?: readonly string[]; optional?: readonly string[] };
export type Owner = keyof typeof PRIVATE_MEMBERS;

const PRISMA_ID = "[prisma.client.transaction.id]";
const PRISMA_SCOPE = "[prisma.client.transaction.scope_context]";
export const KYSELY_EXECUTOR: readonly string[] = [
  ...["executeQuery", "stream", "provideConnection", "withConnectionProvider"],
  ...["withPlugin", "withPlugins", "withPluginAtFront", "withoutPlugins"],
];

export const PRIVATE_MEMBERS = {
  "Prisma client": {
    required: ["_extensions.getAllQueryCallbacks", "_requestHandler.request", "_engine.transaction"],
    optional: ["_originalClient._extensions", "_activeProvider", "_engineConfig.adapter"],
  },
  "Prisma adapter": { optional: ["adapterName", "externalPool", "connect"] },
  "Prisma connection": { optional: ["client"] },
  "Prisma transaction": {
    required: [`${PRISMA_ID}|${PRISMA_SCOPE}.txId`, `${PRISMA_ID}|${PRISMA_SCOPE}.scopeState.stack`],
    optional: [`${PRISMA_SCOPE}.scopeId`],
  },
  "Prisma operation": { required: ["__internalParams"], optional: under("__internalParams.transaction", "id kind") },
  "Prisma request": { required: ["action"], optional: ["modelName", "args", "transaction.id"] },
  "Drizzle transaction": {
    required: ["session.client", "session.constructor.[drizzle:entityKind]", "dialect", "nestedIndex"],
    optional: ["schema", "_.relations"],
  },
  "Kysely transaction": { required: ["getExecutor"] },
  "Kysely executor": { required: [...KYSELY_EXECUTOR, "adapter"] },
  "Knex instance": { optional: under("client", "dialect driver.Client connectionSettings pool") },
  "Knex pool": { optional: ["used.0.resource", "min", "idleTimeoutMillis", "creator", "destroyed"] },
  "Knex transaction": { required: under("client", "_query _stream transaction transacting acquireConnection") },
  "Knex connection": { optional: ["__knex__disposed", "__knexTxId"] },
  "Knex savepoint": { required: ["txid"] },
  "TypeORM data source": { optional: ["driver.master"] },
  "TypeORM query runner": { required: ["databaseConnection", "broadcaster"], optional: ["releasePostgresConnection"] },
  "TypeORM broadcaster": { optional: ["broadcastBeforeQueryEvent"] },
  // Ayes also reads `sql` of the query that the hook `beforeQuery` receives.
  "Sequelize transaction": {
    required: ["sequelize.runHooks"],
    optional: ["parent", "finished", "sequelize.constructor.version"],
  },
  // Ayes also passes the option `onexecute`, and sets `onclose` on the connection that this hook receives.
  "postgres.js query": {
    required: ["handler", "reject", "strings|parts"],
    optional: ["state.pid", "cursorRows", "cursorFn"],
  },
  "pg pool": { required: ["_clients", "options", "ending"], optional: ["Client"] },
  "pg client": { optional: ["readyForQuery", "processID", "binary", "connectionParameters", "connection.writer"] },
  // A client without these members gets plain queries. Ayes also listens to the protocol's messages on `connection`.
  "pg protocol": {
    optional: [
      ...under("connection", "stream parse bind describe execute sync close"),
      ...under("constructor.Query.prototype", "submit requiresPreparation"),
      ...under("constructor.Query.prototype", "handleRowDescription handleCommandComplete handleError"),
    ],
  },
  "mysql2 pool": {
    required: ["config.connectionConfig", "_freeConnections", "_connectionQueue", "_closed"],
    optional: ["config.connectionConfig.database", "config.connectionLimit", "config.maxIdle", "config.idleTimeout"],
  },
  "mysql2 connection": { optional: under("connection", "stream config config.database serverStatus _command") },
  "mariadb connection": { optional: ["info", "info.status"] },
  "mariadb inner connection": {
    optional: ["socket", "opts", "opts._events", "opts.database", "threadId", "connect", "query"],
  },
} satisfies Record<string, Members>;

const paths = new Map<string, PropertyKey[][]>();

function under(parent: string, names: string): string[] {
  return names.split(" ").map((name) => `${parent}.${name}`);
}

/** Returns the keys of each alternative. Every transaction is checked, so a member is parsed only once. */
export function pathsOf(member: string): PropertyKey[][] {
  const keyOf = (step: string): PropertyKey => (step.startsWith("[") ? Symbol.for(step.slice(1, -1)) : step);
  return paths.getOrInsertComputed(member, () =>
    member.split("|").map((path) => path.split(/\.(?![^[]*\])/).map(keyOf)),
  );
}

export function hasMember(object: unknown, member: string): boolean {
  return pathsOf(member).some((path) => path.reduce((value, key) => Object(value)[key], object) !== undefined);
}

/** Throws `invalid` with the names of the required members that the object lacks. */
export function requireMembers(owner: Owner, object: unknown): void {
  const { required = [] }: Members = PRIVATE_MEMBERS[owner];
  const missing = required.filter((member) => !hasMember(object, member));
  if (missing.length === 0) return;
  const detail = `Ayes does not recognize this ${owner}, because it lacks ${missing.join(", ")}. Nothing was written through it`;
  throw new AyesError("invalid", detail, {
    next: "pass the library's own object, in a version that docs/integrations/tested.md lists, or upgrade Ayes",
  });
}
