/** What the routes for jobs, schedules and tickets share: how values and disconnects are read. */

import { AyesError } from "../../../../api/errors.js";
import type { Value } from "../../../../api/operations.js";
import { revivePayload } from "../../../../encoding/payloads.js";
import { decodeBase64 } from "../../protocol/answers.js";
import type { Request } from "../../protocol/request.js";

/** Reads a value that a body has either as JSON or as base64. */
export function valueIn(body: Record<string, unknown>, jsonField: string, bytesField: string): Value | undefined {
  const { [jsonField]: value, [bytesField]: bytes } = body;
  if (bytes === undefined) return revivePayload(value) as Value | undefined;
  if (value === undefined) return decodeBase64(bytes, bytesField);
  throw new AyesError("invalid", `the body must have either ${jsonField} or ${bytesField}, not both`);
}

/** Returns a signal that is aborted when the client disconnects. */
export function disconnectOf({ env: { outgoing } }: Request): AbortSignal {
  const controller = new AbortController();
  if (outgoing.destroyed) controller.abort();
  outgoing.once("close", () => controller.abort());
  return controller.signal;
}
