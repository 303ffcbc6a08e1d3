/** Columns on a terminal: letters of two columns, and characters that would turn or move what stands beside them. */

import { type Reply, textOf } from "../../../cli/statements/reply.js";
import { pointAt } from "../../../cli/terminal/problem.js";
import { table } from "../../../cli/terminal/table.js";
import { colouredOnly, paint, type View, viewOf } from "../../../cli/terminal/view.js";
import { widthOf, wrapped, wrappedExceptCommands } from "../../../cli/terminal/width.js";
import { contains, t } from "../../tap.js";

const TERMINAL: View = { json: false, quiet: false, terminal: true, colour: true, prefix: "" };
const PIPE: View = { ...TERMINAL, terminal: false, colour: false };

const WIDTHS: Readonly<Record<string, number>> = {
  "": 0,
  tea: 3,
  日本茶: 6,
  ｔｅａ: 6,
  한글: 4,
  "🍵": 2,
  "🫖": 2,
  "👩‍👩‍👧": 2,
  "❤️": 2,
  "🇯🇵": 2,
  "e\u0301te\u0301": 3,
  "ümlaut…": 7,
  "\u001b[31mred\u001b[39m": 3,
};

t.test("widths are those of a terminal", async (t) => {
  for (const [text, width] of Object.entries(WIDTHS)) t.equal(widthOf(text), width, text);
});

/** The places where the last column begins. */
function begins(lines: string, last: RegExp): number[] {
  return lines.split("\n").map((line) => widthOf(line.slice(0, line.search(last))));
}

t.test("values stand in one column behind keys of all languages", async (t) => {
  const keys = ["tea", "日本茶", "🍵", "été", "turned\u202e"];
  const entries = keys.map((key) => ({ key, value: 7, version: "v" }));
  const page = { entries, replica: "n1", read: "linearizable", waited: false, range: {}, version: "1.0" } as const;
  const scanned = String(textOf(TERMINAL, { kind: "scan", page }).result);
  t.equal(new Set(begins(scanned, /7$/)).size, 1, scanned);
  const drawn = table(
    TERMINAL,
    ["key", "value"],
    keys.map((key) => [key, "7"]),
  );
  t.equal(new Set(begins(drawn, /7$|VALUE/)).size, 1, drawn);
  t.equal(table(PIPE, ["key", "value"], [["日本茶", "7"]]), "key\tvalue\n日本茶\t7");
});

t.test("a mark of direction is seen, and programs get the name as it is", async (t) => {
  const key = "invoice-\u202egpj.exe";
  const reply: Reply = { kind: "keys", keys: [key], more: false };
  t.equal(colouredOnly(String(textOf(TERMINAL, reply).result)), '"invoice-\\u202egpj.exe"');
  t.equal(textOf(PIPE, reply).result, key);
  const files = [{ path: key, size: 1, digest: "", version: "", modifiedAt: 0 }];
  t.notMatch(textOf(TERMINAL, { kind: "files", files, more: false }).result, /\u202e/);
  t.match(textOf(PIPE, { kind: "files", files, more: false }).result, contains(key));
});

t.test("an empty NO_COLOR is none", async (t) => {
  const { NO_COLOR: before } = process.env;
  t.teardown(() => {
    if (before === undefined) delete process.env.NO_COLOR;
    else process.env.NO_COLOR = before;
  });
  const shown = (value: string) => {
    process.env.NO_COLOR = value;
    return paint(viewOf({ isTTY: true }, {}, ""), "red", "error");
  };
  t.equal(shown(""), "\u001b[31merror\u001b[39m");
  t.equal(shown("1"), "error");
});

t.test("the caret stands under the wrong word", async (t) => {
  t.same(pointAt("put 日本茶 oops x", 8), ["put 日本茶 oops x", `${" ".repeat(11)}^`]);
});

t.test("a table fits the screen: what all rows share is said once, and long rows go on below", async (t) => {
  const small = { ...TERMINAL, colour: false, columns: 24 };
  const rows = [
    ["n1", "thread", "up", "12"],
    ["n2", "thread", "held", "7"],
  ];
  t.equal(
    table(small, ["node", "host", "state", "keys"], rows),
    "NODE  STATE  KEYS\nn1    up     12\nn2    held   7\nall: host thread",
  );
  const wide = [
    ["n1", "a".repeat(12), "up", "b"],
    ["n2", "c".repeat(12), "held", "d"],
  ];
  const lines = table(small, ["node", "id", "state", "keys"], wide).split("\n");
  t.same(lines.slice(0, 4), ["NODE  ID", "    STATE  KEYS", "n1    aaaaaaaaaaaa", "    up     b"]);
  t.ok(lines.every((line) => widthOf(line) <= 24));
  t.match(table(TERMINAL, ["node", "host"], rows), /HOST/, "a wide one has all its columns");
});

t.test("long lines end between words", async (t) => {
  t.equal(wrapped("error: no such node as n9", 16), "error: no such\nnode as n9");
  t.equal(wrapped("  put  set a key now\nshort", 14), "  put  set a\n       key now\nshort");
  t.equal(wrapped(`a ${"x".repeat(20)} b`, 10), `a\n${"x".repeat(20)}\nb`);
  t.equal(wrapped("any width", undefined), "any width");
  const command = "  ayes participant --id B --port 8001";
  t.equal(wrappedExceptCommands(`run this line there:\n${command}`, 16), `run this line\nthere:\n${command}`);
});

t.test("a narrow table says once what rows have in common, unless that is nothing or there is one row", async (t) => {
  const narrow = { ...TERMINAL, colour: false, columns: 20 };
  const header = ["id", "outcome", "why", "keys"];
  const row = (id: string) => [id, "committed", "-", `key-of-${id}`];
  t.match(table(narrow, header, [row("first"), row("second")]), /\nall: outcome\scommitted$/);
  t.notMatch(table(narrow, header, [row("first")]), contains("all:"));
});

t.test("a long last column is wrapped in its place", async (t) => {
  const rows = [
    ["ann", "10", "-"],
    ["bob", "10", "word ".repeat(12).trim()],
  ];
  t.same(table({ ...TERMINAL, colour: false, columns: 60 }, ["who", "of", "why"], rows).split("\n"), [
    "WHO  OF  WHY",
    "ann  10  -",
    `bob  10  ${"word ".repeat(10).trim()}`,
    "         word word",
  ]);
});
