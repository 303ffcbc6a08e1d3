/** Our assertions fail where those of tap pass. The judge here is `node:assert`, because a broken matcher cannot test itself. */

import { deepEqual, equal, match, throws } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { inspect } from "node:util";
import { diffOf, mismatches } from "./pattern.js";
import { temporaryFolder } from "./storage/folder.js";
import { contains, startsWith, type Test, t } from "./tap.js";

const REFUSAL = Object.assign(new RangeError("too long"), { code: "invalid-key" });

/** Each row has a pattern, the values that it accepts, and the values that it refuses. */
const PATTERNS: [wanted: unknown, accepted: unknown[], refused: unknown[]][] = [
  ["up", ["up"], ["gave-up", "upper", ["up"], undefined]],
  ["", [""], ["a", 0, false, []]],
  [0, [0, -0], ["0", "", false, null, 0n]],
  [Number.NaN, [Number.NaN], [0, undefined]],
  [null, [null], [undefined, 0]],
  [{ error: undefined }, [{}, { error: undefined, id: 1 }], [{ error: null }, { error: "" }, undefined]],
  [{ state: "up" }, [{ state: "up", id: "n1" }], [{ state: "catching-up" }, {}, null, "up"]],
  [{}, [{}, { gone: undefined }], [{ a: 1 }, [], new Map([[1, 2]]), Promise.resolve(), REFUSAL, null]],
  [[], [[]], [[1], [undefined], {}, "", new Set(), undefined]],
  [[{ id: 1 }], [[{ id: 1, more: 2 }]], [[{ id: 1 }, { id: 2 }], [], { 0: { id: 1 } }]],
  [
    startsWith([1, 2]),
    [
      [1, 2],
      [1, 2, 3],
    ],
    [[1], [2, 1], []],
  ],
  [{ length: 2 }, [[1, 2]], [[1]]],
  [/defined|Object|long/g, ["long", Buffer.from("long"), REFUSAL], [undefined, {}, ["long"], "short"]],
  [contains("a.(b"), ["a.(b", "1\na.(b2"], ["ax(b", undefined]],
  [Number, [0, 1.5], [Number.NaN, Number.POSITIVE_INFINITY, "1"]],
  [String, [""], [1, undefined]],
  [Array, [[], [1]], [new Set(), "ab"]],
  [Object, [{}, { a: 1 }], [null, "a"]],
  [RangeError, [REFUSAL], [new Error("too long"), undefined]],
  [() => true, [], [true, {}, () => true]],
  [{ code: "invalid-key", message: /long/ }, [REFUSAL], [{ code: "invalid-key" }]],
  [{ code: "invalid" }, [], [REFUSAL]],
  [new RangeError("too long"), [REFUSAL], [new RangeError("much too long"), new Error("too long")]],
  [Buffer.from("ab"), [new Uint8Array([97, 98])], [Buffer.from("abc"), "ab", [97, 98]]],
  [new Date(5), [new Date(5)], [new Date(6), 5, {}]],
  [new Set([1]), [new Set([1])], [new Set([1, 2]), [1]]],
  [new Map(), [new Map()], [new Map([[1, 2]]), {}]],
];

const HOLDING = [
  't.match({ state: "up", id: 1 }, { state: "up" })',
  't.match("gave-up", contains("up"))',
  't.notMatch("down", contains("up"))',
  "t.same({ a: [0] }, { a: [0] })",
  't.throws(fail, { code: "invalid-key" })',
  "await t.rejects(async () => fail(), /^too long$/)",
];
const FAILING = [
  't.match({ inDoubt: [{ txn: "stuck" }] }, { inDoubt: [] })',
  't.match({ state: "gave-up" }, { state: "up" })',
  't.notMatch("gave-up", contains("up"))',
  "t.same({ a: 0 }, { a: false })",
  "t.same({ a: 0, b: 1 }, { a: 0 })",
  "t.ok(0)",
  't.throws(fail, { code: "invalid" })',
  't.throws(() => {}, { code: "invalid" })',
  'await t.rejects(async () => fail(), { code: "invalid" })',
  'await t.resolveMatch(async () => "gave-up", "up")',
];

/** Runs each statement in a nested test of a separate process. The statement with index 0 is on line 2. */
function outputOf(t: Test, statements: readonly string[]): string {
  const file = join(temporaryFolder(t), "statements.mjs");
  const lines = [
    `import { contains, t } from "${new URL("./tap.js", import.meta.url)}"; t.test("outer", async (t) => {`,
    ...statements.map((statement, index) => `t.test("case ${index}", async (t) => { ${statement}; });`),
    '}); function fail() { throw Object.assign(new Error("too long"), { code: "invalid-key" }); }',
  ];
  writeFileSync(file, lines.join("\n"));
  return spawnSync(process.execPath, [file], { encoding: "utf8" }).stdout;
}

for (const [wanted, accepted, refused] of PATTERNS) {
  t.doesNotThrow(
    () => {
      const matching = [...accepted, ...refused].filter((found) => mismatches(found, wanted).length === 0);
      deepEqual(matching, accepted);
    },
    `the pattern ${inspect(wanted).split("\n")[0]}`,
  );
}

t.doesNotThrow(() => {
  const found = { nodes: [{ state: "up" }, { state: "gave-up", pid: 7 }], inDoubt: ["a"] };
  const diff = diffOf(mismatches(found, { nodes: [Object, { state: "up" }], inDoubt: [] }));
  const hunks = "@@ value.nodes[1].state @@\n-'up'\n+'gave-up'\n@@ value.inDoubt @@\n-[]\n+[ 'a' ]\n";
  equal(diff, `--- expected\n+++ actual\n${hunks}`);
}, "the diff has the path and both values of each mismatch");

t.test("nested tests have the exact assertions, and a failure names its own line", async (t) => {
  const output = outputOf(t, [...HOLDING, ...FAILING]);
  const results = [...output.matchAll(/^ {4}(ok|not ok) \d+ - case/gm)].map(([, result]) => result);
  deepEqual(results, [...HOLDING.map(() => "ok"), ...FAILING.map(() => "not ok")]);
  match(output, /@@ value\.state @@\n +-'up'\n +\+'gave-up'\n/);
  const places = [...output.matchAll(/^ {12}fileName: (?:>-\s+)?\S*?([\w.]+)\n +lineNumber: (\d+)/gm)];
  t.strictSame(
    places.map(([, file, line]) => `${file}:${line}`),
    FAILING.map((_, index) => `statements.mjs:${HOLDING.length + index + 2}`),
  );
});

t.test("an assertion that could not fail is refused", async (t) => {
  const refused = (action: () => unknown, message: RegExp): void =>
    void t.doesNotThrow(() => throws(action, { message }), message.source);
  refused(() => contains(""), /needs some text/);
  refused(() => contains(undefined), /needs some text/);
  refused(() => t.notMatch(undefined, /secret/), /needs a string/);
  refused(() => t.notMatch("a secret", "secret"), /needs a string/);
  refused(() => t.ok(Promise.resolve(false)), /Await it/);
  refused(() => t.throws(() => JSON.parse("{")), /needs a pattern/);
  refused(() => t.rejects(async () => JSON.parse("{"), "a message"), /needs a pattern/);
});

t.test("a program that a test starts prints its warnings", async (t) => {
  const { stderr } = spawnSync(process.execPath, ["-e", "process.emitWarning('too late')"], { encoding: "utf8" });
  t.match(stderr, /Warning: too late/);
});
