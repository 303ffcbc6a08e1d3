/** Text from outside: how its bytes are read, which numbers are kept, and what is said of a text that cannot be read. */

import { bytesIn } from "../../../runtime/encoding/source.js";
import { decode, type Line, lines } from "../../../runtime/encoding/text/decoding.js";
import { beginsAsJson, isExact, isKept, parseExactly, parseJson } from "../../../runtime/encoding/text/json.js";
import { type Test, t } from "../../tap.js";

const TEXT = 'put a "Grün 🐈"\nget a\n';

function utf16(text: string, order: "le" | "be", mark = true): Buffer {
  const bytes = Buffer.from(`${mark ? "\ufeff" : ""}${text}`, "utf16le");
  return order === "le" ? bytes : bytes.swap16();
}

const ENCODED: Record<string, Buffer> = {
  "UTF-8": Buffer.from(TEXT),
  "UTF-8 with its mark": Buffer.from(`\ufeff${TEXT}`),
};

/** Bytes that arrive one by one. */
async function* slowly(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  for (const byte of bytes) yield Uint8Array.of(byte);
}

async function linesOf(bytes: Uint8Array): Promise<(string | undefined)[]> {
  const found: (string | undefined)[] = [];
  for await (const { number, text, flaw } of lines(slowly(bytes))) {
    if (number !== found.push(flaw === undefined ? text : `! ${flaw}`)) throw new Error(`line ${number} is misplaced`);
  }
  return found;
}

t.test("a byte-order mark is dropped from a whole file and from a stream", async (t) => {
  for (const [name, bytes] of Object.entries(ENCODED)) {
    t.equal(decode(bytes), TEXT, name);
    t.same(await linesOf(bytes), ['put a "Grün 🐈"', "get a"], name);
  }
  t.equal(decode(Buffer.alloc(0)), "");
  t.same(await linesOf(Buffer.alloc(0)), []);
  t.same(await linesOf(Buffer.from("a")), ["a"]);
  t.same(await linesOf(Buffer.from("a\n\ufeffb")), ["a", "\ufeffb"], "the character is kept in a later line");
});

t.test("line ends of Unix, Windows and old Macs", async (t) => {
  t.same(await linesOf(Buffer.from("a\n\nb")), ["a", "", "b"]);
  t.same(await linesOf(Buffer.from("a\r\n\r\nb\r\n")), ["a", "", "b"]);
  t.same(await linesOf(Buffer.from("a\r\rb\r")), ["a", "", "b"]);
  t.same(await linesOf(Buffer.from("a\rb\nc\r\nd\r\r")), ["a", "b", "c", "d", ""], "mixed");
});

t.test("lines of an old Mac are told before the file ends", async (t) => {
  let read = 0;
  async function* endless(): AsyncGenerator<Uint8Array> {
    for (; ; read += 1) yield Buffer.from(`${"x".repeat(1023)}\r`);
  }
  for await (const { number, text } of lines(endless())) {
    t.equal(text, "x".repeat(1023));
    if (number === 3) break;
  }
  t.ok(read < 2000, `${read} KiB were read`);
});

t.test("what is no text is refused by its line, and the other lines are kept", async (t) => {
  const bytes = Buffer.from("one\r\ntwo\r\nM\xfcller\r\nfour", "latin1");
  t.throws(() => decode(bytes), { message: /the input is not UTF-8\. .*iconv/, where: { line: 3 } });
  t.match(await linesOf(bytes), ["one", "two", /^! the input is not UTF-8/, "four"]);
  for (const other of [utf16("a", "le"), utf16("a", "be"), Buffer.of(0xff, 0xfe, 0, 0), Buffer.of(0x1f, 0x8b, 8)]) {
    t.throws(() => decode(other), { message: /the input is not UTF-8/ });
    t.match(await linesOf(other), [/^! the input is not UTF-8/]);
  }
});

t.test("a text of a program becomes bytes, or is refused if it would become another text", async (t) => {
  t.same(Buffer.from(bytesIn("Grün 🐈")).toString(), "Grün 🐈");
  t.throws(() => bytesIn("a\ud83db"), { code: "invalid", message: /lone surrogate/ });
});

t.test("a line without an end is refused before it fills the memory", async (t) => {
  let read = 0;
  async function* endless() {
    for (; ; read += 1) yield Buffer.alloc(1000, read < 3 ? "a\n" : "x");
  }
  const found: Line[] = [];
  for await (const line of lines(endless(), 1024 * 1024)) found.push(line);
  t.match(found.at(-1), { number: 1501, flaw: /the line is longer than 1 MiB/ });
  t.ok(read < 1100, `${read} kB were read`);
});

t.test("a number is kept or refused", async (t) => {
  const kept = ["0", "-0", "1e21", "1.10", "1e-7", "5e-324", "9007199254740992", "0.1234567890123456789", "1e308"];
  // The last ones are how doubles above 2^53 are written, in short, digit by digit, and with seventeen digits.
  const written = ["1152921504606847000", "1152921504606846976", "9.9999999999999992e+22", "6.189700196426902e+26"];
  for (const number of [...kept, ...written]) t.ok(isKept(number), number);
  const lost = ["9007199254740993", "-9007199254740993", "9007199254740993.0", "9007199254740993e0", "1e400", "1e-400"];
  for (const number of [...lost, "9".repeat(400), `1${"0".repeat(120)}1`]) t.notOk(isKept(number), number);
  for (let power = 53; power < 1024; power += 1) {
    const [number, digits] = [2 ** power, String(2n ** BigInt(power))];
    if (!isKept(String(number)) || !isKept(digits)) t.fail(digits);
  }
  t.same(parseJson('{"9007199254740993":"9007199254740993 \\"9007199254740993"}'), {
    "9007199254740993": '9007199254740993 "9007199254740993',
  });
  for (const text of ["9007199254740993", "[[1,9007199254740993]]", '{"a":{"b":-9007199254740993}}', '["\\"",1e400]']) {
    t.throws(
      () => parseJson(text),
      { message: /^(-?9007199254740993|1e400) cannot be represented exactly as a number\. Put it in quotes/ },
      text,
    );
  }
});

t.test("where data moves, a fraction is not rounded either", async (t) => {
  const exact = [
    "0.1",
    "1.10",
    "0.30000000000000004",
    "123456789.12345678",
    "5e-324",
    "1e-7",
    "2.50000000000000000000",
  ];
  for (const number of [...exact, "0.1000000000000000055511151231257827"]) t.ok(isExact(number), number);
  const rounded = [
    "0.1234567890123456789",
    "3.141592653589793238462643",
    "1234567890.1234567890",
    `0.${"12".repeat(80)}`,
  ];
  for (const number of [...rounded, "9007199254740993"]) {
    t.notOk(isExact(number), number);
    t.throws(() => parseExactly(`{"a":[${number}]}`), {
      message: /cannot be represented exactly as a number\. Put it in quotes/,
    });
  }
  t.equal(parseJson("0.1234567890123456789"), 0.12345678901234568);
});

/** A text, where its mistake is, and what is said of it. */
const MISTAKES: [string, string, RegExp][] = [
  ['{"a":1,}', "line 1, column 8", /JSON: Expected double-quoted property name, found '}'$/],
  ['{\r\n"a":[1,\r\n]}', "line 3, column 1", /JSON: Unexpected token '\]'$/],
  ['{"a":1} // one', "line 1, column 9", /character after JSON, found '\/'$/],
  ['# one\n{"a":1}', "line 1, column 1", /Unexpected token '#'$/],
  ["{'a':1}", "line 1, column 2", /Expected property name or '}', found '''$/],
  ['{"a":\n“b”}', "line 2, column 1", /Unexpected token '“'$/],
  ['{"a":\u00a01}', "line 1, column 6", /Unexpected token '\\u00a0'\. \\u00a0 is a no-break space/],
  ['{"a":NaN}', "line 1, column 6", /Unexpected token 'N'$/],
  ['["at position 3",\n\nx]', "line 3, column 1", /Unexpected token 'x'$/],
  ['{"a":1 "b":2}', "line 1, column 8", /Expected ','/],
  ['{"a" 1}', "line 1, column 6", /Expected ':'|Unexpected number/],
  ['{"a":[1', "line 1, column 8", /Expected ',' or '\]'/],
  ['{"a":\n', "line 2, column 1", /Unexpected end/],
  ['{"a":1}\n{"a":2}', "line 2, column 1", /character after JSON, found '{'$/],
  ['{"a":"C:\\data"}', "line 1, column 10", /Bad escaped character, found 'd'$/],
  ['{"a":"x\ty"}', "line 1, column 8", /Bad control character in string literal, found '\\u0009'$/],
  ["```json\n{}\n```", "line 1, column 1", /Unexpected token '`'$/],
  [" \n", "line 1", /^it is empty/],
  ["[".repeat(100_000), "line 1, column 100001", /not valid JSON/],
];

t.test("a mistake in JSON has its place and its cause", async (t) => {
  for (const [text, place, message] of MISTAKES) {
    t.throws(() => parseJson(text), { place, message }, JSON.stringify(text.slice(0, 40)));
  }
  t.same(parseJson('\ufeff{"a":1}'), { a: 1 }, "files that were joined");
});

function begins(t: Test, expected: boolean, texts: readonly string[]): void {
  for (const text of texts) t.equal(beginsAsJson(text), expected, JSON.stringify(text));
}

t.test("which texts were meant as JSON", async (t) => {
  begins(t, true, [
    '{"a":1,}',
    "{a: 1}",
    "{'a':1}",
    "[1,2,]",
    "['a']",
    '[{"a":1},]',
    "[[1,2],]",
    '// c\n{"a":1}',
    "[true,",
  ]);
  begins(t, true, ['/* c */ {"a":1}', '{ // c\n"a":1}', '[\n"a"', "{}\n{}", utf16('{"a":1}', "le", false).toString()]);
  begins(t, false, [
    "[section]\nname = 1",
    "[link](http://a)",
    "{{name}}",
    "[ ] to do",
    "[1] Knuth",
    "[[package]]",
    "a",
  ]);
  begins(t, false, ["[2026-01-01 10:00] started", "{name} is here", "", "# title\n[link](a)"]);
});
