/** The recipe for each ORM on MariaDB commits a row and a job together or not at all. */

import { createConnection } from "mysql2/promise";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { sample } from "../../../sample.js";
import { FaultProxy } from "../../../servers/fault-proxy.js";
import { MariadbServer, NO_MARIADB } from "../../../servers/mariadb-server.js";
import { compiled, POLLING, run, start } from "../harness.js";
import { closing } from "../libraries.js";

describe.skipIf(NO_MARIADB)("transactional outbox", () => {
  let server: MariadbServer;
  beforeAll(async () => {
    server = await MariadbServer.start();
  });
  afterAll(() => server.stop());

  test.for(sample(["sequelize", "knex", "typeorm", "prisma"]))("%s", async (name) => {
    const admin = closing(await createConnection({ ...server.options, multipleStatements: true }), (one) => one.end());
    await admin.query(
      `create database ${name}; use ${name}; create table orders (id varchar(40) primary key, item text)`,
    );
    // The recipes take a URL, and the server listens only on a socket.
    const proxy = closing(await FaultProxy.to(server.options.socketPath), (proxy) => proxy.close());
    const env = { DATABASE_URL: `mysql://${server.options.user}@127.0.0.1:${proxy.options.port}/${name}` };
    const command = [process.execPath, compiled(`mysql/${name}`)];
    const idsIn = async (table: string) => (await admin.query(`select id from ${table}`))[0];

    proxy.rule = ({ cut }) => {
      let hasOrder = false;
      return {
        request(chunk, forward) {
          hasOrder ||= /insert into \S*orders/i.test(String(chunk));
          return hasOrder && /commit;?$/i.test(String(chunk)) ? cut() : forward(chunk);
        },
      };
    };
    expect(await run(command, env), "the COMMIT is lost").toMatchObject({ status: 1 });
    expect([await idsIn("orders"), await idsIn("ayes_jobs")]).toEqual([[], []]);

    proxy.rule = () => ({});
    const { output } = start(command, env);
    const confirmed = () => [...output().matchAll(/^Confirming order (.+)$/gm)].map(([, id]) => ({ id }));
    await expect.poll(confirmed, POLLING).not.toEqual([]);
    expect(await idsIn("orders")).toEqual(confirmed());
  });
});
