/** Every parameter that holds a prefix or a bound reads an array as JSON. The library, given the same keys, is the judge. */

import type { Key } from "../../../../runtime/client.js";
import { addToken } from "../../../../runtime/server/access/token-desk.js";
import { open, serve } from "../../../fixture.js";
import { t } from "../../../tap.js";

const cluster = await open({ temporary: true, replicas: 1 });
const serving = await serve(cluster);
t.teardown(() => serving.close().then(cluster.close));

type Query = Record<string, string | number | boolean>;
const ARRAYS: Key[] = [
  ["logs", 1],
  ["logs", 2],
  ["logs", 3],
  ["logs", 10],
  ["users", "a b+c"],
  ["users", "é"],
];
const STRINGS: Key[] = ["A", "[draft] one", "logs/1", "users/ann"];
const LIKE_ARRAYS = ['["logs",1]', '["logs",2]', '["logs",3]'];

function urlOf(path: string, query: Query): string {
  return `${serving.url}${path}?${new URLSearchParams(query as Record<string, string>)}`;
}

async function ask(method: string, query: Query, path = "/v1/scan") {
  const response = await fetch(urlOf(path, query), { method });
  return { status: response.status, body: JSON.parse(await response.text()) };
}

async function fill(keys: Key[]): Promise<void> {
  await cluster.clear({ all: true });
  await cluster.transact(keys.map((key) => ({ op: "put", key, value: 1 })));
}

async function paged(query: Query): Promise<Key[]> {
  const { body } = await ask("GET", query);
  const keys = body.entries.map(({ key }: { key: Key }) => key);
  return body.next ? [...keys, ...(await paged(body.next))] : keys;
}

const stored = async (bounds = {}) => (await cluster.keys(bounds)).keys;
const written = (bounds: object, suffix = "") =>
  Object.fromEntries(
    Object.entries(bounds).map(([name, key]) => [
      name + suffix,
      suffix || Array.isArray(key) ? JSON.stringify(key) : key,
    ]),
  );

t.test("a scan and a deletion select what the library selects", async (t) => {
  const cases = [
    { prefix: ["logs"] },
    { prefix: ["users", "a b+c"] },
    { end: ["logs", 3] },
    { start: ["logs", 2], end: ["logs", 10] },
    { start: ["logs"], end: ["users", "é"] },
    { prefix: "[draft]" },
    { start: "[", end: "[e" },
    { start: "logs/", end: "logs0" },
    { start: "0", end: "B" },
  ];
  for (const bounds of cases)
    for (const suffix of ["", "Json"]) {
      await fill([...ARRAYS, ...STRINGS]);
      const [query, wanted, all] = [written(bounds, suffix), await stored(bounds), await stored()];
      t.ok(wanted.length > 0);
      t.same(await paged({ ...query, limit: 1 }), wanted, JSON.stringify(query));
      t.same(await paged({ ...query, limit: 1, reverse: true }), [...wanted].reverse());
      t.match(await ask("DELETE", query), { status: 200, body: { deleted: wanted.length } });
      t.equal((await stored()).length, all.length - wanted.length);
      t.same(await stored(bounds), []);
    }
});

t.test("the flags of a next page may come back in Python's spelling", async (t) => {
  await fill(ARRAYS);
  const { body } = await ask("GET", { prefix: '["logs"]', limit: 1, reverse: "True", values: "False" });
  t.same(body.entries, [{ key: ["logs", 10] }]);
});

t.test("a range whose ends cannot be meant together is refused, and deletes nothing", async (t) => {
  await fill([...ARRAYS, ...STRINGS]);
  const before = await stored();
  const never = [
    { start: '["logs"]', end: "logs/3" },
    { start: '["logs"]', end: '["logs",3' },
    { start: "logs/", end: '["logs",3]' },
    { start: '["users"]', end: '["logs"]' },
    { end: '[["logs"]]' },
  ];
  for (const query of never) t.match(await ask("GET", query), { status: 400 }, JSON.stringify(query));
  // A shell removes the quotes, and Python writes a list with other quotes.
  const mistyped = [
    { start: '["users"]' },
    { end: "[logs,3]" },
    { end: "logs,3" },
    { end: encodeURIComponent('["logs",3]') },
    { end: `'["logs",3]'` },
    { end: "['logs', 3]" },
    { startJson: '["logs"]', end: "logs/3" },
  ];
  for (const query of [...never, ...mistyped])
    t.match(await ask("DELETE", query), { status: 400 }, JSON.stringify(query));
  t.same(await stored(), before);
  t.match(await ask("DELETE", { start: '["users"]', end: "B" }), { body: { error: { next: /endJson="TEXT"/ } } });
  t.match(await ask("DELETE", { start: '["users"]', endJson: '"B"' }), { status: 200, body: { deleted: 3 } });
});

t.test("a string as the only bound deletes array keys only with endJson", async (t) => {
  await fill([...ARRAYS, ...STRINGS]);
  t.match(await ask("DELETE", { end: "B" }), { status: 400, body: { error: { next: /endJson/ } } });
  t.match(await ask("DELETE", { endJson: '"B"' }), { body: { deleted: ARRAYS.length + 1 } });
  t.match(await ask("DELETE", { end: "m" }), { body: { deleted: 2 } });
});

t.test("an array as the only bound deletes no other strings than those that look like arrays", async (t) => {
  for (const other of ["A", ["users", "ann"]]) {
    await fill([...LIKE_ARRAYS, other]);
    t.match(await ask("DELETE", { end: '["logs",3]' }), { status: 400 });
  }
  await fill([...LIKE_ARRAYS, "users/ann"]);
  t.match(await ask("DELETE", { start: '["logs",3]' }), { status: 400 });
  t.match(await ask("DELETE", { end: '["logs",3]' }), { body: { deleted: 2 } });
});

t.test("string keys that look like arrays keep their meaning", async (t) => {
  await fill([...LIKE_ARRAYS, "A"]);
  t.match(await ask("DELETE", { start: '["logs",4]' }), { body: { deleted: 0 } }, "a start after the last such key");
  t.same(await paged({ start: '["logs",4]', end: "z" }), []);
  await cluster.put("[2024] b", 1);
  t.same(await paged({ prefix: '["logs",2]' }), ['["logs",2]']);
  t.same(await paged({ start: '["logs",1]', end: '["logs",3]' }), LIKE_ARRAYS.slice(0, 2));
  t.match(await ask("DELETE", { start: '["logs",1]', end: '["logs",2]' }), { body: { deleted: 1 } });
  t.match(await ask("DELETE", { end: "[2025]x" }), { body: { deleted: 4 } });

  await fill([...ARRAYS, ...STRINGS, ...LIKE_ARRAYS]);
  t.same(
    await paged({ limit: 1, reverse: true }),
    [...(await stored())].reverse(),
    "also in the query for the next page",
  );
  const refused = await ask("DELETE", { prefix: '["logs",2]' });
  t.match(refused, {
    status: 400,
    body: { error: { message: /both array keys and string keys/, next: /prefixJson/ } },
  });
  t.same(await paged({ prefixJson: '["logs",2]' }), [["logs", 2]]);
  t.same(await paged({ prefixJson: JSON.stringify('["logs",2]') }), ['["logs",2]']);
});

t.test("a watch and a constraint take an array as their prefix", async (t) => {
  await fill(STRINGS);
  for (const name of ["prefix", "prefixJson"]) {
    const response = await fetch(urlOf("/v1/watch", { [name]: '["logs"]' }));
    await cluster.put(["users", 1], 1);
    await cluster.put(["logs", 1], 1);
    await cluster.put('["logs"] as text', 1);
    let text = "";
    for await (const piece of response.body ?? []) {
      text += Buffer.from(piece).toString();
      if (text.includes("data:")) break;
    }
    t.match(text, /"changes":\[\{"key":\["logs",1\]/);
    await cluster.del('["logs"] as text');
  }
  for (const prefix of [["logs"], '["logs"]']) {
    await cluster.constrain(prefix, { min: 0 });
    t.match(await ask("DELETE", { prefix: '["logs"]' }, "/v1/constraints"), { status: 200 });
    t.same(await cluster.constraints(), []);
  }
});

t.test("a token that covers only some array keys reads them", async (t) => {
  await fill([...ARRAYS, ...LIKE_ARRAYS]);
  const { data } = await cluster.status();
  const { secret } = await addToken(data, { name: "logs", role: "client", prefixes: [["logs"]] });
  const guarded = await serve(cluster);
  t.teardown(() => guarded.close());
  const url = urlOf("/v1/scan", { start: '["logs",1]', end: '["logs",3]' }).replace(serving.url, guarded.url);
  const response = await fetch(url, { method: "DELETE", headers: { authorization: `Bearer ${secret}` } });
  t.same(await response.json(), { outcome: "committed", deleted: 2 });
});
