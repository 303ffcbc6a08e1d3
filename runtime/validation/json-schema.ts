/** Checks JSON Schemas (2020-12) of constraints, and whether a value fits one, by ajv. */

import { createRequire } from "node:module";
import type {
  Ajv2020,
  AnySchema,
  AnySchemaObject,
  Format,
  KeywordDefinition,
  Logger,
  Options,
  ValidateFunction,
} from "ajv/dist/2020.js";
import { AyesError } from "../api/errors.js";
import { LIMITS } from "../api/limits.js";
import { edits } from "../encoding/text/nearest.js";
import { findFlaw } from "../support/json-shape.js";
import { inUnits } from "../support/text.js";
import { mustBe } from "./expectations.js";

/** Compiled schemas kept, as many as there can be constraints. */
const KEPT = 1000;
const DETAIL_LIMIT = 200;

const OPTIONS: Options = {
  strict: true,
  strictTypes: false,
  strictTuples: false,
  strictRequired: false,
  logger: false,
};
/** For schemas of committed constraints, which were checked before: unknown words in them are notes. */
const TRUSTED: Options = { ...OPTIONS, strictSchema: false, meta: false, validateSchema: false };

/**
 * The rules in which releases differ. Only the decimal test takes 19.99 for a multiple of 0.01, and only the division takes `35 * 0.01` for
 * one. Without `ownProperties`, every object has a field `constructor`.
 */
const RULES = {
  current: { ownProperties: true, multipleTests: [isDecimalMultiple, isWholeQuotient] },
  "0.8.0": { ownProperties: true, multipleTests: [isDecimalMultiple] },
  "0.7.0": { ownProperties: false, multipleTests: [isWholeQuotient] },
} as const;
type Rules = keyof typeof RULES;

/** The number is `digits` times ten to the power of `exponent`. */
type Decimal = { digits: bigint; exponent: number };

const compiled = new Map<string, ValidateFunction>();

/** Checks a schema, and returns its text. Throws `invalid` or `too-large`, with the mistake. */
export function checkSchema(schema: unknown, name: string): string {
  if (typeof schema !== "object" || schema === null || Array.isArray(schema)) {
    throw mustBe(name, "a JSON Schema object", schema);
  }
  const flaw = findFlaw(schema, LIMITS.schemaBytes);
  const text = flaw ? "" : JSON.stringify(schema);
  if (flaw?.tooLarge || Buffer.byteLength(text) > LIMITS.schemaBytes) {
    throw new AyesError(
      "too-large",
      `${name} has more than ${LIMITS.schemaBytes} bytes (${inUnits(LIMITS.schemaBytes)}) as JSON`,
    );
  }
  if (flaw) throw new AyesError("invalid", `${name}${flaw.path.slice(0, 100)} ${flaw.says}`);
  const reason = reasonAgainst(text);
  if (reason !== undefined) throw new AyesError("invalid", `${name} is not a usable JSON Schema: ${reason}`);
  return text;
}

/**
 * Why a JSON text does not fit a schema; undefined if it does. `stored` returns the text that the key has. A key whose text fits only by
 * the rules of an earlier release can be written by those rules, so that old data can be imported and changed.
 */
export function misfit(schema: string, value: string, stored?: () => unknown): string | undefined {
  const reason = misfitBy("current", schema, value);
  const before = reason && stored?.();
  if (!reason || typeof before !== "string" || !misfitBy("current", schema, before)) return reason;
  return misfitBy("0.8.0", schema, value) && misfitBy("0.7.0", schema, value) && reason;
}

/** A text that cannot be compared does not fit. */
function misfitBy(rules: Rules, schema: string, value: string): string | undefined {
  try {
    const validate = validatorOf(schema, rules);
    if (validate(JSON.parse(value))) return undefined;
    const [error] = validate.errors ?? [];
    return brief(`${error?.instancePath || "the value"} ${error?.message ?? "does not match the schema"}`);
  } catch (error) {
    // A schema may refer to itself without end.
    return brief(`the value cannot be validated: ${(error as Error).message}`);
  }
}

function reasonAgainst(text: string): string | undefined {
  try {
    const { $schema, ...own } = JSON.parse(text, refuseProto) as { $schema?: unknown };
    const isOlder = isDraft07($schema);
    // A misspelt keyword would have no effect, so everything that ajv passes over is checked.
    const remarks: string[] = [];
    const ajv = compilerOf({ ...OPTIONS, strictSchema: "log", logger: listener(remarks) });
    ajv.removeKeyword("format").addKeyword(formatCheck(Object.keys(ajv.formats)));
    const isAsync = ajv.compile(isOlder || $schema === undefined ? own : { $schema, ...own }).schemaEnv.$async === true;
    if (isAsync) return "$async is not supported";
    const strange = strangeIn(remarks, Object.keys(ajv.RULES.keywords));
    return strange ?? (isOlder ? differenceIn(own) : undefined);
  } catch (error) {
    const { message, code } = error as NodeJS.ErrnoException;
    // A bundled program has no ajv beside it. Its cluster checks the schema anyway.
    if (code === "MODULE_NOT_FOUND" || code === "ERR_INVALID_ARG_VALUE") return undefined;
    return brief(CAUSES.find(([form]) => form.test(message))?.[1](message) ?? message);
  }
}

/** Ajv skips this property without a remark. */
function refuseProto(keyword: string, value: unknown): unknown {
  if (keyword === "properties" && Object.hasOwn(Object(value), "__proto__"))
    throw new Error('properties cannot check __proto__. Use patternProperties with "^__proto__$"');
  return value;
}

/** Refuses a format that nothing would check. Zod writes formats of its own, next to one pattern or to an `allOf` of several. */
function formatCheck(known: readonly string[]): KeywordDefinition {
  const compile = (format: string, schema: AnySchemaObject): (() => boolean) => {
    const hasPattern = [schema, ...(schema.allOf ?? [])].some(({ pattern }) => pattern !== undefined);
    if (hasPattern || known.includes(format)) return () => true;
    throw new Error(
      `unknown format "${format}". Use a format that docs/reference/api-cluster.md lists, or add a "pattern"`,
    );
  };
  return { keyword: "format", type: ["string", "number"], compile };
}

/** Messages of ajv that do not name the cause or the remedy. */
const CAUSES: readonly [RegExp, (message: string) => string][] = [
  [/^can't resolve/, (message) => `${message}. Only references within the schema are supported`],
  [
    /^no schema with key/,
    () => "$schema must be 2020-12 or draft-07. Remove $schema if the schema means the same in 2020-12",
  ],
  [
    /\/items must be object,boolean/,
    () => "items must be a single schema in 2020-12. Use prefixItems for a list of schemas",
  ],
  [/\/\$id must match/, () => "$id must not contain # in 2020-12. Remove it, or use $anchor"],
];

/** Finds a word of a draft-07 schema that means something else in 2020-12. */
function differenceIn(schema: AnySchema): string | undefined {
  const remarks: string[] = [];
  const logger = listener(remarks);
  // Draft-07 ignores everything beside a reference, and ajv then names what does.
  const ajv = compilerOf({
    ...TRUSTED,
    strictSchema: "log",
    ignoreKeywordsWithRef: true,
    validateFormats: false,
    logger,
  });
  for (const word of CHANGED) ajv.removeKeyword(word);
  ajv.compile(schema);
  const word = remarks.map(unknownIn).find((unknown) => unknown !== undefined && CHANGED.includes(unknown));
  if (word !== undefined) return changeText(word);
  const beside = remarks.find((remark) => remark.startsWith("$ref:"));
  return beside && "draft-07 ignores keywords next to $ref, but 2020-12 applies them. Put both into an allOf";
}

function validatorOf(text: string, rules: Rules): ValidateFunction {
  const name = rules === "current" ? text : rules + text;
  const known = compiled.get(name);
  if (known) return known;
  const validate = compilerOf(TRUSTED, rules).compile(JSON.parse(text) as AnySchema);
  if (compiled.size >= KEPT) compiled.clear();
  compiled.set(name, validate);
  return validate;
}

/**
 * A new ajv for each schema, so that none can refer to another one. Loaded when first needed, since that takes a while.
 */
function compilerOf(options: Options, rules: Rules = "current"): Ajv2020 {
  const { ownProperties, multipleTests } = RULES[rules];
  const ajv = createRequire(import.meta.url)("ajv/dist/2020.js") as { Ajv2020: typeof Ajv2020 };
  const { fullFormats } = createRequire(import.meta.url)("ajv-formats/dist/formats.js");
  // The library has deprecated `url`, which is no format of JSON Schema and refuses private addresses.
  const { url: _, ...formats }: Record<string, Format> = fullFormats;
  const compiler = new ajv.Ajv2020({ ...options, ownProperties, formats: { ...formats, byte: isBase64 } });
  compiler.removeKeyword("multipleOf").addKeyword({
    keyword: "multipleOf",
    type: "number",
    errors: false,
    error: { message: ({ schema }) => `must be multiple of ${schema}` },
    validate: (step: number, value: number): boolean => multipleTests.some((test) => test(value, step)),
  });
  return compiler;
}

function isDecimalMultiple(value: number, step: number): boolean {
  const [dividend, divisor] = [decimalOf(value), decimalOf(step)];
  const least = Math.min(dividend.exponent, divisor.exponent);
  const scaled = ({ digits, exponent }: Decimal): bigint => digits * 10n ** BigInt(exponent - least);
  return scaled(dividend) % scaled(divisor) === 0n;
}

/** This is the test of Ajv, which takes no quotient from 1e21 on for a whole number. */
function isWholeQuotient(value: number, step: number): boolean {
  return Number.isInteger(value / step) && Math.abs(value / step) < 1e21;
}

/** The library accepts any text as `byte` if one of its lines is base64 or empty. */
function isBase64(text: string): boolean {
  return text.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(text);
}

/** Uses the shortest decimal that reads back as this number, which is the one in its JSON text. */
function decimalOf(number: number): Decimal {
  const [mantissa = "", exponent] = number.toExponential().split("e");
  const [whole, fraction = ""] = mantissa.split(".");
  return { digits: BigInt(whole + fraction), exponent: Number(exponent) - fraction.length };
}

function listener(remarks: string[]): Logger {
  const hear = (remark: unknown) => void remarks.push(String(remark));
  return { log: hear, warn: hear, error: hear };
}

function brief(text: string): string {
  return text.length > DETAIL_LIMIT ? `${text.slice(0, DETAIL_LIMIT)}…` : text;
}

/** Keywords that mean something else in draft-07, or nothing. */
const CHANGED: readonly string[] = [
  "dependencies",
  "dependentRequired",
  "dependentSchemas",
  "prefixItems",
  "minContains",
  "maxContains",
  "unevaluatedItems",
  "unevaluatedProperties",
];

/** Keywords of older drafts and of other schema languages. Taken for notes, they would have no effect. */
const ELSEWHERE: readonly string[] = [
  ...["additionalItems", "disallow", "divisibleBy", "extends", "instanceof", "length", "max", "min", "optional"],
  ...["range", "regex", "regexp", "size", "typeof", "values"],
];

/** Keywords without effect on validation: a misspelt one is harmless. */
const NOTES: readonly string[] = [
  ...["$comment", "contentEncoding", "contentMediaType", "contentSchema", "default", "deprecated", "description"],
  ...["examples", "readOnly", "title", "writeOnly"],
];

function isDraft07($schema: unknown): boolean {
  return typeof $schema === "string" && /^https?:\/\/json-schema\.org\/draft-07\/schema#?$/.test($schema);
}

/** The keyword that a remark of ajv calls unknown. */
function unknownIn(remark: string): string | undefined {
  return /^strict mode: unknown keyword: "(.*)"$/s.exec(remark)?.[1];
}

/** The first remark of ajv that is more than a note of the schema's author. */
function strangeIn(remarks: readonly string[], known: readonly string[]): string | undefined {
  const keywords = known.filter((word) => word.length > 3 && !NOTES.includes(word));
  for (const remark of new Set(remarks)) {
    const word = unknownIn(remark);
    if (word === undefined) return remark;
    if (word.startsWith("x-")) continue;
    const meant = keywords.find((keyword) => isLike(word, keyword));
    const isStrange = meant !== undefined || ELSEWHERE.includes(word);
    if (!isStrange) continue;
    const hint = meant === undefined ? "." : `. Did you mean ${meant}?`;
    return `unknown keyword "${word}"${hint} Custom annotations must start with x-`;
  }
  return undefined;
}

function isLike(word: string, keyword: string): boolean {
  return edits(word.toLowerCase(), keyword.toLowerCase()) <= (keyword.length > 8 ? 2 : 1);
}

/** Why a keyword is refused in a schema that says it is of draft-07. */
function changeText(word: string): string {
  return word === "dependencies"
    ? "dependencies is called dependentRequired or dependentSchemas in 2020-12. Use one of those, and remove $schema"
    : `${word} is not a draft-07 keyword. Remove $schema`;
}
