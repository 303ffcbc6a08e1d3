/** JSON Schema: what may be demanded, what is refused and why, and what cannot be judged. */

import { z } from "zod";
import { AyesError } from "../../../runtime/api/errors.js";
import { checkSchema, misfit } from "../../../runtime/validation/json-schema.js";
import { type Test, t } from "../../tap.js";

function refuses(t: Test, schema: unknown, code: string, reason: RegExp): void {
  try {
    checkSchema(schema, "shape");
    t.fail(`${JSON.stringify(schema)} was taken`);
  } catch (error) {
    t.match(error, { code, message: reason });
    t.ok(error instanceof AyesError);
  }
}

t.test("a schema that can be judged is kept as its text", async (t) => {
  for (const schema of [
    {},
    { $schema: "https://json-schema.org/draft/2020-12/schema", type: "array", prefixItems: [{ type: "string" }] },
    { $id: "user", $defs: { name: { type: "string" } }, properties: { name: { $ref: "#/$defs/name" } } },
    { $id: "user", type: "object" },
    { pattern: "^a", title: "t", description: "d" },
  ]) {
    const text = checkSchema(schema, "shape");
    t.equal(text, JSON.stringify(schema));
    t.equal(misfit(text, "[]"), misfit(text, "[]"), "judged twice the same");
  }
});

t.test("what cannot be judged is refused, with the reason", async (t) => {
  for (const schema of [undefined, null, true, 3, "{}", []]) refuses(t, schema, "invalid", /must be a JSON Schema/);
  refuses(t, { type: "nope" }, "invalid", /shape is not a usable JSON Schema: .*must be equal to one of/);
  refuses(t, { typo: 1 }, "invalid", /unknown keyword "typo"\. Did you mean type\?/);
  refuses(t, { properties: { a: { minLenght: 1 } } }, "invalid", /"minLenght"\. Did you mean minLength\?/);
  refuses(t, { type: "string", length: 1 }, "invalid", /"length"\. Custom annotations must start with x-/);
  refuses(t, { if: { type: "string" } }, "invalid", /"if" without "then"/);
  refuses(
    t,
    { $ref: "http://example.org/x" },
    "invalid",
    /can't resolve reference .*Only references within the schema/,
  );
  refuses(t, { $ref: "#/$defs/none" }, "invalid", /can't resolve/);
  refuses(t, { type: "string", format: "emial" }, "invalid", /unknown format "emial".*add a "pattern"/);
  refuses(t, { items: { type: "integer", format: "uint8" } }, "invalid", /unknown format "uint8"/);
  refuses(t, { pattern: "(" }, "invalid", /Invalid regular expression/);
  refuses(t, { $async: true }, "invalid", /\$async/);
  refuses(
    t,
    { $schema: "http://json-schema.org/draft-04/schema#" },
    "invalid",
    /must be 2020-12 or draft-07\. Remove \$schema/,
  );
  refuses(t, { const: "x".repeat(70_000) }, "too-large", /64 KiB/);
  refuses(t, { const: 1n }, "invalid", /bigint/);
  const loop: Record<string, unknown> = {};
  loop.not = loop;
  refuses(t, loop, "invalid", /contains a circular reference/);
});

function fitting(schema: unknown, values: readonly unknown[]): unknown[] {
  const text = checkSchema(JSON.parse(JSON.stringify(schema)), "shape");
  return values.filter((value) => misfit(text, JSON.stringify(value)) === undefined);
}

t.test("the formats that Zod writes are checked, by name or by their pattern", async (t) => {
  const cases: [z.ZodType, string, string][] = [
    [z.email(), "ann@example.com", "ann"],
    [z.url(), "https://example.com/ann", "no address"],
    [z.iso.datetime(), "2028-02-29T12:00:00Z", "2027-02-29T12:00:00Z"],
    [z.ipv6(), "::1", "::g"],
    [z.e164(), "+4930123456", "030 123456"],
    [z.string().startsWith("a").endsWith("z"), "abz", "ab"],
  ];
  for (const [schema, right, wrong] of cases) {
    for (const target of ["draft-2020-12", "draft-07"])
      t.same(fitting(z.toJSONSchema(schema, { target }), [right, wrong]), [right]);
  }
  t.same(fitting({ format: "date" }, ["2027-01-31", "2027-02-31", 5]), ["2027-01-31", 5]);
});

t.test("the format byte checks the whole string", async (t) => {
  const base64 = ["", "QQ==", "QUI=", "QUJD", "+/09".repeat(200_000)];
  const others = ["not base64!\n", "!!\nQUJD", "QUJD\n", "QUJ", "Q===", "QQ==QUJD", "QU-_"];
  t.same(fitting({ format: "byte" }, [...base64, ...others]), base64);
});

t.test("multipleOf compares decimals", async (t) => {
  const prices = [0, 0.07, 1.15, 4.35, 19.99, -19.99, 123456789.07, 9999999999999.99, 1e21, 1e308];
  t.same(fitting({ multipleOf: 0.01 }, [...prices, 19.999, 0.1 + 0.2, 9999999999.999, 1e-7, 5e-324]), prices);
  t.same(fitting({ multipleOf: 1.5 }, [4.5, 4, 3e30, 1e30, "text"]), [4.5, 3e30, "text"]);
  t.same(fitting({ multipleOf: 1e-8 }, [3e-8, 3.5e-8]), [3e-8]);
  t.equal(misfit('{"items":{"multipleOf":0.01}}', "[0.001]"), "/0 must be multiple of 0.01");
  refuses(t, { multipleOf: 0 }, "invalid", /must be > 0/);
});

t.test("a computed multiple fits, also next to a typed one", async (t) => {
  const prices = Array.from({ length: 300 }, (_, cents) => cents * 0.01).filter((price) =>
    Number.isInteger(price / 0.01),
  );
  t.ok(prices.includes(0.35000000000000003));
  t.equal(misfit('{"items":{"multipleOf":0.01}}', JSON.stringify([...prices, 19.99])), undefined);
});

t.test("a schema with __proto__ among its properties is refused, but works where it is stored", async (t) => {
  const refusal = { code: "invalid", message: /cannot check __proto__. Use patternProperties/ };
  t.throws(() => checkSchema({ properties: { ["__proto__"]: false } }, "shape"), refusal);
  const stored = '{"properties":{"__proto__":false,"a":{"type":"number"}}}';
  t.strictSame([misfit(stored, '{"a":1}'), misfit(stored, '{"a":""}')], [undefined, "/a must be number"]);
});

t.test("only the own fields of an object count", async (t) => {
  const values: unknown[] = [{}, { constructor: "Ann" }, { constructor: 1 }];
  t.same(fitting({ required: ["constructor"] }, values), values.slice(1));
  t.same(fitting({ properties: { constructor: { type: "string" } } }, values), values.slice(0, 2));
  t.same(fitting({ patternProperties: { "^__proto__$": false } }, [{}, { ["__proto__"]: 1 }]), [{}]);
});

t.test("notes change nothing", async (t) => {
  const age = { type: "integer", minimum: 0, example: 3, "x-unit": "years", markdownDescription: "**age**" };
  const text = checkSchema({ properties: { age }, externalDocs: { url: "a" }, "x-min": 9 }, "shape");
  t.equal(misfit(text, '{"age":3}'), undefined);
  t.equal(misfit(text, '{"age":-3}'), "/age must be >= 0");
});

t.test("draft-07 is taken where it means the same, and else refused with the difference", async (t) => {
  const $schema = "http://json-schema.org/draft-07/schema#";
  const name = { type: "string", minLength: 2 };
  const same = { $schema, definitions: { name }, properties: { name: { $ref: "#/definitions/name", title: "n" } } };
  const text = checkSchema(same, "shape");
  t.equal(text, JSON.stringify(same), "it is shown as it was written");
  t.equal(misfit(text, '{"name":"Ann"}'), undefined);
  t.match(misfit(text, '{"name":"A"}'), /must NOT have fewer than 2/);
  const differs: [object, RegExp][] = [
    [{ items: [name] }, /in 2020-12\. Use prefixItems/],
    [{ properties: { a: { items: [name], additionalItems: false } } }, /in 2020-12\. Use prefixItems/],
    [{ dependencies: { a: ["b"] } }, /dependentRequired or dependentSchemas/],
    [{ properties: { a: { dependentRequired: { a: ["b"] } } } }, /dependentRequired is not a draft-07 keyword/],
    [{ definitions: { name }, $ref: "#/definitions/name", maxLength: 3 }, /next to \$ref.*allOf/],
    [{ properties: { a: { $id: "#/properties/a" } } }, /\$id must not contain #/],
  ];
  for (const [schema, says] of differs) refuses(t, { $schema, ...schema }, "invalid", says);
  t.ok(checkSchema({ dependencies: { a: ["b"] } }, "shape"), "without that line it judges");
});

t.test("a value fits or says where it does not", async (t) => {
  const text = checkSchema(
    { type: "object", properties: { age: { minimum: 0 } }, additionalProperties: false },
    "shape",
  );
  t.equal(misfit(text, '{"age":3}'), undefined);
  t.equal(misfit(text, '{"age":-3}'), "/age must be >= 0");
  t.match(misfit(text, '{"x":1}'), /must NOT have additional properties/);
});

t.test("a schema that refers to itself without end fits nothing, and does no harm", async (t) => {
  t.match(misfit(checkSchema({ $ref: "#" }, "shape"), "1"), /cannot be validated/);
  t.match(misfit("no schema", "1"), /cannot be validated/);
});

t.test("more schemas than are kept are judged all the same", async (t) => {
  for (let index = 0; index < 1100; index += 1) {
    if (misfit(JSON.stringify({ const: index }), String(index)) !== undefined) t.fail(`${index}`);
  }
  t.match(misfit('{"const":0}', "1"), /must be equal to constant/);
});
