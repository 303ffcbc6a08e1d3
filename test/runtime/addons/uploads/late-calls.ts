/** Calls that are still waiting when their transaction ends, or is rolled back to a savepoint. They must not write into what follows. */

import { customStorage, type ReturningStore } from "../../../../runtime/client.js";
import type { Test } from "../../../tap.js";
import { png, ROLLBACK } from "./scene.js";

type Library = {
  begin(work: (tx: object) => Promise<void>): unknown;
  run(tx: object, text: string): unknown;
  /** Ayes cannot see which savepoint a rollback names, so it refuses a waiting call after any of them. */
  hidesSavepoints?: true | undefined;
};
/** `start` makes a call that waits for `gate`. `written` tells whether that call has had an effect. */
type Call = { start(transaction: object): Promise<unknown>; written(): Promise<boolean> };
type Steps = { start(tx: object): Promise<void>; finish(tx: object): Promise<void> };

let queues = 0;

const CALLS: Record<string, (app: ReturningStore, gate: Promise<void>) => Promise<Call>> = {
  async send(app, gate) {
    const validate = (value: unknown) => gate.then(() => ({ value }));
    queues += 1;
    const queue = app.queue(`late${queues}`, { "~standard": { version: 1, vendor: "test", validate } });
    return {
      start: (transaction) => queue.send("mail", { transaction }),
      written: async () => (await queue.counts()).waiting > 0,
    };
  },
  async replace(app, gate) {
    const deleted: string[] = [];
    const storage = customStorage({ id: "slow", size: () => gate.then(() => 1), delete: (one) => deleted.push(one) });
    const uploads = app.uploads("late", storage);
    const { key } = await uploads.reserve(png);
    return {
      start: (transaction) => uploads.replace("old.png", key, { transaction }),
      written: () => uploads.sweep().then(async () => deleted.includes("old.png") || !(await uploads.discard(key))),
    };
  },
};

/** Each resolves with whether the call must succeed. */
const SITUATIONS: Record<string, (library: Library, steps: Steps) => Promise<boolean>> = {
  async "a rollback"({ begin }, { start, finish }) {
    try {
      await begin((tx) => start(tx).then(() => Promise.reject(ROLLBACK)));
    } catch (error) {
      if (error !== ROLLBACK) throw error;
    }
    await begin(finish);
    return false;
  },
  async "a commit"({ begin }, { start, finish }) {
    await begin(start);
    await begin(finish);
    return false;
  },
  async "a rollback to an older savepoint"({ begin, run }, { start, finish }) {
    await begin(async (tx) => {
      await run(tx, "savepoint attempt");
      await start(tx);
      await run(tx, "rollback to savepoint attempt");
      await finish(tx);
    });
    return false;
  },
  async "a rollback to a newer savepoint"({ begin, run, hidesSavepoints }, { start, finish }) {
    await begin(async (tx) => {
      await start(tx);
      for (const text of ["savepoint attempt", "rollback to savepoint attempt"]) await run(tx, text);
      await finish(tx);
    });
    return !hidesSavepoints;
  },
};

/** With a pool of one connection, the next transaction is certain to get the same connection. */
export async function checkLateCalls(t: Test, app: ReturningStore, library: Library): Promise<void> {
  for (const [name, prepare] of Object.entries(CALLS)) {
    for (const [situation, play] of Object.entries(SITUATIONS)) {
      let open = (): void => undefined;
      let outcome: Promise<unknown> | undefined;
      const call = await prepare(app, new Promise((resolve) => (open = resolve)));
      const succeeds = await play(library, {
        async start(tx) {
          outcome = call.start(tx).then(
            () => "resolved",
            ({ message }: Error) => message,
          );
          await library.run(tx, "select 1");
        },
        async finish(tx) {
          open();
          await outcome;
          await library.run(tx, "select 'this transaction is not aborted'");
        },
      });
      const expected = [succeeds ? "resolved" : /not an open transaction/, succeeds];
      t.match([await outcome, await call.written()], expected, `${name} after ${situation}`);
    }
  }
}
