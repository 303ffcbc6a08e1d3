/** Commands that a user types by mistake lose nothing, and say what is wrong. */

import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { open, serve } from "../../fixture.js";
import { SKIP, startSqlServer } from "../../servers/sql-servers.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";
import { runAyes } from "../ayes.js";

const home = temporaryFolder(t);
const cluster = await open({ data: `${home}/data`, replicas: 1 });
t.teardown(() => cluster.close());
const serving = await serve(cluster);
t.teardown(() => serving.close());
const ayes = (line: string, url = serving.url) => runAyes(home, [...line.split(" "), "--url", url]);

t.test("a download leaves the storage of a running cluster alone", async (t) => {
  await cluster.files.write("site/index.html", "hello");
  writeFileSync(`${home}/old.html`, "old");
  symlinkSync(`${home}/data/nodes/n1`, `${home}/link`);
  for (const words of ["-r --delete ayes:site/ .", "-r --delete ayes:site/ link/", "ayes:site/index.html data/epochs"])
    t.match(await ayes(`cp ${words}`), { code: 2, err: /is in use by process \d+\. No local file was changed/ }, words);
  t.equal(readFileSync(`${home}/old.html`, "utf8"), "old");
  t.match(await ayes("cp -r --delete ayes:site/ data/site"), { code: 0 }, "other files may lie in a data folder");
  t.match(await cluster.verify(), { whole: true });
});

t.test("--quiet keeps warnings", async (t) => {
  t.match(await ayes("put --quiet release 77950e8"), { code: 0, err: /77950e8 is stored as the number/ });
  t.match(await ayes("export --quiet --csv rel"), { code: 0, err: /^the column .* without fields[^\n]*\n$/ });
});

t.test("an error names the command or URL that works", { skip: SKIP.PostgreSQL }, async (t) => {
  t.match(await ayes("get a", serving.url.replace("http:", "https:")), {
    code: 3,
    err: /does not use TLS.*http:\/\//s,
  });
  const database = await (await startSqlServer(t, "PostgreSQL")).database();
  t.match(await ayes("backup monday.ayes", database.url), { code: 2, err: /`ayes export URL`/ });
});
