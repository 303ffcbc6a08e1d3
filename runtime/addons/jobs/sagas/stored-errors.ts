/** The final failure of a step. The first run and every replay get an error that is built from the same stored form. */

import { AyesError, type Why } from "../../../api/errors.js";
import { isInstance, messageOf, propertyOf, simpleFieldsOf, truncate } from "../../../support/thrown-values.js";

const ERROR_CHARACTERS = 500;
const BUILT_IN = [TypeError, RangeError, SyntaxError, ReferenceError];
const MAX_CAUSES = 3;
/** The fields that are kept of a cause and of a response. Their other fields can hold rows, headers or bodies. */
const CODES = ["code", "errno", "sqlState", "constraint", "status", "statusCode"];

/** `why` is set for an `AyesError`. */
export type StoredError = {
  name: string;
  message: string;
  fields: Record<string, string | number | boolean>;
  why?: { code: Why["code"]; detail: string | undefined } | undefined;
  cause?: StoredError | undefined;
  response?: StoredError["fields"] | undefined;
};

export function errorText(thrown: unknown): string {
  return truncate(messageOf(thrown), ERROR_CHARACTERS);
}

export function storedError(thrown: unknown, depth = 0): StoredError {
  const why = isInstance(thrown, AyesError) ? thrown.why : undefined;
  const cause = propertyOf(thrown, "cause");
  const response = codesOf(propertyOf(thrown, "response"));
  return {
    name: errorText(propertyOf(thrown, "name") ?? "Error"),
    message: errorText(thrown),
    fields: depth === 0 ? simpleFieldsOf(thrown) : codesOf(thrown),
    why: why && { code: why.code, detail: why.detail && errorText(why.detail) },
    cause: cause && typeof cause === "object" && depth < MAX_CAUSES ? storedError(cause, depth + 1) : undefined,
    response: Object.keys(response).length > 0 ? response : undefined,
  };
}

/** Reads each field by its name, because the status of a `Response` is a getter of its class. */
function codesOf(value: unknown): StoredError["fields"] {
  return simpleFieldsOf(Object.fromEntries(CODES.map((name) => [name, propertyOf(value, name)])));
}

export function restoredError({ name, message, fields, why, cause, response }: StoredError): Error {
  const Type = BUILT_IN.find((type) => type.name === name) ?? Error;
  const error = why ? new AyesError(why.code, why.detail) : new Type(message);
  if (cause) Object.defineProperty(error, "cause", { value: restoredError(cause), writable: true, configurable: true });
  return Object.assign(error, fields, { name, message }, response && { response: restoredResponse(response) });
}

/**
 * A handler that finds a response reads on, as in `error.response?.data.message`. So the response has an empty body and empty headers.
 * Axios names the body `data`, while Got and SuperAgent name it `body`. These fields are not enumerable, which keeps them out of what a
 * handler logs or stores.
 */
function restoredResponse(codes: StoredError["fields"]): object {
  const hidden = (value: unknown): PropertyDescriptor => ({ value, writable: true, configurable: true });
  const headers = Object.defineProperties({}, { get: hidden(() => undefined), has: hidden(() => false) });
  return Object.defineProperties({ ...codes }, { data: hidden({}), body: hidden({}), headers: hidden(headers) });
}
