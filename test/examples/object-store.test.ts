/** Tests a custom participant with `participantContract`, and then uses it in a transaction. */

import { equal } from "node:assert";
import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { open, participantContract } from "ayes";
import { ObjectStore, Objects } from "./object-store.js";

const dir = await mkdtemp(join(tmpdir(), "objects-"));
after(() => rm(dir, { recursive: true }));
await new ObjectStore(dir).check();
/** Reads and writes committed objects directly, outside any transaction. */
const outside = new Objects(join(dir, "objects"), join(dir, "objects"));

participantContract(test, {
  open: async () => ({ participant: new ObjectStore(dir), close: async () => undefined }),
  write: (objects, name, text) => objects.put(name, text),
  read: (objects, name) => objects.get(name),
  outside: { write: (name, text) => outside.put(name, text), read: (name) => outside.get(name) },
  fail: (objects) => objects.put("no/name", ""),
  start: async (branch, name, text) => {
    const program = fileURLToPath(new URL("./object-store-program.js", import.meta.url));
    const child = fork(program, [dir, JSON.stringify(branch), name, text]);
    await once(child, "message");
    const commit = async () => {
      const ended = once(child, "exit");
      child.send("commit");
      await ended;
    };
    return { kill: (signal) => child.kill(signal), commit };
  },
  unfit: async () => {
    const file = join(dir, "file");
    await writeFile(file, "");
    return { findings: await new ObjectStore(file).check(), setting: "folder" };
  },
});

test("an object and a key commit together", async () => {
  await using shop = await open({ temporary: true, stores: { pictures: new ObjectStore(dir) } });
  const sell = (stock: number) =>
    shop.transaction(async (t) => {
      const pictures = await t.join("pictures");
      await pictures.put("cat.svg", `<svg><text>${stock} left</text></svg>`);
      t.put("cats", stock);
      if (stock < 0) t.abort("sold out");
    });
  await sell(1);
  await sell(-1).catch(({ message }: Error) => equal(message, "sold out"));
  equal((await shop.get("cats")).value, 1);
  equal(await outside.get("cat.svg"), "<svg><text>1 left</text></svg>");
});
