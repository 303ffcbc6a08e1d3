/** Runs the session cases under OpenTelemetry's instrumentation of `pg` and `mysql2`, with SQL comments. It patches the whole process. */

import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { skipWithout } from "../../requirements.js";
import { keepSpans } from "../../runtime/cluster/tracing/span-keeper.js";
import { t } from "../../tap.js";
import type { Library } from "../client.js";

type Instrumentations = Record<string, new (options: object) => object>;

const require = createRequire(import.meta.url);
const PACKAGES = { PgInstrumentation: "instrumentation-pg", MySQL2Instrumentation: "instrumentation-mysql2" };
const isInstalled = Object.values(PACKAGES).every((name) =>
  existsSync(new URL(`../../../../node_modules/@opentelemetry/${name}`, import.meta.url)),
);

t.test("OpenTelemetry", { skip: skipWithout("OpenTelemetry's instrumentation", isInstalled) }, async (t) => {
  const spans = keepSpans();
  for (const [type, name] of Object.entries(PACKAGES)) {
    const Instrumentation = (require(`@opentelemetry/${name}`) as Instrumentations)[type];
    if (Instrumentation) new Instrumentation({ addSqlCommenterCommentToQueries: true });
  }
  // The instrumentation patches a driver when that is required, so the drivers are loaded only now.
  for (const driver of ["pg", "mysql2"]) require(driver);
  const { onMariadb, onPostgres } = await import("./drivers.js");
  const { testSessions } = await import("./judge.js");
  const { pgClient, drizzleOverPgClient } = await import("../postgres-clients.js");
  const { mysql2Client } = await import("../mysql-clients.js");
  const pipelined: Library = (options) => pgClient({ ...options, driver: { pipeline: true } });
  const subjects = {
    postgresql: onPostgres({ pg: pgClient, "pg in pipeline mode": pipelined, Drizzle: drizzleOverPgClient }),
    mysql: onMariadb({ mysql2: mysql2Client }),
  };
  for (const [system, subject] of Object.entries(subjects)) {
    await t.test(system, { skip: subject.skip }, async (t) => testSessions(t, subject, 1, 1));
    if (subject.skip) continue;
    const queries = spans.filter(({ attributes }) => attributes["db.system.name"] === system);
    const texts = queries.map(({ attributes }) => String(attributes["db.query.text"]));
    t.ok(texts.includes("insert into notes (id) values (1)"), "the application's statements have spans");
    t.ok(
      texts.some((text) => text.includes("ayes_")),
      "so do those of Ayes",
    );
    t.same(
      queries.filter(({ endedAt }) => endedAt === undefined).map(({ name }) => name),
      [],
      "every span has ended",
    );
  }
});
