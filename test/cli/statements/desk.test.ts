/** Statements over HTTP: answered as a terminal would show them, and never with anybody's files. */

import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { statementDesk } from "../../../cli/statements/desk.js";
import { open, serve } from "../../fixture.js";
import { t } from "../../tap.js";

const cluster = await open({ temporary: true, replicas: 2 });
const serving = await serve(cluster, { port: 0, chaos: false, extras: [statementDesk(cluster)] });
t.teardown(async () => {
  await serving.close();
  await cluster.close();
});

async function run(text: unknown, headers: Record<string, string> = { "x-ayes": "statement" }, more = {}) {
  const answer = await fetch(`${serving.url}/v1/statements`, {
    method: "POST",
    headers: { "content-type": "application/json", ...headers },
    body: JSON.stringify(text === undefined ? {} : { text, ...more }),
  });
  return { status: answer.status, body: (await answer.json()) as { text: string; code: number } };
}

t.test("results and remarks, in their order", async (t) => {
  t.match(await run("put a 1; get a"), { status: 200, body: { text: /committed[\s\S]*\n1\n/, code: 0 } });
  t.match(await run("get nothing"), { body: { text: /not found/, code: 1 } });
  t.match(await run("begin; put b 2; commit; get b"), { body: { text: /\n2\n/, code: 0 } });
  t.match(await run("putt a 1"), { body: { text: /Did you mean put/, code: 2 } });
  t.match(await run("crash n1"), { body: { text: /chaos/, code: 2 } });
});

t.test("nothing stays open, and nothing goes on for ever", async (t) => {
  t.match(await run("begin; put c 3"), {
    body: { text: /inside an open transaction, which was rolled back/, code: 2 },
  });
  t.match(await run("get c"), { body: { code: 1 } });
  t.match(await run("watch a"), { body: { text: /`watch` is not available here\. Use `ayes repl`/, code: 2 } });
});

t.test("pasted lines run one by one, as at the prompt", async (t) => {
  const paste = (...lines: string[]) => run(lines.join("\n"), undefined, { interactive: true, byLine: true });
  const stored = async () => (await cluster.scan({ prefix: "p/" })).entries.map(({ key, value }) => [key, value]);
  const failing = ["get nothing; put p/skipped 1", "watch a", "del p/x put p/refused 1", "put p/refused rock'n'roll"];
  const transactions = ["begin", "put p/lost 1", "putt", "commit", "begin", "put p/b 2", "commit"];
  t.match(await paste("put p/a 'one", "", "two'", ...failing, ...transactions, "quit", "put p/late 1"), {
    body: { text: /not found.*on line 4\).*not available here.*semicolon may be missing.*rocknroll/s, code: 2 },
  });
  const expected = [
    ["p/a", "one\n\ntwo"],
    ["p/b", 2],
  ];
  t.same(await stored(), expected);
  t.match(await paste("put p/open 'one", "del p/a"), { body: { text: /never closed/, code: 2 } });
  t.match(await run("get nothing\nput p/c 1", undefined, { interactive: true }), { body: { code: 1 } });
  t.same(await stored(), expected, "without byLine, the first failure ends the text");
});

t.test("get shows an expiry", async (t) => {
  await cluster.put("lease", 1, { expiresAt: Date.UTC(2099, 0, 1) });
  t.match(await run("get lease"), { body: { text: "1\nexpires at 2099-01-01T00:00:00.000Z\n" } });
});

t.test("a deletion by prefix runs only when its current question is confirmed", async (t) => {
  const del = (text: string, confirmed?: string) =>
    run(text, undefined, { interactive: true, byLine: true, confirmed });
  const question = 'Delete 1 key with the prefix "bulk/"?';
  await cluster.put("bulk/a", 1);
  t.match(await del("del bulk/ --prefix"), { body: { question } });
  t.match(await del("get bulk/a\ndel bulk/ --prefix", question), { body: { text: /Add --yes/, question: undefined } });
  await cluster.put("bulk/b", 1);
  t.match(await del("del bulk/ --prefix", question), { body: { question: /2 keys/ } });
  t.match(await del("del bulk/ --prefix", question.replace("1 key", "2 keys")), { body: { text: /deleted 2 keys/ } });
});

t.test("no file of this computer is read or written", async (t) => {
  const folder = t.testdir({});
  const secret = join(folder, "secret.txt");
  const target = join(folder, "target.txt");
  writeFileSync(secret, "nobody asked for this");
  await run('write page "hello"');
  for (const text of [
    `put s @${secret}`,
    `write s ${secret}`,
    `tx write s ${secret}`,
    `read page --output ${target}`,
  ]) {
    const { body } = await run(text);
    t.match(body, { text: /local files cannot be used here/, code: 2 }, text);
  }
  t.notOk(existsSync(target));
  t.match(await run("get s"), { body: { code: 1 } });
});

t.test("it must be meant, and be a text", async (t) => {
  t.match(await run("get a", {}), { status: 403 });
  t.match(await run(undefined), { status: 400 });
  t.match(await run("x".repeat(65_537)), { status: 413 });
});
