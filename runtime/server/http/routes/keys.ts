/** Routes for single keys: read, put and delete, with the key in the path or, if it may be composite, in the query. */

import { AyesError } from "../../../api/errors.js";
import type { Expiry, Key } from "../../../api/operations.js";
import { reviveValue } from "../../../encoding/values.js";
import { compact } from "../../../support/defined-properties.js";
import { checkChoice } from "../../../validation/expectations.js";
import { answerToRead, answerToResult } from "../protocol/answers.js";
import { BODY_BYTES, parseText, readBody, readJsonBody } from "../protocol/body.js";
import { writesOf } from "../protocol/idempotency-key.js";
import { headerOf, numberOf, type Request, readOptionsOf, typeOf, writeOptionsFrom } from "../protocol/request.js";
import type { Input, Route } from "../route.js";
import * as s from "../schema.js";
import * as shared from "./schemas.js";

const BYTES_TYPE = "application/octet-stream";
const PRECONDITIONS = ["if-match", "if-none-match", "if-unmodified-since"];

const FOUND = { key: shared.Key, version: shared.Id, ...shared.READING };
const Read = s.named("Read", s.object(FOUND, { value: shared.Json, bytes: shared.Bytes, ...shared.POSITION }));

/** Where a request has its key. `name` and `subject` complete the id and the summary of an operation. */
type Addressing = { path: string; name: string; subject: string; required: s.Fields; keyOf(input: Input): Key };

const readRoute = ({ path, name, subject, required, keyOf }: Addressing): Route => ({
  operationId: `read${name}`,
  summary: `Read ${subject}`,
  method: "get",
  path,
  query: s.object(required, shared.READ_OPTIONS),
  responses: { 200: s.json(Read, "The value of the key."), 404: "The key does not exist.", ...shared.LATE },
  answer: (input, { cluster }) => cluster.get(keyOf(input), readOptionsOf(input.query)).then(answerToRead),
});

const putRoute = ({ path, name, subject, required, keyOf }: Addressing): Route => ({
  operationId: `put${name}`,
  summary: `Set ${subject}`,
  method: "put",
  path,
  target: "conditional",
  query: s.object(required, { ...shared.WRITE_OPTIONS, ...shared.EXPIRY }),
  headers: shared.IDEMPOTENCY_KEY,
  rawBody: { "application/json": shared.Json, [BYTES_TYPE]: shared.Octets },
  responses: shared.WRITTEN,
  async answer(input, { cluster }) {
    const { request, query } = input;
    requireUnconditional(request);
    const key = keyOf(input);
    const lasting = compact({ ttlMs: numberOf(query.ttlMs), expiresAt: numberOf(query.expiresAt) }) as Expiry;
    const { writes, options } = writesOf(request, cluster, writeOptionsFrom(query));
    // Every type but that of bytes counts as JSON. The cluster checks the value.
    const read = typeOf(request) === BYTES_TYPE ? readBody : readJsonBody;
    const how = { ...options, ...lasting };
    return answerToResult(await writes.put(key, reviveValue(await read(request.env, BODY_BYTES.value)), how));
  },
});

const deleteRoute = ({ path, name, subject, required, keyOf }: Addressing): Route => ({
  operationId: `delete${name}`,
  summary: `Delete ${subject}`,
  method: "delete",
  path,
  target: "conditional",
  query: s.object(required, {
    ...shared.WRITE_OPTIONS,
    existed: s.flag("If true, the response says whether the key existed."),
  }),
  headers: shared.IDEMPOTENCY_KEY,
  responses: shared.WRITTEN,
  async answer(input, { cluster }) {
    const { request, query } = input;
    requireUnconditional(request);
    const key = keyOf(input);
    const existed = checkChoice(query.existed ?? "false", ["true", "false"], "existed") === "true";
    const { writes, options } = writesOf(request, cluster, writeOptionsFrom(query));
    return answerToResult(await writes.del(key, { ...options, existed }));
  },
});

const ADDRESSINGS: readonly Addressing[] = [
  { path: "/v1/keys/{key}", name: "Key", subject: "a key", required: {}, keyOf: ({ subject }) => subject },
  {
    path: "/v1/keys",
    name: "AnyKey",
    subject: "a string or composite key, given as JSON",
    required: { key: shared.KeyJson },
    keyOf({ query: { key } }) {
      if (key !== undefined) return parseText(key, "the parameter key") as Key;
      throw new AyesError("invalid", "the parameter key is missing", {
        next: 'add it as JSON, for example /v1/keys?key=["accounts",5]',
      });
    },
  },
];

export const keyRoutes: readonly Route[] = ADDRESSINGS.flatMap((at) => [readRoute(at), putRoute(at), deleteRoute(at)]);

/** Only files have these preconditions. Ignoring one would overwrite what the client meant to protect. */
function requireUnconditional(request: Request): void {
  const header = PRECONDITIONS.find((name) => headerOf(request, name) !== undefined);
  if (header === undefined) return;
  throw new AyesError("invalid", `the header ${header} does not apply to keys. Nothing was changed`, {
    next: "use POST /v1/transactions with checks",
  });
}
