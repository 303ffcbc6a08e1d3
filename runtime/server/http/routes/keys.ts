/** Routes for single keys: read, put and delete, with the key in the path or, if it may be composite, in the query. */

import { AyesError } from "../../../api/errors.js";
import type { Expiry, Key, Value } from "../../../api/operations.js";
import { reviveValue } from "../../../encoding/values.js";
import { compact } from "../../../support/defined-properties.js";
import { checkChoice } from "../../../validation/expectations.js";
import { answerToRead, answerToResult } from "../protocol/answers.js";
import { BODY_BYTES, parseText, readBody, readJsonBody } from "../protocol/body.js";
import { writesOf } from "../protocol/idempotency-key.js";
import {
  numberOf,
  pathOf,
  queryOf,
  READ_FIELDS,
  type Request,
  readOptionsOf,
  typeOf,
  WRITE_FIELDS,
  writeOptionsFrom,
} from "../protocol/request.js";
import type { Route } from "../route.js";

const IN_QUERY = "/v1/keys";
const IN_PATH = "/v1/keys/{key}";
const BYTES_TYPE = "application/octet-stream";

const read: Route["answer"] = async (request, { cluster }, subject) => {
  const { key, query } = keyAndQueryOf(request, subject, READ_FIELDS);
  return answerToRead(await cluster.get(key, readOptionsOf(query)));
};

const put: Route["answer"] = async (request, { cluster }, subject) => {
  requireUnconditional(request);
  const { key, query } = keyAndQueryOf(request, subject, [...WRITE_FIELDS, "ttlMs", "expiresAt"]);
  const { ttlMs, expiresAt, ...rest } = query;
  const lasting = compact({ ttlMs: numberOf(ttlMs), expiresAt: numberOf(expiresAt) }) as Expiry;
  const { writes, options } = writesOf(request, cluster, writeOptionsFrom(rest));
  return answerToResult(await writes.put(key, await readValue(request), { ...options, ...lasting }));
};

const del: Route["answer"] = async (request, { cluster }, subject) => {
  requireUnconditional(request);
  const { key, query } = keyAndQueryOf(request, subject, [...WRITE_FIELDS, "existed"]);
  const existed = checkChoice(query.existed ?? "false", ["true", "false"], "existed") === "true";
  const { writes, options } = writesOf(request, cluster, writeOptionsFrom(query));
  return answerToResult(await writes.del(key, { ...options, existed }));
};

/** The calls on a key that stands in the path, or in the query if it may be composite. */
function routesAt(path: string, name: string): Route[] {
  return [
    {
      operationId: `read${name}`,
      method: "get",
      path,
      answer: read,
    },
    {
      operationId: `put${name}`,
      method: "put",
      path,
      input: "both",
      target: "conditional",
      answer: put,
    },
    {
      operationId: `delete${name}`,
      method: "delete",
      path,
      target: "conditional",
      answer: del,
    },
  ];
}

export const keyRoutes: readonly Route[] = [...routesAt(IN_PATH, "Key"), ...routesAt(IN_QUERY, "AnyKey")];

/** Only files have these preconditions. Ignoring one would overwrite what the client meant to protect. */
function requireUnconditional({ req }: Request): void {
  const header = ["if-match", "if-none-match", "if-unmodified-since"].find((name) => req.header(name) !== undefined);
  if (header === undefined) return;
  throw new AyesError("invalid", `the header ${header} does not apply to keys. Nothing was changed`, {
    next: "use POST /v1/transactions with checks",
  });
}

function keyAndQueryOf(
  request: Request,
  subject: string,
  known: readonly string[],
): { key: Key; query: Record<string, string> } {
  if (pathOf(request.env) !== IN_QUERY) return { key: subject, query: queryOf(request, known) };
  const { key, ...query } = queryOf(request, ["key", ...known]);
  if (key !== undefined) return { key: parseText(key, "the parameter key") as Key, query };
  throw new AyesError("invalid", "the parameter key is missing", {
    next: `add it as JSON, for example ${IN_QUERY}?key=["accounts",5]`,
  });
}

/** `application/octet-stream` is bytes, every other type JSON. The cluster checks the value. */
async function readValue(request: Request): Promise<Value> {
  const read = typeOf(request) === BYTES_TYPE ? readBody : readJsonBody;
  return reviveValue(await read(request.env, BODY_BYTES.value));
}
