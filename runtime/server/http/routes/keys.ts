/** Routes for single keys: read, put and delete, with the key in the path or, if it may be composite, in the query. */

import { z } from "@hono/zod-openapi";
import { AyesError } from "../../../api/errors.js";
import type { Key, PutOptions, Value } from "../../../api/operations.js";
import { answerToRead, answerToResult } from "../protocol/answers.js";
import { BODY_BYTES, parseJson, parseText, readBody } from "../protocol/body.js";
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
import {
  BAD,
  Bytes,
  DOWN,
  Id,
  Json,
  json,
  KeyJson,
  Key as KeySchema,
  KeyText,
  LARGE,
  LATE,
  Problem,
  ReadQuery,
  Ttl,
  WRITTEN,
  WriteQuery,
} from "../schemas.js";

const IN_QUERY = "/v1/keys";
const IN_PATH = "/v1/keys/{key}";
const BYTES_TYPE = "application/octet-stream";

const Read = z
  .object({
    key: KeySchema,
    value: Json.optional(),
    bytes: Bytes.optional(),
    version: Id,
    replica: z.string(),
    read: z.enum(["linearizable", "committed"]),
    waited: z.boolean().describe("Whether the read had to wait for an undecided write."),
  })
  .openapi("Read");
const FOUND = {
  200: json(Read, "The value of the key."),
  404: json(Problem, "The key does not exist."),
  ...BAD,
  ...DOWN,
  ...LATE,
};
const VALUE = {
  content: { "application/json": { schema: Json }, "application/octet-stream": { schema: z.any() } },
};
const PutQuery = WriteQuery.extend({ ttlMs: Ttl.optional() });
const Existed = z.boolean().describe("If true, the response says whether the key existed.");
const DeleteQuery = WriteQuery.extend({ existed: Existed.optional() });

const read: Route["answer"] = async (request, { cluster }, subject) => {
  const { key, query } = keyAndQueryOf(request, subject, READ_FIELDS);
  return answerToRead(await cluster.get(key, readOptionsOf(query)));
};

const put: Route["answer"] = async (request, { cluster }, subject) => {
  const { key, query } = keyAndQueryOf(request, subject, [...WRITE_FIELDS, "ttlMs"]);
  const { ttlMs, ...rest } = query;
  const lasting = ttlMs === undefined ? {} : { ttlMs: numberOf(ttlMs) as number };
  const options: PutOptions = { ...writeOptionsFrom(rest), ...lasting };
  return answerToResult(await cluster.put(key, await readValue(request), options));
};

const del: Route["answer"] = async (request, { cluster }, subject) => {
  const { key, query } = keyAndQueryOf(request, subject, [...WRITE_FIELDS, "existed"]);
  const existed = query.existed === "true";
  return answerToResult(await cluster.del(key, { ...writeOptionsFrom(query), existed }));
};

/** The calls on a key that stands in the path, or in the query if it may be composite. */
function routesAt(path: string, name: string, subject: string, params: object, inQuery: z.ZodRawShape): Route[] {
  return [
    {
      operationId: `read${name}`,
      method: "get",
      path,
      summary: `Read ${subject}`,
      request: { ...params, query: z.object(inQuery).extend(ReadQuery.partial().shape) },
      responses: FOUND,
      answer: read,
    },
    {
      operationId: `put${name}`,
      method: "put",
      path,
      summary: `Set ${subject}`,
      description: "The write is a transaction of its own.",
      request: { ...params, query: z.object(inQuery).extend(PutQuery.shape), body: VALUE },
      responses: { ...WRITTEN, ...BAD, ...LARGE },
      answer: put,
    },
    {
      operationId: `delete${name}`,
      method: "delete",
      path,
      summary: `Delete ${subject}`,
      description: "The deletion is a transaction of its own.",
      request: { ...params, query: z.object(inQuery).extend(DeleteQuery.shape) },
      responses: { ...WRITTEN, ...BAD },
      answer: del,
    },
  ];
}

export const keyRoutes: readonly Route[] = [
  ...routesAt(IN_PATH, "Key", "a key", { params: z.object({ key: KeyText }) }, {}),
  ...routesAt(IN_QUERY, "AnyKey", "a string or composite key, given as JSON", {}, { key: KeyJson }),
];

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
  const body = await readBody(request.env, BODY_BYTES.value);
  return typeOf(request) === BYTES_TYPE ? body : (parseJson(body) as Value);
}
