/** A deletion runs only in the storage that was meant, and the application's own driver is checked. */

import { appendFileSync, cpSync, readFileSync, writeFileSync } from "node:fs";
import { until } from "../../../../cli/terminal/polling.js";
import { customStorage, sqlite } from "../../../../runtime/client.js";
import { join } from "../../../fixture.js";
import { NO_SQLITE, openSqlite } from "../../../servers/sqlite-file.js";
import { contains, t } from "../../../tap.js";
import { takeWarning } from "../jobs/warnings.js";
import { inSqlite, png, Scene, temporaryFolder } from "./scene.js";

/** More than two claims. */
const MANY = Array.from({ length: 25 }, (_, index) => `${index}.png`);

t.test(
  "another folder passes over the deletions, reports them, and can take them over",
  { skip: NO_SQLITE },
  async (t) => {
    const { app, file } = await inSqlite(t);
    const home = new Scene(app);
    const [key, provisional] = [await home.kept(), await home.write()];
    await app.queue(home.queue).pause();
    await home.uploads.replace([...MANY, key], null);
    await app.close();
    openSqlite(file).exec("update ayes_jobs set due_at = due_at - 60000");
    await using other = await join({ db: sqlite(() => openSqlite(file)) });
    const moved = new Scene(other, { uploads: home.uploads, folder: temporaryFolder() });
    cpSync(`${home.folder}/pictures`, `${moved.folder}/pictures`, { recursive: true });
    await moved.uploads.delete(await moved.kept());
    t.ok(await moved.uploads.discard(provisional));
    await other.queue(home.queue).resume();
    await moved.uploads.sweep();
    t.same(moved.files(), [key, provisional].sort(), "only its own deletion has run");
    const id = String(readFileSync(`${home.folder}/.ayes-uploads`)).trim();
    t.match(await takeWarning("overdue deletions"), contains(id));
    await until("the jobs are ready", async () => (await other.queue(home.queue).counts()).ready === MANY.length + 2);
    appendFileSync(`${moved.folder}/.ayes-uploads`, `${id}\n`);
    t.same(await moved.survivors(), []);
  },
);

t.test("a deletion spares the next file of its key, and deletes an unchanged file", { skip: NO_SQLITE }, async (t) => {
  const { app } = await inSqlite(t);
  const s = new Scene(app);
  const [rewritten, unchanged, missing] = [await s.kept(), await s.kept(), "pictures/missing.png"];
  await app.queue(s.queue).pause();
  await s.uploads.replace([rewritten, unchanged, missing], []);
  for (const key of [rewritten, missing]) writeFileSync(`${s.folder}/${key}`, "the next file");
  await app.queue(s.queue).resume();
  t.same(await s.survivors(), [rewritten, missing].sort());
});

t.test("a sweep goes on behind deletions that the storage denies", { skip: NO_SQLITE }, async (t) => {
  const [{ app }, deleted] = [await inSqlite(t), [] as string[]];
  const denial = Object.assign(new Error("denied on purpose"), { code: "EACCES" });
  const remove = (key: string): unknown => (MANY.includes(key) ? Promise.reject(denial) : deleted.push(key));
  const uploads = app.uploads("denied", customStorage({ id: "mine", size: () => 0, delete: remove }));
  await uploads.replace([...MANY, "last.png"], []);
  await uploads.sweep();
  t.same(deleted, ["last.png"]);
  await app.close();
  await takeWarning("denied on purpose");
});

t.test("a driver that breaks its contract keeps nothing", { skip: NO_SQLITE }, async (t) => {
  const { app } = await inSqlite(t);
  const driver = { id: "mine", size: () => 0, delete: () => undefined };
  const using = (changes: object) => app.uploads("own", customStorage({ ...driver, ...changes }));
  for (const bad of [{ id: "" }, { size: undefined }, { write: 1 }]) t.throws(() => using(bad), { code: "invalid" });
  await t.rejects(using({}).write(png, "a"), { code: "invalid", message: /reserve/ });
  await t.rejects(using({ write: () => undefined }).write(png, "a"), { code: "invalid", message: /whole source/ });
  const { key } = await using({}).reserve(png);
  for (const size of [null, false, -1]) await t.rejects(using({ size: () => size }).keep(key), { code: "invalid" });
  await t.rejects(using({ size: () => Promise.reject(new Error("down")) }).keep(key), { code: "store-away" });
  await using({}).keep(key);
});
