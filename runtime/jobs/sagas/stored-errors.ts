/** The final failure of a step. The first run and every replay get an error that is built from the same stored form. */

import { AyesError, type Why } from "../../api/errors.js";
import { isInstance, messageOf, propertyOf, simpleFieldsOf, truncate } from "../../support/thrown-values.js";

const ERROR_CHARACTERS = 500;
const BUILT_IN = [TypeError, RangeError, SyntaxError, ReferenceError];

/** `why` is set for an `AyesError`. */
export type StoredError = {
  name: string;
  message: string;
  fields: Record<string, string | number | boolean>;
  why?: { code: Why["code"]; detail: string | undefined } | undefined;
};

export function errorText(thrown: unknown): string {
  return truncate(messageOf(thrown), ERROR_CHARACTERS);
}

export function storedError(thrown: unknown): StoredError {
  const why = isInstance(thrown, AyesError) ? thrown.why : undefined;
  return {
    name: errorText(propertyOf(thrown, "name") ?? "Error"),
    message: errorText(thrown),
    fields: simpleFieldsOf(thrown),
    why: why && { code: why.code, detail: why.detail && errorText(why.detail) },
  };
}

export function restoredError({ name, message, fields, why }: StoredError): Error {
  const Type = BUILT_IN.find((type) => type.name === name) ?? Error;
  return Object.assign(why ? new AyesError(why.code, why.detail) : new Type(message), fields, { name, message });
}
