/** What `ayes import` takes besides lines of an export, and what it says of files that it does not take. */

import { writeFileSync } from "node:fs";
import { keysFrom } from "../../../cli/commands/export/of-store.js";
import { Importer } from "../../../cli/commands/import/importer.js";
import { type FoundObject, objectsIn } from "../../../cli/commands/import/objects.js";
import { jsonLine } from "../../../cli/statements/json.js";
import { jsonLines } from "../../../cli/statements/reply.js";
import { open, serve } from "../../fixture.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";
import { runAyes } from "../ayes.js";

const cluster = await open({ temporary: true, replicas: 1 });
t.teardown(() => cluster.close());

async function* inPieces(bytes: Uint8Array, size: number): AsyncGenerator<Uint8Array> {
  for (let start = 0; start < bytes.length; start += size) yield bytes.subarray(start, start + size);
}

function importing(text: string | Uint8Array, skip = 0): Promise<object> {
  return new Importer(cluster, skip).run(objectsIn(inPieces(Buffer.from(text as string), 7)));
}

const [ANN, BOB] = ['{"key":"ann","value":{"text":"} \\" {"}}', '{"key":"bob","value":[2]}'];

t.test("objects in an array, over several lines, and in other encodings", async (t) => {
  const forms: Record<string, string | Uint8Array> = {
    "one line": `[${ANN},${BOB}]`,
    "a line for each": `[\n${ANN},\n${BOB}\n]\n`,
    "pretty-printed array": JSON.stringify([JSON.parse(ANN), JSON.parse(BOB)], undefined, 2),
    "pretty-printed objects": [ANN, BOB].map((line) => JSON.stringify(JSON.parse(line), undefined, 2)).join("\n"),
    "old Mac": `${ANN}\r${BOB}\r`,
    Windows: `\ufeff${ANN}\r\n${BOB}\r\n`,
    "joined files": `${ANN}\n\ufeff${BOB}\n`,
  };
  for (const [name, text] of Object.entries(forms)) {
    await cluster.transact([
      { op: "del", key: "ann" },
      { op: "del", key: "bob" },
    ]);
    t.match(await importing(text), { keys: 2 }, name);
    t.same((await cluster.get("ann")).value, { text: '} " {' }, name);
    t.same((await cluster.get("bob")).value, [2], name);
  }
  t.match(await importing("[]"), { keys: 0 });
  t.match(await importing("[\n]\n"), { keys: 0 });
});

t.test("what a scan prints can be imported, and a cut one is told", async (t) => {
  await cluster.transact([
    { op: "put", key: ["scanned", 1], value: 2 ** 60 },
    { op: "put", key: ["scanned", 2 ** 60], value: Buffer.from("bytes") },
  ]);
  for (const [limit, isCut] of [[1, true] as const, [2, false] as const]) {
    const page = await cluster.scan({ prefix: ["scanned"], limit });
    const text = jsonLines({ kind: "scan", page }).map(jsonLine).join("\n");
    const importer = new Importer(cluster, 0);
    t.match(await importer.run(objectsIn(inPieces(Buffer.from(text), 100))), { keys: limit });
    t.equal(importer.isCut, isCut);
  }
  t.same((await cluster.get(["scanned", 1])).value, 2 ** 60);
  t.same((await cluster.get(["scanned", 2 ** 60])).value, new Uint8Array(Buffer.from("bytes")));
});

t.test("two keys never become one", async (t) => {
  const big = '{"key":["acct",9007199254740992],"value":1}\n{"key":["acct",9007199254740993],"value":2}\n';
  await t.rejects(importing(big), { message: /^line 2: 9007199254740993 cannot be represented exactly/ });
  const latin = Buffer.from('{"key":"cust/M\xfcller","value":1}\n{"key":"cust/M\xf6ller","value":2}\n', "latin1");
  await t.rejects(importing(latin), { message: /^line 1: the input is not UTF-8/ });
  await t.rejects(importing(Buffer.from(`\ufeff${latin}`, "utf16le")), {
    message: /^line 1: the input is not UTF-8.*UTF-16/,
  });
  t.same((await cluster.scan({ prefix: "cust/" })).entries, []);
  t.same((await cluster.scan({ prefix: ["acct"] })).entries, []);
});

/** A file, and what is said of it. */
const REFUSED: [string, RegExp][] = [
  [
    '{"constraint":{"prefix":"lim/","max":9007199254740993}}',
    /^line 1: 9007199254740993 cannot be represented exactly/,
  ],
  ['{"constraint":{"prefix":"lim/","max":"9"}}', /^line 1: max must be a number/],
  ['{"key":"a","value":1e400}', /^line 1: 1e400 cannot be represented exactly/],
  ['{"key":"a","value":"\\ud800"}', /^line 1: value contains a lone surrogate/],
  [`${ANN},\n${BOB},\n`, /^line 1: the object is followed by a comma\. Remove the commas: sed/],
  ["sku,amount\n1,2\n", /^line 1: the input looks like CSV\. .*--key 'stock\/\{sku\}'/],
  ["sku;amount\n1;2\n", /^line 1: the input looks like CSV/],
  [`\`\`\`json\n${ANN}\n\`\`\``, /^line 1: it is not valid JSON: Unexpected token '`'/],
  [Buffer.from(ANN, "utf16le").toString(), /^line 1: it is not valid JSON: .*, found '\\u0000'/],
  ['{"key":"a","value":"x}\n', /^line 1: it is not valid JSON: Unterminated string/],
  ['{"key":"a",\n"value":{\n', /^line 1: the object that starts here is never closed/],
  [`[${ANN}\n${BOB}]`, /^line 2: a comma is missing between two objects/],
  [`[${ANN},\n]`, /^line 2: unexpected ",\\n]" outside an object/],
  [`[${ANN}`, /^line 1: the array is never closed/],
  ["[1,2]", /^line 1: unexpected "\[1,2]" outside an object/],
  [
    `[\n{\n"key":"a",\n"value":1,\n}]`,
    /^line 5: it is not valid JSON: Expected double-quoted property name, found '}'/,
  ],
  [`[\n{"key":"a",\n"value":9007199254740993\n}]`, /^line 3: 9007199254740993/],
];

t.test("a refusal names line, cause and remedy", async (t) => {
  for (const [text, message] of REFUSED)
    await t.rejects(importing(text), { name: "Problem", message }, JSON.stringify(text));
});

t.test("a refusal says what was imported, and how to go on", async (t) => {
  const many = Array.from({ length: 1200 }, (_, index) => `{"key":"many/${index}","value":${index}}`);
  const lined = [...many, "nonsense"].join("\n");
  await t.rejects(importing(lined), { message: /1,000 keys .*Everything up to line 1000 .*Resume with --skip 1000$/ });
  t.match(await importing([...many, BOB].join("\n"), 1000), { keys: 201 });
  const array = `[${[...many, '{"key":""}'].join(",")}]`;
  await t.rejects(importing(array), { message: /1,000 keys .*It is safe to run the whole import again/ });
});

t.test("of an endless array one object is read after the other", async (t) => {
  let read = 0;
  async function* endless(): AsyncGenerator<Uint8Array> {
    yield Buffer.from("[");
    for (; ; read += 1) yield Buffer.from(`${ANN},`);
  }
  const found: FoundObject[] = [];
  for await (const object of objectsIn(endless())) if (found.push(object) === 3) break;
  t.match(found, [{ number: 1, text: ANN }, { text: ANN }, { text: ANN }]);
  t.ok(read < 5, `${read} objects were read`);
});

t.test("an empty file is refused, and a final row with a sum is imported with a warning", async (t) => {
  const folder = temporaryFolder(t);
  const server = await serve(cluster);
  t.teardown(() => server.close());
  const run = (text: string, ...flags: string[]) => {
    writeFileSync(`${folder}/input`, text);
    return runAyes(folder, ["import", server.url, "input", ...flags]);
  };
  t.match(await run("\n"), { code: 2, out: /^$/, err: /input is empty, so nothing was imported/ });
  t.match(await run("sku,count\na,1\nTotal,1\n,\n", "--key", "{sku}"), {
    code: 0,
    err: /line 3: the last row, "Total"/,
  });
  t.match(await run("sku,count\nTotal,1\nTotal Recall,1\n", "--key", "{sku}"), { code: 0, err: /^$/ });
});

t.test("an export and its import keep bytes apart from JSON that looks like bytes", async (t) => {
  const value = { real: Buffer.from([1]), json: { "ayes:bytes": "AQ==" } };
  await cluster.put("source", value);
  async function* entries(): AsyncGenerator<{ key: string; value: unknown }> {
    yield { key: "tagged", value: (await cluster.get("source")).value };
  }
  for await (const [line] of keysFrom({ entries } as never)) await importing(JSON.stringify(line));
  t.strictSame((await cluster.get("tagged")).value, value);
});
