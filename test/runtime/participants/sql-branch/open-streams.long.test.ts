/** A transaction that fails while one of its streams is open frees its locks, and leaves its pool usable. The server is the judge. */

import { until } from "../../../../cli/terminal/polling.js";
import { mysql, postgres, type Transaction } from "../../../../runtime/client.js";
import { HAS_LIBRARIES, load, storeOf } from "../../../combinations/client.js";
import { join } from "../../../fixture.js";
import { NO_LIBRARIES } from "../../../oldest/libraries.js";
import { skipWithout } from "../../../requirements.js";
import { sample } from "../../../sample.js";
import { SKIP, startSqlServer } from "../../../servers/sql-servers.js";
import { type Test, t } from "../../../tap.js";
import {
  type Library,
  ON_MARIADB,
  ON_POSTGRES,
  oldest,
  postgresJs,
  type Untyped,
} from "../../addons/databases/streaming-libraries.js";

const skip = NO_LIBRARIES || skipWithout("A client library of npm run examples:install", HAS_LIBRARIES);
// pg warns about a query that waits behind another one.
process.removeAllListeners("warning");
const ignore = () => undefined;

/** What the function does after it has read the first rows. */
const ENDINGS: Record<string, (t: Transaction) => unknown> = {
  "waits for ever": (t) => t.get("price").then(() => new Promise(ignore)),
  returns: (t) => t.put("price", 1),
  throws: () => Promise.reject(new Error("the export has failed")),
};

const SERVERS = [
  ["PostgreSQL", postgres, ON_POSTGRES, "select generate_series(1, 5000) as id"],
  ["MariaDB", mysql, ON_MARIADB, "select repeat('x', 1000) from seq_1_to_20000"],
] as const;

async function readRest(rows: AsyncIterator<unknown>) {
  while (!(await rows.next()).done);
}

/** Resolves with how the transaction has ended, and with its stream. A stall can use up the deadline early, so it tries again then. */
async function abandon(app: Untyped, library: Library, text: string, ending: (t: Transaction) => unknown) {
  let [rows, answer]: [AsyncIterator<unknown> | undefined, string] = [undefined, ""];
  await until("a function has opened its stream in time", async () => {
    const work = async (t: Transaction) => {
      const tx = await t.join("db" as never);
      await library.run(tx, "update exports set runs = runs + 1");
      const opened = (await library.stream(tx, text))[Symbol.asyncIterator]();
      await opened.next();
      rows = opened;
      await ending(t);
    };
    answer = await app.transaction(work, { deadlineMs: 1500, maxAttempts: 1 }).then(
      () => "committed",
      (error: Untyped) => error.outcome ?? error.code ?? error.message,
    );
    return rows !== undefined;
  });
  return { answer, rows: rows as unknown as AsyncIterator<unknown> };
}

for (const [kind, adapter, libraries, text] of SERVERS) {
  t.test(kind, { skip: SKIP[kind] || skip }, async (t: Test) => {
    const server = await startSqlServer(t, kind);
    const check = async ([name, open]: [string, (typeof libraries)[string]], decides: boolean) => {
      const database = await server.database();
      await database.query("create table exports (runs int); insert into exports values (0)");
      const library = await open(database.url);
      const stores = {
        ...(!decides && { log: (await server.database()).store({}, true) }),
        db: storeOf(adapter, library.db, decides),
      };
      const app = await join(stores, { aborts: "throw", log: ignore });
      await app.put("price", 3);
      for (const [how, ending] of Object.entries(ENDINGS)) {
        const { answer, rows } = await abandon(app, library, text, ending);
        const lock = () => database.query("select runs from exports for update nowait");
        await until(`the row is free after ${name} ${how}`, () => lock().then(Boolean, () => false));
        t.match(
          answer,
          how === "throws" ? /^(the export has failed|aborted)$/ : /^(aborted|unknown)$/,
          `${name} ${how}`,
        );
        t.same(await lock(), [{ runs: 0 }], "nothing is written");
        if (answer === "the export has failed")
          await t.rejects(readRest(rows), /closed|terminated/, "the reader gets no short result");
        // The pool has no stuck connection.
        await app.transaction(async (t) => void (await library.run(await t.join("db"), "update exports set runs = 0")));
      }
      await app.close();
      await library.close();
    };
    const checks = Object.entries(libraries).flatMap((library, first) =>
      sample([true, false], { first }).map((decides) => check(library, decides)),
    );
    await Promise.all(checks);
  });
}

t.test("a function that has the last rows of a cursor commits", { skip: SKIP.PostgreSQL || skip }, async (t: Test) => {
  const server = await startSqlServer(t, "PostgreSQL");
  for (const connect of [load<Untyped>("postgres").default, oldest("postgres")]) {
    const library = postgresJs((await server.database()).url, connect);
    const app: Untyped = await join({ db: storeOf(postgres, library.db, true) }, { aborts: "throw", log: ignore });
    const work = async (t: Transaction) => {
      const rows = await library.stream(await t.join("db" as never), "select 1");
      await rows[Symbol.asyncIterator]().next();
      t.put("price", 1);
    };
    await t.resolves(app.transaction(work, { deadlineMs: 20_000 }));
    await app.close();
    await library.close();
  }
});
