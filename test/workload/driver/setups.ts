/** The engines and libraries that the workload runs on, each with the faults that it can have. */

import { HAS_LIBRARIES } from "../../combinations/client.js";
import { skipUnlessChosen, skipWithout } from "../../requirements.js";
import { NO_ETCD } from "../../servers/etcd-server.js";
import { NO_MARIADB } from "../../servers/mariadb-server.js";
import { NO_MYSQL } from "../../servers/mysql-server.js";
import { NO_POSTGRES } from "../../servers/postgres-server.js";
import type { Feature } from "../application/operations.js";
import type { Backend } from "./backend.js";
import type { Build } from "./build.js";
import type { FaultName } from "./faults.js";
import { embeddedIn, startCluster, startEtcd, withPostgres } from "./key-backends.js";
import { MysqlBackend } from "./mysql-backend.js";
import { PostgresBackend } from "./postgres-backend.js";
import { startSqlite } from "./sqlite-backend.js";

export type Setup = {
  /** Returns why the setup cannot run on this machine, or false. */
  skip(): string | false;
  start(folder: string, build: Build): Promise<Backend>;
  faults: FaultName[];
  features?: Feature[];
  /** Default: two or three, by the seed. */
  processes?: number;
};

const OF_PROCESSES: FaultName[] = ["kill", "freeze", "shutdown"];
const OF_SERVERS: FaultName[] = [
  ...OF_PROCESSES,
  "lost-answers",
  "silence",
  "unanswered-connects",
  "outage",
  "restart",
];
const OF_DATABASES: FaultName[] = [...OF_SERVERS, "standby", "locked-table", "full-pool"];
const POSTGRES: Pick<Setup, "faults" | "features"> = {
  faults: [...OF_DATABASES, "sequences", "move"],
  features: ["own-transaction", "sql"],
};
const MYSQL: Pick<Setup, "faults" | "features"> = { faults: [...OF_DATABASES, "move"], features: ["own-transaction"] };

const noLibraries = (): string | false => skipWithout("The set of packages of npm run examples:install", HAS_LIBRARIES);

const setups = {
  postgres: { ...POSTGRES, skip: () => NO_POSTGRES, start: () => PostgresBackend.start("pg") },
  drizzle: { ...POSTGRES, skip: () => NO_POSTGRES || noLibraries(), start: () => PostgresBackend.start("drizzle") },
  mysql: { ...MYSQL, skip: () => NO_MYSQL, start: () => MysqlBackend.start("mysql") },
  mariadb: { ...MYSQL, skip: () => NO_MARIADB, start: () => MysqlBackend.start("mariadb") },
  sqlite: {
    faults: [...OF_PROCESSES, "locked-table", "move"],
    features: ["own-transaction"],
    skip: () => skipUnlessChosen("sqlite") || noLibraries(),
    start: startSqlite,
  },
  cluster: { faults: [...OF_SERVERS, "move"], skip: () => false, start: (_, build) => startCluster(build) },
  etcd: { faults: [...OF_SERVERS, "move"], skip: () => NO_ETCD, start: startEtcd },
  deciding: { faults: OF_DATABASES, skip: () => NO_POSTGRES, start: () => PostgresBackend.start("pg", "main") },
  voting: { faults: OF_DATABASES, skip: () => NO_POSTGRES, start: () => PostgresBackend.start("pg", "other") },
  "cluster-postgres": {
    faults: OF_SERVERS,
    skip: () => NO_POSTGRES,
    start: (_, build) => startCluster(build).then(withPostgres),
  },
  "etcd-postgres": {
    faults: OF_SERVERS,
    skip: () => NO_POSTGRES || NO_ETCD,
    start: () => startEtcd().then(withPostgres),
  },
  "open-postgres": {
    faults: OF_PROCESSES,
    processes: 1,
    skip: () => NO_POSTGRES,
    start: (folder) => withPostgres(embeddedIn(folder)),
  },
} satisfies Record<string, Setup>;

export type SetupName = keyof typeof setups;
export const SETUPS: Record<SetupName, Setup> = setups;
