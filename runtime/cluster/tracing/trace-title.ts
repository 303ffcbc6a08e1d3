/** Names a traced transaction by what it did, and recognizes the transactions that Ayes runs for itself. */

import { pathIn } from "../../../actors/data/file.js";
import { isHiddenKey, isOwnKey } from "../../../actors/data/key-order.js";
import { isChange } from "../../../actors/membership/view.js";
import type { Message } from "../../../actors/message.js";
import type { Check, Operation, Value } from "../../../actors/transaction.js";
import type { Step } from "../../api/cluster/tracing.js";
import { hiddenParts, markedCollection } from "../../encoding/hidden-keys.js";
import { shownKey } from "../../encoding/user-keys.js";
import { shortened } from "../../support/text.js";

export type Title = { title?: string; internal?: true };

type Request = { operations: readonly Operation[]; checks: readonly Check[] };

const NAMED_MOST = 3;
/** The hidden keys that record an application's idempotency keys. All other hidden keys belong to jobs. */
const IDEMPOTENCY: ReadonlySet<unknown> = new Set(["answer", "id"]);
const HEARTBEAT = "program";

/** Returns a title such as `put stock = 8, job for mails`. Steps that contain no operations give no title. */
export function titleOf(steps: readonly Step[]): Title {
  return titleOfRequest(requestIn(steps));
}

export function titleOfRequest({ operations, checks }: Request): Title {
  const visible = operations.filter(({ op, key }) => op !== "expire" && isUserKey(key));
  const jobs = queuesSentTo(operations).map((queue) => `job for ${queue}`);
  const named = [...visible.slice(0, NAMED_MOST).map(operationText), ...jobs].slice(0, NAMED_MOST);
  const more = visible.length + jobs.length - named.length;
  if (named.length > 0) return { title: named.join(", ") + (more > 0 ? ` and ${more} more` : "") };
  const internal = internalTitle(operations);
  if (internal !== undefined) return { title: internal, internal: true };
  const [checked] = checks.flatMap((check) => ("key" in check && isUserKey(check.key) ? [check.key] : []));
  return checked === undefined ? {} : { title: `check ${keyLabel(checked)}` };
}

/** Names a stored key for people. A key that Ayes keeps for itself is named by its purpose. */
export function keyLabel(key: string): string {
  const path = pathIn(key);
  if (path !== undefined) return `file ${path}`;
  if (isHiddenKey(key)) {
    const [kind, queue] = hiddenParts(key);
    if (IDEMPOTENCY.has(kind)) return "idempotency key";
    if (markedCollection(key)) return `mark of collection ${String(queue)}`;
    return kind === HEARTBEAT ? "worker heartbeat" : `job for ${String(queue)}`;
  }
  if (isOwnKey(key)) return "internal key";
  const shown = shownKey(key);
  return typeof shown === "string" ? shown : JSON.stringify(shown);
}

/** Whether a stored key is a key or a file of the application. */
export function isUserKey(key: string): boolean {
  return !isOwnKey(key) || pathIn(key) !== undefined;
}

/** Prefers the client's request, because the other copies in a trace are truncated. */
function requestIn(steps: readonly Step[]): Request {
  const bodies = steps.flatMap(({ inputs }) => inputs.flatMap((event) => (event.kind === "message" ? event.body : [])));
  const sizeOf = (body: Message) => (body.kind === "prepare" ? body.operations.length + body.checks.length : 0);
  const [longest] = bodies.filter(sizeOf).sort((one, other) => sizeOf(other) - sizeOf(one));
  const request = bodies.find((body) => body.kind === "begin") ?? longest;
  if (request && "operations" in request) return request;
  const records = steps.flatMap((step) => step.records.map(({ record }) => record));
  const writes = records.find((record) => record.kind === "prepared")?.writes ?? [];
  const operations = writes.map(({ key, value }): Operation => {
    return value === undefined || value === null ? { op: "del", key } : { op: "put", key, value };
  });
  return { operations, checks: [] };
}

function operationText(operation: Operation): string {
  const key = shortened(keyLabel(operation.key), 60);
  switch (operation.op) {
    case "put":
      return isOwnKey(operation.key) ? `write ${key}` : `put ${key} = ${valueText(operation.value)}`;
    case "add":
      return `add ${operation.delta} to ${key}`;
    case "copy":
      return `copy ${shortened(keyLabel(operation.source), 60)} to ${key}`;
    case "del":
    case "expire":
      return `delete ${key}`;
  }
}

function valueText(value: Value): string {
  return typeof value === "string" ? shortened(value, 24) : `${value.length} bytes`;
}

/** A new job gets a waiting row. A job that is retried or becomes due gets one too, but loses another row in the same commit. */
function queuesSentTo(operations: readonly Operation[]): string[] {
  const rows = operations.flatMap(({ op, key }) => (isHiddenKey(key) ? [{ op, parts: hiddenParts(key) }] : []));
  const deleted = rows.filter(({ op }) => op === "del").map(({ parts }) => parts);
  const moved = new Set(deleted.map((parts) => parts.at(-1)));
  const advanced = new Set(deleted.flatMap(([kind, queue]) => (kind === "line" ? [queue] : [])));
  const sent = rows.filter(({ op, parts }) => {
    const [kind, queue, range] = parts;
    const isWaiting = (kind === "waiting" && range !== "schedule" && parts.at(-1) !== "") || kind === "line";
    return op === "put" && isWaiting && !moved.has(parts.at(-1)) && !advanced.has(queue);
  });
  return [...new Set(sent.map(({ parts: [, queue] }) => String(queue)))];
}

/** Names the work of workers, of expiry and of in-sync replicas. It is called only when no key or file of the application is written. */
function internalTitle(operations: readonly Operation[]): string | undefined {
  if (isChange(operations)) return "change of members";
  const expired = operations.find(({ op }) => op === "expire");
  if (expired) return `expire ${shortened(keyLabel(expired.key), 60)}`;
  const rows = operations.flatMap(({ key }) => (isHiddenKey(key) ? [hiddenParts(key)] : []));
  if (rows.length === 0 || rows.some(([kind]) => IDEMPOTENCY.has(kind))) return undefined;
  if (operations.every(({ key }) => markedCollection(key))) return "mark nested collections";
  const queue = rows.find(([kind]) => kind !== HEARTBEAT)?.[1];
  return queue === undefined ? "worker heartbeat" : `update jobs of ${String(queue)}`;
}
