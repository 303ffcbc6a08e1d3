/** JSON Schema: what may be demanded, what is refused and why, and what cannot be judged. */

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
  refuses(t, { type: "string", format: "email" }, "invalid", /"format" is not supported/);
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
