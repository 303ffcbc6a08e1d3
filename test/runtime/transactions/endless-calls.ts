/** Repeats each call of a transaction function without end, and prints how the transaction has failed. It runs with a small heap. */

import { type AyesError, type ReturningStore, sqlite, type Transaction } from "../../../runtime/client.js";
import { join, open } from "../../fixture.js";
import { openSqlite } from "../../servers/sqlite-file.js";

type Call = (t: Transaction, id: string) => unknown;

const TEXT = `Γ${"x".repeat(500_000)}`;
const EVERYWHERE: Record<string, Call> = {
  put: (t, id) => t.put(id, TEXT),
  add: (t, id) => t.add(id, 1),
  del: (t, id) => t.del(id),
  check: (t, key) => t.check({ key, is: "absent" }),
  send: (t) => t.send("mails", TEXT),
  "send without data": (t) => t.send("mails", null),
  "send with an id": (t, id) => t.send("mails", TEXT, { id }),
  notify: (t, id) => t.notify("mails", id, "paid", TEXT),
  cancel: (t, id) => t.cancel("mails", id),
};
const IN_CLUSTER: Record<string, Call> = { "files.write": (t, id) => t.files.write(id, id.padEnd(60_000)) };

const [file] = process.argv.slice(2);
await using app = (
  file ? await join({ db: sqlite(() => openSqlite(file)) }) : await open({ temporary: true, replicas: 1 })
) as ReturningStore;
for (const [name, call] of Object.entries({ ...EVERYWHERE, ...(!file && IN_CLUSTER) })) {
  const ending = app.transaction(async (t) => {
    for (let index = 0; ; index += 1) {
      const result = call(t as Transaction, `id-${index}`);
      if (result instanceof Promise) await result;
    }
  });
  process.stdout.write(`${name}: ${await ending.then(JSON.stringify, ({ code }: AyesError) => code)}\n`);
}
