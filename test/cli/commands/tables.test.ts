/** Tables and records that go into a cluster with `ayes import --key`, and come back with `ayes export --csv`. */

import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { withoutContents } from "../../../cli/commands/export/exporter.js";
import { tableOf } from "../../../cli/commands/export/table.js";
import { Importer } from "../../../cli/commands/import/importer.js";
import { type RecordOptions, recordsIn } from "../../../cli/commands/import/records.js";
import { keyIn } from "../../../cli/statements/parsing/arguments.js";
import type { Key, Value } from "../../../runtime/api/operations.js";
import { type BackupEntry, readBackup } from "../../../runtime/cluster/maintenance/backup/backup-format.js";
import { open } from "../../fixture.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";

const cluster = await open({ temporary: true, replicas: 1 });
t.teardown(() => cluster.close());

async function* inPieces(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  for (let start = 0; start < bytes.length; start += 7) yield bytes.subarray(start, start + 7);
}

function importing(text: string | Uint8Array, key: string, more?: string | RecordOptions, skip = 0): Promise<object> {
  const options = typeof more === "string" ? { types: more } : more;
  return new Importer(cluster, skip).run(recordsIn(inPieces(Buffer.from(text as string)), { key, ...options }));
}

/** What `ayes export` reads. Takes longer than the rest of a test, so tests share one. */
async function backup(): Promise<BackupEntry[]> {
  const entries: BackupEntry[] = [];
  for await (const entry of readBackup(cluster.backup())) entries.push(entry);
  return entries;
}

/** The table, and the options that import it again. */
async function exporting(
  entries: readonly BackupEntry[],
  prefix: string,
  isLocal = false,
): Promise<{ text: string; key: string } & RecordOptions> {
  async function* all() {
    yield* entries;
  }
  const table = await tableOf(withoutContents(all()), keyIn(prefix, "--csv"), isLocal);
  let text = "";
  for await (const row of table.rows()) text += row;
  await table.close();
  const printed = /^--key '?(.+?)'?(?: --types '?(.+?)'?)?( --formula-guards remove)?$/;
  const [, key = "", types, guards] = printed.exec(table.importOptions ?? "") ?? [];
  return { text, key, ...(types !== undefined && { types }), ...(guards && { formulaGuards: "remove" as const }) };
}

async function entriesOf(prefix: string): Promise<{ key: Key; value: Value }[]> {
  const { entries } = await cluster.scan({ prefix: keyIn(prefix, "the prefix") });
  return entries.map(({ key, value }) => ({ key, value }));
}

async function valuesOf(prefix: string): Promise<Value[]> {
  return (await entriesOf(prefix)).map(({ value }) => value);
}

async function empty(prefix: string): Promise<void> {
  const entries = await entriesOf(prefix);
  if (entries.length > 0) await cluster.transact(entries.map(({ key }) => ({ op: "del", key })));
}

const NUT = { sku: "007", name: 'Nut "M5",\r\nsteel; zinc', price: "1.234", added: "01/02/2024" };
const BOLT = { sku: "A 1", name: "Österreich", price: "-5", added: "" };

t.test("a table becomes values of text, whatever separates its fields", async (t) => {
  const rows = [
    ["sku", "name", "price", "added"],
    ["007", '"Nut ""M5"",\r\nsteel; zinc"', "1.234", "01/02/2024"],
    ["A 1", "Österreich", "-5", ""],
  ];
  const table = (separator: string) => `${rows.map((row) => row.join(separator)).join("\r\n")}\r\n`;
  const forms: Record<string, string | Uint8Array> = {
    comma: table(","),
    semicolon: `\ufeff${table(";")}`,
    tab: table("\t"),
    "a title, and empty rows": `Stock;;;\r\n;;;\r\n${table(";")};;;\r\n\r\n`,
    "the separator in the first line": `sep=;\r\n${table(";")}`,
    "a column without a name and fields": table(",").replaceAll(/(?<=added|2024|-5,)\r\n/g, ",\r\n"),
  };
  for (const [name, text] of Object.entries(forms)) {
    await empty("stock/");
    t.match(await importing(text, "stock/{sku}"), { keys: 2 }, name);
    t.same(await valuesOf("stock/"), [NUT, BOLT], name);
  }
  const stock = cluster.collection<typeof NUT>("stock");
  t.same((await stock.get("007")).value?.name, NUT.name, "a collection reads them");
});

t.test("a table of Excel for the Mac, spaces around fields, and quotes that Windows leaves around a key", async (t) => {
  await importing('id, name , note\r1, "a\nb" ,"c "\r2,d,\r', "'mac/{id}'");
  t.same(await valuesOf("mac/"), [
    { id: "1", name: "a\nb", note: "c " },
    { id: "2", name: "d", note: "" },
  ]);
  await t.rejects(importing('id,name\r1,"a\nb"\r2\r', "mac/{id}"), { message: /^line 4: / });
});

t.test("white space belongs to a text, unless the header has a space after each separator", async (t) => {
  await importing('id;n;code; note\n1; 5 ;    return x ;\u3000本文\n2;6;\tx;" a "', "spaces/{id}", "n:number");
  t.strictSame(await valuesOf("spaces/"), [
    { id: "1", n: 5, code: "    return x ", note: "\u3000本文" },
    { id: "2", n: 6, code: "\tx", note: " a " },
  ]);
  await t.rejects(importing('id,name\n1, "a"', "no/{id}"), { message: /^line 2: .*must have no spaces/ });
});

t.test("apostrophes stay, and a table that may be an export needs an option", async (t) => {
  const table = `id,text\n1,"replace(phone,'-','')"\n2,'=1`;
  const written = [
    { id: "1", text: "replace(phone,'-','')" },
    { id: "2", text: "'=1" },
  ];
  await importing(table, "foreign/{id}");
  t.strictSame(await valuesOf("foreign/"), written);
  await t.rejects(importing(`\ufeff${table}`, "excel/{id}"), { message: /^line 2: .*--formula-guards keep/ });
  await t.rejects(importing("\ufeff'=id,a\n1,2", "excel/{=id}"), { message: /^line 1: .*--formula-guards remove/ });
  t.same(await valuesOf("excel/"), []);
  await importing(`\ufeff${table}`, "excel/{id}", { formulaGuards: "keep" });
  t.strictSame(await valuesOf("excel/"), written);
  t.match(await importing("\ufeffid,text\n1,'tis O'Brien", "irish/{id}"), { keys: 1 }, "no formula follows these");
});

t.test("a key template that names a nested field is refused as such", async (t) => {
  await t.rejects(importing('{"_id":{"$oid":"a1"}}', "no/{_id.$oid}"), {
    message: /^line 1: --key cannot name the nested field "_id\.\$oid"\. Copy it to the top level/,
  });
  await t.rejects(importing('{"ids":[1]}', "no/{ids[0]}"), { message: /nested field "ids\[0\]"/ });
  await t.rejects(importing('{"id":1}', "{key}"), { message: /names the field "key", but the record's fields are id/ });
  await t.rejects(importing("id,n\n,1\n", "no/{id}", "id:number"), { message: /the field "id" is empty/ });
  t.match(await importing('{"a":{},"a.b":1}', "dotted/{a.b}"), { keys: 1 }, "a name can contain a dot");
});

t.test("types make numbers, dates and others, and never guess", async (t) => {
  const table = "id;n;p;c;d;e;m;b;j\n7;-5.5;1,234.5;1.234,5;2024-2-1 9:30;31.12.2024;12/31/2024;TRUE;[1]\n8;;;;;;;;\n";
  await importing(table, '["typed", {id}]', "id:number,n:number,p:point,c:comma,d:date,e:dmy,m:mdy,b:boolean,j:json");
  const [date, end] = ["2024-02-01T09:30", "2024-12-31"];
  t.same(await valuesOf('["typed"]'), [
    { id: 7, n: -5.5, p: 1234.5, c: 1234.5, d: date, e: end, m: end, b: true, j: [1] },
    { id: 8 },
  ]);
  t.same((await cluster.collection(["typed"]).get(8)).value, { id: 8 });
  const refused: [string, string, RegExp][] = [
    ["1.234", "number", /^line 2: in column "n", "1.234" is ambiguous: .*--types n:point for 1,234.56, or n:comma/],
    ['"1,5"', "number", /n:comma/],
    ["01/02/2024", "date", /^line 2: .*"01\/02\/2024" is ambiguous: .*n:dmy .*n:mdy/],
    ["1.5", "comma", /^line 2: .*"1.5" is not a number such as 1.234,56/],
    ["31/02/2024", "dmy", /is not a date/],
    ["9007199254740993", "number", /cannot be represented exactly/],
    ["yes", "boolean", /neither true nor false/],
    ["1", "day", /types are number, point/],
  ];
  for (const [field, type, message] of refused) {
    await t.rejects(importing(`id,n\n1,${field}\n`, "no/{id}", `n:${type}`), { message }, field);
  }
});

t.test("records in JSON, in an array or one a line", async (t) => {
  const [ann, bob] = [
    { id: 1, name: "Ann", tags: ["a"] },
    { id: 2, name: "Bob" },
  ];
  for (const text of [JSON.stringify([ann, bob], undefined, 2), `${JSON.stringify(ann)}\n${JSON.stringify(bob)}\n`]) {
    await empty("users/");
    t.match(await importing(text, "users/{id}"), { keys: 2 });
    t.same(await valuesOf("users/"), [ann, bob]);
  }
});

/** A table or records, and what is said of it with the key `no/{id}`. */
const REFUSED: [string | Uint8Array, RegExp][] = [
  ["ids,name\n1,a\n", /^line 1: --key names the column "id", but the columns are ids, name\. Did you mean ids\?/],
  ["a,b\n1,2\nid,name\n1,a\n", /^line 1: this row has data but comes before the header on line 3\. Remove the row/],
  ["\nid,name,name\n", /^line 2: two columns are named "name"\. Rename one/],
  ["```\nid,name\n1,a\n```\n", /^line 1: the table is in a Markdown code fence/],
  [Buffer.from("\ufeffid,name\n1,a\n", "utf16le"), /^line 1: the input is not UTF-8/],
  ["id,,name\n", /^line 1: column 2 has no name/],
  ['id,name\n1,"a\nb"\n2,b,c\n', /^line 4: the row has 3 fields, but the header has 2\. Put quotes/],
  ["id,name\n1\n", /^line 2: the row has 1 fields, but the header has 2\. Add/],
  ["id\n1;2\n", /^line 2: the row has 2 fields/],
  ["id,name\n1,a\n ,b\n", /^line 3: the field "id" is empty, but --key needs it/],
  ["id,name\n1,a\n2,b\n1,c\n", /^line 4: duplicate key "no\/1", first used on line 2/],
  ['id,name\n1,5" pipe\n2,6" pipe\n', /^line 2: a field contains a stray quote\. Double the quote/],
  ['id,name\n1,"a\n2,b\n', /^line 2: a quoted field in this row is never closed/],
  [Buffer.from("id,name\n1,M\xfcller\n", "latin1"), /^line 2: the input is not UTF-8/],
  ["", /^the table is empty/],
  ['[{"id":1},\n{"name":"x"}]', /^line 2: --key names the field "id", but the record's fields are name\./],
  ['{"Id":1,"ID":2}', /^line 1: --key names the field "id", but the record's fields are Id, ID/],
  ['{"id":null}', /^line 1: the field "id" is empty/],
  ['{"id":1}\n{"id":1}\n', /^line 2: duplicate key "no\/1", first used on line 1/],
  ['{"id":1}\n{"id":[1]}\n', /^line 2: the field "id" is an array or an object/],
  ['// users\n[{"id":1}]', /^line 1: it is not valid JSON: Unexpected token '\/'/],
  ['{"id":1}\n{"id":2,}\n', /^line 2: it is not valid JSON: Expected double-quoted property name, found '}'/],
];

t.test("a refusal names the line and what to do", async (t) => {
  for (const [text, message] of REFUSED) {
    await t.rejects(importing(text, "no/{id}"), { name: "Problem", message }, String(text));
  }
  await t.rejects(importing("id\n1\n", "no/id"), { message: /--key contains no field/ });
  t.same(await valuesOf("no/"), []);
  const many = Array.from({ length: 1100 }, (_, index) => `${index},x`);
  const table = ["id,name", ...many, "1,twice", "last,x"].join("\n");
  await t.rejects(importing(table, "many/{id}"), { message: /^line 1102: .*Resume with --skip 1001$/ });
  t.match(await importing(table, "many/{id}", undefined, 1102), { keys: 1 }, "without the wrong line");
});

t.test("an exported table brings back the same values", async (t) => {
  const texts = ["=1+1", "+49 30", "-2+3", "@a", "\t=1", "\r=1", "'=1", "''", "-", "-5", "'tis", " x "];
  const mixed = [
    { id: 1, price: -5.5, tags: [{ a: "=1" }] },
    { id: 2, price: 3, isNew: false },
  ];
  await cluster.transact([
    ...texts.map((text, index) => ({ op: "put" as const, key: `texts/${index}`, value: { "=name": text, a: index } })),
    ...mixed.map((value) => ({ op: "put" as const, key: `mixed/${value.id}`, value })),
    ...mixed.map((value) => ({ op: "put" as const, key: ["mixed", value.id], value })),
    ...mixed.map(({ price }) => ({ op: "put" as const, key: ["unnamed", price], value: { price: 1 } })),
  ]);
  const exported = await backup();
  const cases = { "stock/": true, "texts/": false, "mixed/": false, '["mixed"]': true, '["unnamed"]': false };
  for (const [prefix, isLocal] of Object.entries(cases)) {
    const before = await entriesOf(prefix);
    const { text, key, ...options } = await exporting(exported, prefix, isLocal);
    await empty(prefix);
    await importing(text, key, options);
    t.same(await entriesOf(prefix), before, `${prefix} ${text}`);
  }
});

t.test("every mix of fields comes back from its table, and plain values get no options", async (t) => {
  const fields = [undefined, null, "", " ", "7", "=A1", "null", 7, 1.5, true, [1], { a: null }];
  const pairs = fields.flatMap((one) => fields.map((other) => [one, other]));
  const values = [0, 1].map((row) => ({
    id: `r${row}`,
    ...JSON.parse(JSON.stringify(Object.fromEntries(pairs.map((pair, column) => [`c${column}`, pair[row]])))),
  }));
  await cluster.transact(values.map((value) => ({ op: "put", key: `pairs/${value.id}`, value })));
  await cluster.put("pairless/1", 7);
  const exported = await backup();
  for (const isLocal of [false, true]) {
    const { text, key, ...options } = await exporting(exported, "pairs/", isLocal);
    await empty("pairs/");
    await importing(text, key, options);
    t.strictSame(await valuesOf("pairs/"), values);
  }
  t.equal((await exporting(exported, "pairless/")).key, "");
});

t.test("the header has all fields, and a column of keys where no field has them", async (t) => {
  await importing('[{"id":1,"a":1.5},{"id":2,"b":[true]}]', "wide/{id}");
  await importing("id,'=a\n1,'=1+1\n2,'-2+3\n3,-\n4,'x\n5,+1", "run/{id}", { formulaGuards: "remove" });
  await cluster.transact([
    { op: "put", key: ["count", 1], value: 2.5 },
    { op: "put", key: ["count", "b"], value: { name: "x;y" } },
  ]);
  const exported = await backup();
  t.same(await exporting(exported, "wide/"), {
    text: "\ufeffid,a,b\n1,1.5,\n2,,[true]\n",
    key: "wide/{id}",
    types: "id:number,a:point,b:json",
  });
  t.same((await valuesOf("run/"))[0], { id: "1", "=a": "=1+1" });
  const { text } = await exporting(exported, "run/");
  t.equal(text, "\ufeffid,'=a\n1,'=1+1\n2,'-2+3\n3,-\n4,'x\n5,'+1\n", "no formula");
  const counts = await exporting(exported, '["count"]', true);
  t.equal(counts.text, '\ufeffkey;value;name\n"[""count"",1]";2,5;\n"[""count"",""b""]";;"x;y"\n');
});

t.test("no cell is a formula, whichever separator a spreadsheet splits at", async (t) => {
  const texts = ["a;=1+1", "a,@b", "a\t+1", "a\n-1+1", 'a;"=1', "a;'=1", "a;;=1,=2", "=a;=b"];
  const values = texts.map((text, n) => ({ id: `${n}`, text, list: [1, -2, text, "=x"] }));
  await cluster.transact(values.map((value) => ({ op: "put", key: `split/${value.id}`, value })));
  const entries: BackupEntry[] = [];
  for await (const entry of readBackup(cluster.backup())) entries.push(entry);
  for (const isLocal of [false, true]) {
    const { text, key: _, ...options } = await exporting(entries, "split/", isLocal);
    const cells = text.split(isLocal ? /[,\t\n]/ : /[;\t\n]/);
    t.same(
      cells.filter((cell) => /^"*[=+\-@]/.test(cell)),
      [],
    );
    await importing(text, `split-${isLocal}/{id}`, options);
    t.strictSame(await valuesOf(`split-${isLocal}/`), values, "an import restores the values");
  }
});

t.test("a table of all keys has no jobs", async (t) => {
  await using app = await open({ temporary: true, replicas: 1 });
  await app.put("tea", 1);
  await app.send("mails", { to: "ann" });
  const table = await tableOf(withoutContents(readBackup(app.backup())), "");
  t.equal(table.size, 1);
  await table.close();
});

t.test("a table larger than the heap is exported", async (t) => {
  const data = temporaryFolder(t);
  const app = await open({ data, replicas: 1, aborts: "throw" });
  const value = { text: "x".repeat(500_000) };
  for (let n = 0; n < 140; n += 1) await app.put(`doc/${n}`, value, { deadlineMs: 60_000 });
  await app.close();
  const main = fileURLToPath(new URL("../../../cli/main.js", import.meta.url));
  const words = ["--max-old-space-size=64", main, "export", data, "--csv", "doc/"];
  const { status, stdout } = spawnSync(process.execPath, words, { maxBuffer: 2 ** 27 });
  t.equal(status, 0);
  t.equal(stdout.toString("latin1").split("\n").length, 142);
});

t.test("a field is found in another case, unless that is ambiguous", async (t) => {
  await importing("SKU,Price\n7,2\n", "upper/{sku}", "price:number");
  await importing('{"SKU":"8"}\n', "upper/{sku}");
  await importing("SKU\n9\n10\n", "upper/{sku}");
  const records = [{ SKU: "10" }, { SKU: "7", Price: 2 }, { SKU: "8" }, { SKU: "9" }];
  t.strictSame(await valuesOf("upper/"), records, "the fields keep the spelling of the file");
  await importing("SKU\nsku,Sku\n1,2\n", "exact/{sku}");
  t.same(await entriesOf("exact/"), [{ key: "exact/1", value: { sku: "1", Sku: "2" } }], "a title is no header");
  await t.rejects(importing("SKU,Sku\n1,2\n", "either/{sku}"), /--key names the column "sku", but/);
});

t.test("a date may have the name of its month", async (t) => {
  const dates = ["31 Dec 2024", "31-DEC-2024", '"December 31st, 2024"', "2024-Dec-31", "1 Sept 2024 9:30"];
  const rows = dates.map((date, index) => `${index},${date}`);
  await importing(["id,on", ...rows].join("\n"), "named/{id}", "on:date");
  const read = (await valuesOf("named/")).map((value) => (value as { on: string }).on);
  t.same(read, ["2024-12-31", "2024-12-31", "2024-12-31", "2024-12-31", "2024-09-01T09:30"]);
  for (const date of ["31 Feb 2024", "31 Dec 24", "1 Mai 2024"]) {
    await t.rejects(importing(`id,on\n1,${date}`, "wrong/{id}", "on:date"), /is not a date/, date);
  }
});
