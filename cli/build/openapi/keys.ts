/** Describes the routes for single keys. */

import { z } from "@hono/zod-openapi";
import {
  BAD,
  Bytes,
  DOWN,
  ExpiresAt,
  Id,
  IdempotencyKey,
  Json,
  json,
  KeyJson,
  Key as KeySchema,
  KeyText,
  LARGE,
  LATE,
  type Operations,
  Problem,
  ReadQuery,
  Ttl,
  WRITTEN,
  WriteQuery,
} from "./schemas.js";

const Read = z
  .object({
    key: KeySchema,
    value: Json.optional(),
    bytes: Bytes.optional(),
    version: Id,
    replica: z.string(),
    read: z.enum(["linearizable", "committed"]),
    waited: z.boolean().describe("Whether the read had to wait for the outcome of a prepared write."),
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
const PutQuery = WriteQuery.extend({ ttlMs: Ttl.optional(), expiresAt: ExpiresAt.optional() });
const Existed = z.boolean().describe("If true, the response says whether the key existed.");
const DeleteQuery = WriteQuery.extend({ existed: Existed.optional() });

/** The key is in the path, or in the query if it may be composite. */
function operationsOf(name: string, subject: string, params: object, inQuery: z.ZodRawShape): Operations {
  return {
    [`read${name}`]: {
      summary: `Read ${subject}`,
      request: { ...params, query: z.object(inQuery).extend(ReadQuery.partial().shape) },
      responses: FOUND,
    },
    [`put${name}`]: {
      summary: `Set ${subject}`,
      description: "The write is a transaction of its own.",
      request: { ...params, query: z.object(inQuery).extend(PutQuery.shape), headers: IdempotencyKey, body: VALUE },
      responses: { ...WRITTEN, ...BAD, ...LARGE },
    },
    [`delete${name}`]: {
      summary: `Delete ${subject}`,
      description: "The deletion is a transaction of its own.",
      request: { ...params, query: z.object(inQuery).extend(DeleteQuery.shape), headers: IdempotencyKey },
      responses: { ...WRITTEN, ...BAD },
    },
  };
}

export const keyOperations: Operations = {
  ...operationsOf("Key", "a key", { params: z.object({ key: KeyText }) }, {}),
  ...operationsOf("AnyKey", "a string or composite key, given as JSON", {}, { key: KeyJson }),
};
