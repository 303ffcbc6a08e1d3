/** What the bytes of a file mean as a value or a schema: JSON, text or bytes, and when a file is a mistake. */

import { loadJson, meaning } from "../../../cli/terminal/values.js";
import type { Value } from "../../../runtime/api/operations.js";
import { t } from "../../tap.js";

/** With the mark that Windows puts in front. */
const utf16 = (text: string) => Buffer.from(`\ufeff${text}`, "utf16le");

t.test("a file is JSON, else text, else bytes", async (t) => {
  const latin = Buffer.from("Gr\xfcn", "latin1");
  const files: [string | Buffer, Value][] = [
    ['\ufeff{"a":1}\r\n', { a: 1 }],
    ["5\n", 5],
    ["007\n", "007\n"],
    ["one\r\ntwo\r\n", "one\r\ntwo\r\n"],
    ["\ufeffone", "\ufeffone"],
    ["[section]\nname = 1\n", "[section]\nname = 1\n"],
    ["", ""],
    ["```js\nrun()\n```\n", "```js\nrun()\n```\n"],
    [latin, new Uint8Array(latin)],
    [utf16("ü"), new Uint8Array(utf16("ü"))],
    [Buffer.from([0, 255]), Uint8Array.of(0, 255)],
  ];
  for (const [content, value] of files) t.same(meaning(Buffer.from(content)), value, JSON.stringify(content));
});

t.test("what would be stored as something else is refused with its place", async (t) => {
  const files: [string | Buffer, RegExp][] = [
    ["1161888007138312193\n", /^"f", line 1, column 1: 1161888007138312193 cannot be represented exactly/],
    ['{\n"id":1161888007138312193}', /^"f", line 2, column 6: 1161888007138312193 cannot/],
    ["1e400", /1e400 cannot be represented exactly/],
    [
      '{"a":1,}',
      /line 1, column 8: it is not valid JSON: Expected double-quoted property name, found '}'.*To store the file as text, run `jq/,
    ],
    ['// one\n{"a":1}', /Unexpected token '\/'/],
    ['```json\n{"a":1}\n```', /line 1, column 1: it is not valid JSON: Unexpected token '`'/],
    [Buffer.from('{"a":"Gr\xfcn"}', "latin1"), /line 1: the input is not UTF-8/],
    [utf16('{"a":1}'), /line 1: the input is not UTF-8/],
    [Buffer.from('{"a":1}', "utf16le"), /it is not valid JSON: .*, found '\\u0000'/],
  ];
  for (const [content, message] of files) {
    t.throws(() => meaning(Buffer.from(content), "f"), { name: "Problem", message }, JSON.stringify(content));
  }
});

t.test("the file of a schema holds JSON and nothing else", async (t) => {
  const schemaIn = (content: string | Buffer) => loadJson({ file: "-" }, async () => Buffer.from(content));
  t.same(await schemaIn('\ufeff{"type":"string"}'), { type: "string" });
  await t.rejects(schemaIn("type: string"), { message: /^standard input, line 1, column 2: it is not valid JSON/ });
  await t.rejects(schemaIn(Buffer.from('{"title":"Gr\xfcn"}', "latin1")), { message: /the input is not UTF-8/ });
  await t.rejects(schemaIn('{"maximum":9007199254740993}'), {
    message: /9007199254740993 cannot be represented exactly/,
  });
});
