/** Attached folders, `ayes cp` and uploads to a disk write a user's files under the rules that Windows has for open files. */

import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { copy, endsOf } from "../../cli/statements/families/files/copy.js";
import { Transfer } from "../../cli/statements/families/files/transfer.js";
import { until } from "../../cli/terminal/polling.js";
import { disk, type LogEntry, type ReturningCluster } from "../../runtime/client.js";
import { replaceFile } from "../../storage/system.js";
import { make } from "../cli/folders.js";
import { open } from "../fixture.js";
import { t } from "../tap.js";
import { temporaryFolder } from "./folder.js";
import { playWindows, NO_WINDOWS_RULES as skip, UNMOVABLE } from "./windows-rules.js";

const root = join(temporaryFolder(t), "Jörg");
if (!skip) playWindows(root);

const NAMES = ["index.html", "style.css"];

function newSite(): string {
  return make(fs.mkdtempSync(join(root, "site-")), Object.fromEntries(NAMES.map((name) => [name, "old"])));
}

function textsIn(site: string): string[] {
  return NAMES.map((name) => fs.readFileSync(join(site, name), "utf8"));
}

function release(cluster: ReturningCluster, text: string, options: { maxAttempts?: number } = {}): Promise<object> {
  return cluster.transaction(async (t) => {
    for (const name of NAMES) await t.folder("site").write(name, text);
    t.put("release", text);
  }, options);
}

t.test("a cluster writes files that other programs have open", { skip }, async (t) => {
  const log: LogEntry[] = [];
  const options = { data: join(root, "data"), replicas: 1, log: (entry: LogEntry) => void log.push(entry) };
  let cluster = await open(options);
  t.teardown(() => cluster.close());
  const site = newSite();
  const page = join(site, "index.html");
  const stateOf = async (): Promise<string | undefined> => (await cluster.folders.list())[0]?.state;
  await cluster.folders.attach("site", site);

  await t.test("commits and an undo are published despite a reader and a read-only file", async (t) => {
    const reader = fs.openSync(page, "r");
    fs.chmodSync(join(site, "style.css"), 0o444);
    for (const text of ["first", "second"]) {
      t.match(await release(cluster, text), { outcome: "committed" });
      t.same([...textsIn(site), await stateOf()], [text, text, "ready"]);
    }
    t.match(await cluster.folders.undo("site"), { outcome: "committed" });
    t.same(textsIn(site), ["first", "first"]);
    t.equal(fs.readFileSync(reader, "utf8"), "old");
    t.equal(fs.statSync(join(site, "style.css")).mode & 0o777, 0o444);
    fs.closeSync(reader);
  });

  await t.test("the folder votes no if a file cannot be moved", async (t) => {
    const holder = fs.openSync(page, UNMOVABLE);
    const why = { code: "unavailable", file: "index.html", detail: /is open in a program.*Nothing was written/ };
    t.match(await release(cluster, "refused", { maxAttempts: 1 }), { outcome: "aborted", why });
    t.same(textsIn(site), ["first", "first"]);
    fs.closeSync(holder);
  });

  await t.test(
    "the log names a file that is held after the vote, and a restart finishes the publication",
    async (t) => {
      let holder = 0;
      await cluster.validate("n1", () => {
        holder ||= fs.openSync(page, UNMOVABLE);
        return true;
      });
      t.match(await release(cluster, "late"), { outcome: "committed" });
      const entries = log.filter(({ event }) => event === "folder-not-published");
      t.match(entries, [{ level: "error", folder: "site", says: /has committed.*cannot publish "index.html"/ }]);
      await cluster.close();
      fs.closeSync(holder);
      // A crash between the two steps of a replacement leaves the old file aside.
      replaceFile(page, join(root, "aside"));
      cluster = await open(options);
      await until("the folder is ready", async () => (await stateOf()) === "ready");
      t.same(textsIn(site), ["late", "late"]);
      t.match(await cluster.folders.undo("site"), { outcome: "committed" });
      t.same(textsIn(site), ["first", "first"]);
    },
  );

  await t.test("`cp` replaces an open and a read-only file, and keeps the modes in the cluster", async (t) => {
    const local = newSite();
    const cp = (source: string, target: string): Promise<unknown> =>
      copy(cluster, endsOf(source, target, { recursive: true }), { recursive: true }, new Transfer());
    for (const name of NAMES) await cluster.files.write(`site/${name}`, "new");
    const reader = fs.openSync(join(local, "index.html"), "r");
    fs.chmodSync(join(local, "style.css"), 0o444);
    await cp("ayes:site/", local);
    fs.closeSync(reader);
    t.same(textsIn(local), ["new", "new"]);
    await cluster.transact([{ op: "writeFile", path: "site/index.html", content: "new", mode: 0o755 }]);
    await cp(local, "ayes:site/");
    t.match(await cluster.files.stat("site/index.html"), { mode: 0o755 });
  });
});

t.test("`disk` flushes the parent of each folder that it creates", { skip }, async (t) => {
  const opened = t.capture(fs, "openSync", fs.openSync);
  syncBuiltinESMExports();
  disk(join(root, "a", "b"));
  const flushed = opened().map(({ args }) => args[0]);
  t.same(flushed.slice(0, 2), [join(root, "a"), root]);
});
