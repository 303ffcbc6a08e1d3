/** Validates values with a Standard Schema of the application. */

import type { Schema, SchemaAnswer, SchemaIssue } from "../api/collections.js";
import { AyesError } from "../api/errors.js";
import { describe } from "../support/json-shape.js";

export function checkSchema<Input, T>(schema: unknown): Schema<Input, T> | undefined {
  const validate = (schema as Schema | undefined)?.["~standard"]?.validate;
  if (schema === undefined || typeof validate === "function") return schema as Schema<Input, T> | undefined;
  throw new AyesError(
    "invalid",
    `the schema must implement Standard Schema (as Zod, Valibot and ArkType do), not ${describe(schema)}`,
  );
}

/** Returns the parsed value, or throws `invalid`. `subject` names the value in the message. */
export function parsedBy<T>(answer: SchemaAnswer<T>, subject: () => string): T {
  if (answer.issues === undefined) return answer.value;
  const says = answer.issues.slice(0, 3).map(issueText).join("; ");
  throw new AyesError("invalid", `${subject()} does not match the schema: ${says}`);
}

function issueText({ message, path = [] }: SchemaIssue): string {
  const names = path.map((part) => String(typeof part === "object" ? part.key : part));
  return names.length > 0 ? `${names.join(".")}: ${message}` : message;
}
