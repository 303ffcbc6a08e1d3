/** For any key, what `keys` prints names that same key in `get` and `del`, or the command fails. */

import { execFileSync } from "node:child_process";
import * as fc from "fast-check";
import { parse, parseWords } from "../../cli/statements/parsing/parse.js";
import type { Statement } from "../../cli/statements/statement.js";
import { Problem } from "../../cli/terminal/problem.js";
import type { View } from "../../cli/terminal/view.js";
import type { Key } from "../../runtime/api/operations.js";
import { runAyes } from "../cli/ayes.js";
import { PIPE, promptOn } from "../cli/statements/terminal.js";
import { open, serve } from "../fixture.js";
import { seeds } from "../sample.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";

const PIECES = [..."ab7 -\"'\\[]{},;@#$`!*\t\n\r\u001b\u200f\u00a0“”é", "--", "--prefix", "from", "put", "true", "\\t"];
const plain = fc.array(fc.constantFrom(...PIECES), { minLength: 1, maxLength: 4 }).map((pieces) => pieces.join(""));
const array = fc.array(fc.oneof(plain, fc.nat(9), fc.boolean()), { minLength: 1, maxLength: 3 });
const quoted = (keys: fc.Arbitrary<Key>) => keys.map((key) => JSON.stringify(key));
const anyKey = fc.oneof(plain, array, quoted(plain), quoted(array), quoted(quoted(plain)), quoted(quoted(array)));

const cluster = await open({ temporary: true, replicas: 1 });
t.teardown(() => cluster.close());
const folder = temporaryFolder(t);
const [seed = 1] = seeds(1);
const sampled = new Map((await fc.sample(anyKey, { seed, numRuns: 900 })).map((key) => [JSON.stringify(key), key]));
await cluster.transact([...sampled.values()].map((key) => ({ op: "put", key, value: 1 })));
const keys = await cluster.keys("", 1000);

async function listed(view: View): Promise<string[]> {
  await cluster.put("\u{10ffff}", 1);
  // The last line protects the blanks at the end of the line before it.
  return (await promptOn(cluster, view)("keys --limit 1000")).split("\n").slice(0, keys.length);
}

/** The lines that name something else than their key. A line that is refused names nothing. */
function misread(lines: string[], read: (command: string, line: string) => Statement[]): string[] {
  return lines.filter((line, index) => {
    const key = keys[index];
    const meant = { get: { kind: "get", key, options: {} }, del: { kind: "step", step: { kind: "del", key } } };
    return Object.entries(meant).some(([command, statement]) => {
      try {
        return JSON.stringify(read(command, line)) !== JSON.stringify([statement]);
      } catch (error) {
        if (error instanceof Problem) return false;
        throw error;
      }
    });
  });
}

t.test("from a pipe into a shell command", async (t) => {
  const lines = await listed(PIPE);
  t.ok(lines.length > 500);
  t.same(
    misread(lines, (command, line) => [parseWords([command, line])]),
    [],
  );
  t.same(
    misread(lines, (command, line) => [parseWords([command, "--", line])]),
    [],
  );
  const isOrdinary = (key: Key) => typeof key === "string" && /^[^-["][^\t\n\r]*$/.test(key) && !/^[\t\n\r]/.test(key);
  t.same(
    lines.filter((_, index) => isOrdinary(keys[index] ?? "")),
    keys.filter(isOrdinary),
  );
});

t.test("copied at the prompt", async (t) => {
  t.same(
    misread(await listed({ ...PIPE, terminal: true }), (command, line) => parse(`${command} ${line}`)),
    [],
  );
});

t.test("copied in a shell", { skip: process.platform === "win32" }, async (t) => {
  const lines = await listed({ ...PIPE, terminal: true, prefix: "ayes " });
  const printed = execFileSync("sh", { input: `printf '%s\\0' ${lines.join(" ")}`, cwd: folder, encoding: "utf8" });
  const words = printed.split("\0").slice(0, -1);
  t.equal(words.length, lines.length);
  t.same(
    misread(words, (command, word) => [parseWords([command, word])]),
    [],
  );
});

t.test("the commands themselves delete the listed key, and not its twin", async (t) => {
  await cluster.clear({ all: true });
  const serving = await serve(cluster);
  t.teardown(() => serving.close());
  const ayes = (...words: string[]) => runAyes(folder, words, { AYES_URL: serving.url });
  await cluster.transact([["a", 7], '["a",7]', "-qa"].map((key) => ({ op: "put", key, value: 1 })));
  const [, ...lines] = (await ayes("keys")).out.trimEnd().split("\n");
  t.match(await ayes("del", ...lines), { code: 0 });
  t.same(await cluster.keys(""), [["a", 7]]);
});
