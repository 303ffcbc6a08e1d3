/** The deadline does not count the transfer of a file, so no database and no library may end the transaction during that time. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Stores } from "../../../runtime/client.js";
import { type Client, HAS_LIBRARIES, type Library } from "../../combinations/client.js";
import type { Database, Role } from "../../combinations/configurations.js";
import { mysql2Client } from "../../combinations/mysql-clients.js";
import { pgClient, prismaClient } from "../../combinations/postgres-clients.js";
import { createDatabase } from "../../combinations/provisioning.js";
import { Servers } from "../../combinations/servers.js";
import { defaultDeadlines } from "../../fixture.js";
import { skipWithout } from "../../requirements.js";
import { NO_MARIADB } from "../../servers/mariadb-server.js";
import { NO_MYSQL } from "../../servers/mysql-server.js";
import { NO_POSTGRES } from "../../servers/postgres-server.js";
import { t } from "../../tap.js";

const DEADLINE_MS = 12_000;
/** This is more than twice the deadline, so it outlasts every timeout that depends on the deadline. */
const UPLOAD_S = 25;

const CLIENTS: readonly [Database, Library, Role][] = [
  ["PostgreSQL", pgClient, "prepares"],
  ["PostgreSQL", pgClient, "decides"],
  ["PostgreSQL", prismaClient, "prepares"],
  ["MariaDB", mysql2Client, "decides"],
  ["MySQL", mysql2Client, "prepares"],
];
const skip =
  NO_POSTGRES || NO_MARIADB || NO_MYSQL || skipWithout("A client library of npm run examples:install", HAS_LIBRARIES);

async function* slowly(): AsyncGenerator<Uint8Array> {
  for (let second = 0; second < UPLOAD_S; second += 1) {
    yield new Uint8Array(128 * 1024);
    await sleep(1000);
  }
}

t.test("a row commits with an upload that outlasts the deadline", { skip }, async (t) => {
  const servers = new Servers();
  t.teardown(() => servers.stop());
  const parts = [];
  for (const [kind, library, role] of CLIENTS) {
    const database = await createDatabase(servers, { side: "first", database: kind, role });
    t.teardown(() => database.close());
    const client = (await library({
      address: database.address,
      connections: 3,
      decides: role === "decides",
    })) as Client;
    t.teardown(() => client.close());
    parts.push({ name: `db${parts.length}`, database, client });
  }
  const stores: Stores = Object.fromEntries(parts.map(({ name, client }) => [name, client.store()]));
  await using app = await defaultDeadlines.open({ temporary: true, replicas: 1, stores, log: () => undefined });
  const results = parts.map(async ({ name, database, client }) => {
    let uploads = 0;
    const { outcome } = await app.transaction(
      async (t) => {
        await client.insert(await t.join(name), { id: "talk", item: "video" });
        uploads += 1;
        await t.files.write(`${name}.mp4`, slowly());
      },
      { deadlineMs: DEADLINE_MS, maxAttempts: 2 },
    );
    return { outcome, uploads, rows: (await database.query("select id from orders")).length };
  });
  t.same(
    await Promise.all(results),
    CLIENTS.map(() => ({ outcome: "committed", uploads: 1, rows: 1 })),
  );
});
