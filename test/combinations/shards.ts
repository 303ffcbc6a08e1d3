/** Divides the covering array among test files. A file has one kind of first database, so it starts few servers. */

import { gateSample, sample } from "../sample.js";
import type { Test } from "../tap.js";
import { differencesIn } from "./check.js";
import { type Database, nameOf } from "./configurations.js";
import { PARTS, plansOfCi } from "./covering.js";
import { reasonToSkip, Servers } from "./servers.js";
import { filterExpectedWarnings } from "./warnings.js";

/** The number of files for each database. With `--every-case`, a file must stay within its time limit. */
export const SHARDS: Readonly<Record<Database, number>> = { PostgreSQL: 3, PGlite: 1, MariaDB: 1, MySQL: 1, SQLite: 1 };

/** Adds a test for each configuration of a shard. Shards count from 1. */
export function testShard(t: Test, database: Database, shard: number): void {
  const servers = new Servers();
  t.teardown(() => servers.stop());
  filterExpectedWarnings();
  const all = plansOfCi().filter(({ configuration }) => configuration.database === database);
  const plans = sample(all, { stride: PARTS }).filter((_, place) => place % SHARDS[database] === shard - 1);
  for (const plan of gateSample(plans, { outerStride: PARTS })) {
    const { configuration, scenarios, queueScenarios } = plan;
    const count = scenarios.length + queueScenarios.length;
    const name = nameOf(configuration);
    t.test(name, { skip: reasonToSkip(configuration) }, async (t) => {
      const differences = await differencesIn(plan, servers);
      t.same(differences, [], `${count} scenarios agree with the model: npm run combinations -- '${name}'`);
    });
  }
}
