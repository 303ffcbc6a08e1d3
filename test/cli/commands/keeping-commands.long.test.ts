/** Data as lines of JSON, out of one cluster and into another; and the commands that keep it. */

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { exported } from "../../../cli/commands/export/exporter.js";
import { Importer } from "../../../cli/commands/import/importer.js";
import { objectsIn } from "../../../cli/commands/import/objects.js";
import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import { readBackup } from "../../../runtime/cluster/maintenance/backup/backup-format.js";
import { silentUrl } from "../../contract/ports.js";
import { typeAll } from "../../documents/console.js";
import { open } from "../../fixture.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";
import { Shell } from "../shell.js";

const HOUR_MS = 3_600_000;
const LARGE = Buffer.alloc(2_500_000, "large");

const folder = temporaryFolder(t);
const source = await open({ data: join(folder, "source"), replicas: 1 });
const target = await open({ temporary: true, replicas: 1 });
t.teardown(() => target.close());
await source.transact([
  { op: "put", key: "plain", value: { text: "ä\u2028", deep: [1, null] } },
  { op: "put", key: ["parts", 5, true], value: Buffer.from("bytes") },
  { op: "put", key: "stock/1", value: 3 },
  { op: "put", key: "passing", value: 1, ttlMs: HOUR_MS },
  { op: "put", key: "staying", value: 1, ttlMs: HOUR_MS },
]);
await source.put("staying", 2);
await source.constrain("stock/", { min: 0, mustExist: true });
await source.files.write("docs/small", "small", { type: "text/x-small", modifiedAt: 1000 });
await source.files.write("docs/large", LARGE);
await source.files.copy("docs/large", "docs/again");

async function textOf(cluster: ReturningCluster): Promise<string> {
  let text = "";
  for await (const line of exported(readBackup(cluster.backup()))) text += line;
  return text;
}

function importing(text: string, skip = 0): Promise<object> {
  async function* pieces() {
    // Lines do not end where pieces do.
    for (let start = 0; start < text.length; start += 65_521) yield text.slice(start, start + 65_521);
  }
  return new Importer(target, skip).run(objectsIn(pieces()));
}

t.test("what is exported can be imported elsewhere, and again", async (t) => {
  const text = await textOf(source);
  const facts = text
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as Record<string, unknown>);
  t.match(facts[0], { export: { format: 1, cluster: (await source.status()).cluster } });
  t.match(
    facts.find(({ key }) => key === "plain"),
    { value: { text: "ä\u2028", deep: [1, null] } },
  );
  t.ok(Number(facts.find(({ key }) => key === "passing")?.expiresAt) > Date.now());
  t.notOk("expiresAt" in (facts.find(({ key }) => key === "staying") ?? {}), "it was written again");
  t.same(facts.at(-1), { end: { keys: 5, files: 3 } });
  for (const time of ["first", "second"]) {
    t.match(await importing(text), { keys: 5, files: 3, constraints: 1, expired: 0 }, time);
  }
  const [before, after] = [text, await textOf(target)].map((one) =>
    one.split("\n").filter((line) => /"key"/.test(line)),
  );
  t.same(after, before, "also when they expire");
  t.match(await target.files.stat("docs/small"), { type: "text/x-small", modifiedAt: 1000 });
  t.ok(Buffer.from(await (await target.files.read("docs/again")).bytes()).equals(LARGE));
  t.same(await target.constraints(), await source.constraints());
});

t.test("a mistake names its line, and nothing behind it is written", async (t) => {
  const refused = async (text: string, message: RegExp) => t.rejects(importing(text), { name: "Problem", message });
  await refused(
    '{"key":"one","value":1}\nnonsense\n',
    /^line 2: it is not valid JSON: Unexpected token 'o'.*\. Nothing was imported$/,
  );
  t.match(await target.get("one"), { value: undefined });
  await refused('{"key":"","value":1}', /^line 1: .*must not be empty/);
  await refused('{"key":"a"}', /^line 1: a line with "key" must have exactly one of "value" and "bytes"/);
  await refused('{"key":"a","vale":1}', /^line 1: .*unknown field "vale"/);
  await refused('{"key":"a","bytes":"?"}', /base64/);
  await refused('{"kee":"a"}', /expected a key, a file or a constraint/);
  await refused('{"key":"stock/1","value":-1}', /constraint.*min 0/);
  await refused('{"more":"AAAA"}', /no file starts before it/);
  await refused(
    `{"file":"f","size":9,"digest":"${"0".repeat(64)}"}\n{"more":"AAAA"}\n`,
    /ends before the content of this file is complete/,
  );
  await refused('{"export":{"format":9}}', /format 9/);
  const large = Array.from({ length: 1200 }, (_, index) => `{"key":"many/${index}","value":${index}}`);
  await refused([...large, "nonsense"].join("\n"), /^line 1201: .*Everything up to line 1000 .*--skip 1000/);
  t.match(await importing([...large, '{"key":"last","value":1}'].join("\n"), 1000), { keys: 201 });
  const cut = (await textOf(source)).split("\n").slice(0, 4).join("\n");
  await refused(cut, /the export is truncated/);
});

t.test("the commands: a stopped folder, a backup, another folder", async (t) => {
  await source.close();
  const shell = new Shell(t, folder);
  const backup = await shell.run(["backup", "source", "all.ayes", "--json"]);
  t.match(JSON.parse(backup.out.toString()), { file: join(folder, "all.ayes"), digest: /^[0-9a-f]{64}$/ });
  const taken = await shell.run(["backup", "source", "all.ayes"]);
  t.match([taken.code, taken.err], [2, /exists/]);
  const [checked, restored, none] = await Promise.all([
    shell.run(["restore", "all.ayes", "--check", "--json"]),
    shell.run(["restore", "all.ayes", "restored", "--replicas", "2"]),
    shell.run(["backup", "nowhere", "none.ayes"]),
  ]);
  t.match(JSON.parse(checked.out.toString()), { whole: true, keys: 5, files: 3 });
  t.match(
    restored.out.toString(),
    /^restored to restored as cluster [0-9a-f]{16} with 2 replicas: 5 keys and 3 files as of /,
  );
  t.match([none.code, none.err], [3, /there is no cluster in/]);
  t.notOk(existsSync(join(folder, "nowhere")) || existsSync(join(folder, "none.ayes")), "and makes none");
  const [lined, table, nothing, compacted] = await Promise.all([
    shell.run(["export", "all.ayes"]),
    shell.run(["export", "all.ayes", "--csv", "stock/"]),
    shell.run(["export", "all.ayes", "--csv", "none/"]),
    shell.run(["compact", "restored", "--json"]),
  ]);
  t.match(lined.out.toString(), /^\{"export".*\n\{"end":\{"keys":5,"files":3\}\}\n$/s);
  t.equal(table.out.toString(), "\ufeffkey,value\nstock/1,3\n");
  t.match([table.code, table.err], [0, /1 value without fields\. .*export without --csv\n$/]);
  t.match([nothing.code, nothing.out.length, nothing.err], [1, 0, /no key starts with none/]);
  t.equal(compacted.out.toString().trim().split("\n").length, 3);
  t.match((await shell.run(["compact", "restored"])).err, /^$/, "a script gets no remark");
  if (process.platform === "linux") {
    const [shown = []] = typeAll(folder, [{ on: "", command: "ayes compact restored", printed: [] }]);
    t.match(shown.at(-1), /^The history of changes still keeps deleted values on the disk/);
    const [quiet = []] = typeAll(folder, [{ on: "", command: "ayes compact restored --quiet", printed: [] }]);
    t.same(quiet.length, shown.length - 1, "--quiet leaves out the remark");
  }
  writeFileSync(join(folder, "restored", "note"), "");
  writeFileSync(join(folder, "cut.ayes"), readFileSync(join(folder, "all.ayes")).subarray(0, -100));
  const full = await shell.run(["restore", "all.ayes", "restored"]);
  t.match([full.code, full.err], [2, /not empty/]);
  const [lost, unnamed, cut] = await Promise.all([
    shell.run(["backup", "restored", join("nowhere", "b.ayes")]),
    shell.run(["backup", await silentUrl()]),
    shell.run(["restore", "cut.ayes", "other"]),
  ]);
  t.match([lost.code, lost.err], [2, /^error: "nowhere\/b\.ayes": no such file or folder$/m]);
  t.match([unnamed.code, unnamed.err], [2, /the name of the backup file is missing/]);
  t.match([cut.code, cut.err], [3, /the backup is incomplete: .*\. Use another backup/]);
  t.notOk(existsSync(join(folder, "other")));
});
