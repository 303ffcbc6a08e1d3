/** Divides the covering array among test files. A file has one kind of first database, so it starts few servers. */

import type { Test } from "../tap.js";
import { differencesIn } from "./check.js";
import { type Database, nameOf } from "./configurations.js";
import { plansOfCi } from "./covering.js";
import { reasonToSkip, Servers } from "./servers.js";
import { filterExpectedWarnings } from "./warnings.js";

/** The number of files for each database. A file should take about half of its time limit on a busy machine. */
export const SHARDS: Readonly<Record<Database, number>> = { PostgreSQL: 6, PGlite: 3, MariaDB: 2, MySQL: 2, SQLite: 1 };

/** Adds a test for each configuration of a shard. Shards count from 1. */
export function testShard(t: Test, database: Database, shard: number): void {
  const servers = new Servers();
  t.teardown(() => servers.stop());
  filterExpectedWarnings();
  const plans = plansOfCi()
    .filter(({ configuration }) => configuration.database === database)
    .filter((_, place) => place % SHARDS[database] === shard - 1);
  for (const plan of plans) {
    const { configuration, scenarios, queueScenarios } = plan;
    const count = scenarios.length + queueScenarios.length;
    const name = nameOf(configuration);
    t.test(name, { skip: reasonToSkip(configuration) }, async (t) => {
      const differences = await differencesIn(plan, servers);
      t.same(differences, [], `${count} scenarios agree with the model: npm run combinations -- '${name}'`);
    });
  }
}
