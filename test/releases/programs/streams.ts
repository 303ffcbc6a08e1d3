/** Programs whose streams fail, with every client library that has streams. */

import { Readable } from "node:stream";
import type { Library } from "../../runtime/participants/database/streaming-libraries.js";
import { outcomeOf, type Program, QUIET, type Scene, SLOW, type Untyped } from "../program.js";

/** `failing` is a query that fails after some hundred rows, and `long` has more rows than any buffer takes. */
type Export = { name: string; library: Library; app: Untyped; failing: string; long: string };

function withEachLibrary(use: (one: Export, scene: Scene) => Promise<unknown>) {
  return async (scene: Scene) => {
    const { ON_MARIADB, ON_POSTGRES } = await import("../../runtime/participants/database/streaming-libraries.js");
    const { ayes, postgres, mariadb }: Untyped = scene;
    const servers = [
      {
        libraries: ON_POSTGRES,
        adapter: ayes.postgres,
        url: `postgres://${postgres.user}@localhost/${postgres.database}?host=${postgres.host}`,
        failing: "select 1 / (500 - n) as price from generate_series(1, 1000) n",
        long: "select generate_series(1, 5000) as id",
      },
      {
        libraries: ON_MARIADB,
        adapter: ayes.mysql,
        url: `mysql://${mariadb.user}@localhost/${mariadb.database}?socketPath=${mariadb.socketPath}`,
        failing: "select exp(seq) from seq_1_to_1000",
        long: "select repeat('x', 1000) from seq_1_to_20000",
      },
    ];
    for (const { libraries, adapter, url, ...queries } of servers) {
      for (const [name, open] of Object.entries(libraries)) {
        const library = await open(url);
        const app = await ayes.join({ db: adapter(library.db, { decides: true }) }, QUIET);
        await use({ name, library, app, ...queries }, scene);
        await app.close();
        await library.close();
      }
    }
  };
}

async function readRest(rows: AsyncIterator<unknown>) {
  while (!(await rows.next()).done);
}

function failingExports(read: (rows: AsyncIterable<unknown>) => Promise<unknown>): Program {
  const run = withEachLibrary(async ({ name, library, app, failing }, { see }) => {
    const exporting = app.transaction(async (t: Untyped) => {
      t.put(name, "exported");
      const rows = library.stream(await t.join("db"), failing);
      // An application adds its listeners before the query is sent, and the order of listeners can matter.
      await (rows instanceof Promise ? rows.then(read) : read(rows));
    }, SLOW);
    see(name, [await outcomeOf(exporting), (await app.get(name, SLOW)).value]);
  });
  return { needs: ["postgres", "mariadb"], run };
}

export const STREAM_PROGRAMS = {
  "a loop meets the failure of a stream": failingExports((rows) => readRest(rows[Symbol.asyncIterator]())),

  "a listener handles the failure of a stream": failingExports((rows) => {
    const stream = "resume" in rows ? (rows as Readable) : Readable.from(rows);
    return new Promise((resolve, reject) => stream.once("end", resolve).once("error", reject).resume());
  }),

  "a stream outlives its transaction": {
    needs: ["postgres", "mariadb"],
    async run(scene) {
      const misled: string[] = [];
      await withEachLibrary(async ({ name, library, app, long }) => {
        let rows: Untyped;
        const exporting = app.transaction(async (t: Untyped) => {
          rows = (await library.stream(await t.join("db"), long))[Symbol.asyncIterator]();
          await rows.next();
          throw new Error("the receiver has left");
        }, SLOW);
        if ((await outcomeOf(exporting)) !== "the receiver has left") await exporting;
        if ((await outcomeOf(readRest(rows))) === "done") misled.push(name);
      })(scene);
      scene.see("libraries whose reader takes a part for the whole", misled);
    },
  },
} satisfies Record<string, Program>;
