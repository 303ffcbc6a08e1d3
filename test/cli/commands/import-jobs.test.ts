/** An import never overwrites, doubles or revives a job, in a cluster and in a job table. */

import { writeFileSync } from "node:fs";
import { Readable } from "node:stream";
import { Importer, type Target } from "../../../cli/commands/import/importer.js";
import { objectsIn } from "../../../cli/commands/import/objects.js";
import { type ReturningStore, sqlite } from "../../../runtime/client.js";
import { join, open } from "../../fixture.js";
import { installDriver, NO_SQLITE, openSqlite } from "../../servers/sqlite-file.js";
import { temporaryFolder } from "../../storage/folder.js";
import { type Test, t } from "../../tap.js";
import { runAyes } from "../ayes.js";

const folder = temporaryFolder(t);
installDriver(folder);
const MANY = Array.from({ length: 1200 }, (_, n) => n);

async function exportAfter(name: string, fill: (app: ReturningStore) => Promise<unknown>): Promise<string> {
  const app = await open({ data: `${folder}/${name}`, replicas: 1 });
  await fill(app).finally(() => app.close());
  return (await runAyes(folder, ["export", name])).out;
}

const exported = await exportAfter("old", async (app) => {
  await app.put("a key", 1);
  await app.send("mails", "January", { group: "ann" });
  await app.send("mails", "invoice", { id: "invoice-7" });
});

function importing(target: Target, text: string): Promise<object> {
  return new Importer(target, 0).run(objectsIn(Readable.from([text])));
}

async function ran(app: ReturningStore): Promise<unknown[]> {
  const data: unknown[] = [];
  await app.queue("mails").drain((job) => void data.push(job.data), { keepMs: 0 });
  return data.sort();
}

async function cluster(t: Test): Promise<ReturningStore & Target> {
  const app = await open({ temporary: true, replicas: 1 });
  t.teardown(() => app.close());
  return app;
}

t.test("a collision or a truncated export is refused before the first write", async (t) => {
  for (const [options, text, message] of [
    [{ group: "ann" }, exported, /group "ann" of queue mails.*Nothing was imported/],
    [{ id: "invoice-7" }, exported, /already has job invoice-7.*Nothing was imported/],
    [{}, exported.replace(/\{"end".*/, ""), /truncated.*Nothing was imported/],
  ] as const) {
    const app = await cluster(t);
    await app.send("mails", "own", options);
    await t.rejects(importing(app, text), { message });
    t.same([(await app.get("a key")).value, await ran(app)], [undefined, ["own"]]);
  }
});

t.test("other ids and groups are merged, and no later import revives a job", async (t) => {
  const app = await cluster(t);
  await app.send("mails", "own", { id: "invoice-8", group: "bob" });
  await importing(app, exported);
  t.same(await ran(app), ["January", "invoice", "own"]);
  await importing(app, exported);
  const later = await exportAfter("old", (old) => old.send("mails", "February"));
  await t.rejects(importing(app, later), { message: /another export of the same source/ });
  t.same(await ran(app), []);
  const onlyNew = await exportAfter("old", (old) => ran(old).then(() => old.send("mails", "March")));
  await importing(app, onlyNew);
  t.same(await ran(app), ["March"]);
});

t.test("an export does not bring its jobs back to its own source", async (t) => {
  const text = await exportAfter("same", (app) => app.send("mails", "once"));
  await using app = await open({ data: `${folder}/same` });
  t.same(await ran(app), ["once"]);
  await t.rejects(importing(app, text), { message: /taken from this target/ });
});

t.test("an interrupted import is finished, although some of its jobs have run", async (t) => {
  const text = await exportAfter("many", (app) => Promise.all(MANY.map((n) => app.send("mails", n))));
  const app = await cluster(t);
  let commits = 0;
  const transact: Target["transact"] = (operations, how) =>
    ++commits > 1 ? Promise.reject(new Error("killed")) : app.transact(operations, how);
  await t.rejects(
    importing({ ...Object(app), writesFrom: () => ({ transact }), jobs: Object(app).jobs }, text),
    /killed/,
  );
  const first = await ran(app);
  await importing(app, text);
  t.same([first.length > 0, [...first, ...(await ran(app))].sort()], [true, MANY.toSorted()]);
});

t.test("a job table gets each job once, and a cancellation frees an imported id", { skip: NO_SQLITE }, async (t) => {
  writeFileSync(`${folder}/old.jsonl`, exported);
  const run = () => runAyes(folder, ["import", "old.jsonl", "--url", `sqlite:${folder}/app.db`]);
  t.match(await run(), { code: 0 });
  await using app = (await join({ db: sqlite(() => openSqlite(`${folder}/app.db`)) })) as ReturningStore;
  await app.queue("mails").cancel("invoice-7");
  await app.send("mails", "corrected", { id: "invoice-7" });
  t.same(await ran(app), ["January", "corrected"]);
  t.match(await run(), { code: 0 });
  t.same(await ran(app), []);
});

t.test("in a job table, an id still names its newest job", { skip: NO_SQLITE }, async (t) => {
  const text = await exportAfter("reused", async (app) => {
    const mails = app.queue("mails");
    for (const id of ["cancelled", "done"]) await mails.send("older", { id });
    await mails.drain(() => undefined);
    for (const id of ["cancelled", "done"]) await mails.send("newer", { id, replace: true });
    await mails.cancel("cancelled");
    await mails.drain(() => undefined);
  });
  writeFileSync(`${folder}/reused.jsonl`, text);
  t.match(await runAyes(folder, ["import", "reused.jsonl", "--url", "sqlite:reused.db"]), { code: 0 });
  await using app = await join({ db: sqlite(() => openSqlite(`${folder}/reused.db`)) });
  const mails = app.queue("mails");
  for (const id of ["cancelled", "done"]) t.match(await mails.get(id), { state: id, data: "newer" });
  t.match(await mails.counts(), { done: 3, cancelled: 1 }, "the older jobs are kept");
  for (const id of ["cancelled", "done"]) await mails.send(`after ${id}`, { id });
  t.same(await ran(app), ["after cancelled"], "only the cancellation has freed its id");
});
