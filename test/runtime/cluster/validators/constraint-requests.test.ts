/** Constraints as they are asked for: over a link and HTTP, beside validators, and what is refused. */

import type { ConstraintRules } from "../../../../runtime/api/cluster/constraints.js";
import { connectLink } from "../../../../runtime/connect-link.js";
import { connect, GENEROUS, generous, serve } from "../../../fixture.js";
import { t } from "../../../tap.js";
import { takeWarning, warningsWith } from "../../addons/jobs/warnings.js";
import { COMMITTED, opened, violated } from "./constrained.js";

t.test("over a link and HTTP it is the same", async (t) => {
  const cluster = await opened(t, { temporary: true });
  const serving = await serve(cluster);
  const link = await generous(connectLink)(serving.url);
  t.teardown(async () => {
    link.close();
    await serving.close();
  });
  const shape = { type: "object", required: ["name"] };
  t.match(await link.constrain("users/", { shape, maxBytes: 50 }), COMMITTED);
  t.match(
    await link.put("users/1", {}),
    violated("users/1", "shape on users/", "the value would be {}: the value must have required property 'name'"),
  );
  t.match(await cluster.put("users/1", { name: "x".repeat(50) }), violated("users/1", "max-bytes 50 on users/"));
  const url = `${serving.url}/v1/constraints`;
  const http = async (method: string, query = "", body?: object) => {
    const answer = await fetch(url + query, { method, ...(body && { body: JSON.stringify(body) }) });
    return { status: answer.status, body: (await answer.json()) as object };
  };
  t.match(await http("PUT", "?protocol=3pc", { prefix: "log/", createOnly: true }), { status: 200, body: COMMITTED });
  const constraints = [
    { prefix: "log/", createOnly: true },
    { prefix: "users/", maxBytes: 50, shape },
  ];
  t.same(await http("GET"), { status: 200, body: { constraints } });
  t.same(await link.constraints(), constraints);
  await link.put("log/1", 1);
  t.match(
    await link.del("log/1"),
    violated("log/1", "create-only on log/", "the value would be deleted, but the key already exists"),
  );
  const refused = await fetch(`${serving.url}/v1/keys/log/1`, { method: "PUT", body: "2" });
  t.equal(refused.status, 409);
  const error = { code: "constraint", key: "log/1", constraint: "create-only on log/" };
  t.match(await refused.json(), { outcome: "aborted", error });
  t.match(await http("DELETE", "?prefix=users/&kinds=maxBytes"), { status: 200, body: COMMITTED });
  t.match(await http("DELETE", "?prefix=users/&kinds=maxBytes"), { status: 404 });
  t.match(await link.unconstrain("users/"), COMMITTED);
  await t.rejects(link.unconstrain("users/"), { code: "not-found" });
  t.match(await link.unconstrain("log/", ["createOnly"], GENEROUS), COMMITTED);
  t.same(await http("GET"), { status: 200, body: { constraints: [] } });
  for (const body of [
    {},
    { prefix: "a" },
    { min: 0 },
    { prefix: "a", min: "0" },
    { prefix: "a", mim: 0 },
    { prefix: 1, min: 0 },
  ]) {
    t.match(await http("PUT", "", body), { status: 400, body: { error: { code: "invalid" } } });
  }
  t.match(await http("PUT", "?deadline=1", { prefix: "a", min: 0 }), { status: 400 });
  t.match(await http("DELETE"), { status: 400 });
  t.match(await http("DELETE", "?prefix=a&kinds="), { status: 400 });
});

t.test("a validator has no say about constraints, and constraints come before it", async (t) => {
  const cluster = await opened(t, { temporary: true });
  await cluster.validate("n1", { rule: "no-next" });
  await cluster.validate("n2", () => "never");
  t.match(await cluster.constrain("a/", { min: 0 }), COMMITTED);
  t.match(await cluster.put("a/1", -1), violated("a/1", "min 0 on a/"));
  t.match(await cluster.put("a/1", 1), { outcome: "aborted", why: { code: "vetoed" } });
});

t.test("what is there already is named, and what is bad input changes nothing", async (t) => {
  const cluster = await opened(t, { temporary: true });
  await cluster.transact([1, 2, 3, 4, 5, 6, 7].map((index) => ({ op: "put", key: `a/${index}`, value: -index })));
  const detail = 'existing keys violate it: "a/1", "a/2", "a/3", "a/4", "a/5" and 2 more';
  t.match(await cluster.constrain("", { min: 0 }), violated("a/1", "min 0 on all keys", detail));
  const bad: [unknown, unknown, RegExp][] = [
    ["a/", {}, /the rules must contain at least one of/],
    ["a/", undefined, /the rules must be an object/],
    ["a/", { min: Number.NaN }, /min must be a number/],
    ["a/", { min: 2, max: 1 }, /min \(2\) must not be greater than max \(1\)/],
    ["a/", { type: "text" }, /the type must be one of string.*, not "text"/],
    ["a/", { createOnly: false }, /createOnly must be true, not false/],
    ["a/", { maxBytes: -1 }, /maxBytes must be an integer/],
    ["a/", { shape: { $ref: "http://example.org/" } }, /Only references within the schema/],
    ["a/", { minimum: 0 }, /unknown field "minimum"/],
    ["accounts/*", { min: 0 }, /without wildcards.*not added/],
    ["users/*/age", { min: 0 }, /without wildcards/],
    [["accounts", "*"], { min: 0 }, /without wildcards/],
    [undefined, { min: 0 }, /the prefix is missing/],
    [3, { min: 0 }, /the prefix must be a string/],
    ["\u0000", { min: 0 }, /reserved for the internal keys/],
    ["a\ud800", { min: 0 }, /lone surrogate/],
  ];
  for (const [prefix, rules, message] of bad) {
    await t.rejects(cluster.constrain(prefix as string, rules as ConstraintRules), { code: "invalid", message });
  }
  await t.rejects(cluster.constrain("x".repeat(1025), { min: 0 }), { code: "too-large" });
  await t.rejects(cluster.constrain("a/", { min: 0 }, { deadlineMs: 0 }), { code: "invalid" });
  await t.rejects(cluster.unconstrain("a/", []), { code: "invalid" });
  await t.rejects(cluster.unconstrain("a/", ["minimum" as "min"]), { code: "invalid" });
  await t.rejects(cluster.put("\u0000constraint/min/a/", 0), { code: "invalid", message: /begins with U\+0000/ });
  t.same(await cluster.constraints(), []);
  const longest = "x".repeat(1024);
  t.match(await cluster.constrain(longest, { mustExist: true }), COMMITTED);
  t.match(await cluster.put(longest, 1), violated(longest, `must-exist on ${longest}`));
});

t.test("a new constraint says if it misses the array keys of its name", async (t) => {
  const cluster = await opened(t, { temporary: true, replicas: 1 });
  const serving = await serve(cluster);
  const client = await connect(serving.url);
  t.teardown(() => client.close().then(() => serving.close()));
  await cluster.put(["accounts", 1], 1);
  await cluster.put(["shop", "orders", 1], 1);
  t.match(await cluster.constrain("accounts/", { min: 0 }), COMMITTED);
  t.match(await takeWarning('"accounts/"'), /with the prefix \["accounts"\]/);
  await client.constrain("shop/orders/", { createOnly: true });
  t.match(await takeWarning('"shop/orders/"'), /with the prefix \["shop","orders"\]/);
  for (const prefix of ["accounts/", ["accounts"], "account", "users/", ""])
    t.match(await cluster.constrain(prefix, { min: 0 }), { ...COMMITTED, warning: undefined });
  t.strictSame(warningsWith("constraint"), []);
  await t.rejects(client.constrain("accounts/*", { min: 0 }), { code: "invalid", next: /"accounts\/"/ });
  await t.rejects(cluster.unconstrain("accounts/*"), { code: "not-found" }, "a stored prefix may have a star");
});
