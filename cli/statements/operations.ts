/** Operations and checks as text: as they could be typed, and as the account of a transaction. */

import type { Why } from "../../runtime/api/errors.js";
import type { Check, Operation } from "../../runtime/api/operations.js";
import { rangeText } from "../../runtime/api/range-text.js";
import { isAbout } from "../../runtime/engines/retries.js";
import type { Account, Ending } from "./families/transaction.js";
import { jsonLine, valueLine } from "./json.js";

/** An operation as it could be typed. */
export function operationText(operation: Operation): string {
  switch (operation.op) {
    case "put":
      return `put ${jsonLine(operation.key)} ${valueLine(operation.value)}`;
    case "del":
      return `del ${jsonLine(operation.key)}`;
    case "add":
      return `add ${jsonLine(operation.key)} ${operation.delta}`;
    case "copyFile":
      return `cp ${jsonLine(operation.source)} ${jsonLine(operation.path)}`;
    case "deleteFile":
      return `rm ${jsonLine(operation.path)}`;
    case "writeFile":
      return `write ${jsonLine(operation.path)}`;
  }
}

/** A check as it could be typed, with this name for its key, range or file. */
export function checkText(check: Check, name = typedName(check)): string {
  switch (check.is) {
    case "exists":
    case "absent":
      return `${name} ${check.is}`;
    case "equals":
      return `${name} equals ${valueLine(check.value)}`;
    case "version":
      return `${name} version ${check.version}`;
    case "rangeUnchanged":
      return `${name} unchanged`;
  }
}

function typedName(check: Check): string {
  if ("range" in check) return rangeText(check.range);
  return jsonLine("path" in check ? check.path : check.key);
}

/** Longer lists of an account are cut. */
const LINES_MOST = 20;

/** The account of a transaction: a line for each key and range. Marks the one whose change aborted it. */
export function accountLines({ read, required, written }: Account, result: Ending): string[] {
  const why = "why" in result ? result.why : undefined;
  const isDone = result.outcome === "committed";
  return [
    ...few(read.map((check) => `read ${readText(check)}${isFlaw(why, check) ? " (changed since then)" : ""}`)),
    ...few(required.map((check) => `required ${requiredText(check)}`)),
    ...few(
      written.map(
        (operation) =>
          `${isDone ? "" : result.outcome === "aborted" ? "did not " : "tried to "}${writeText(operation, isDone)}`,
      ),
    ),
    ...(isDone && written.length + required.length === 0
      ? [read.length > 0 ? "all reads came from one consistent snapshot" : "the transaction was empty"]
      : []),
  ];
}

function few(lines: readonly string[]): string[] {
  const left = lines.length - LINES_MOST;
  return left > 1 ? [...lines.slice(0, LINES_MOST), `… and ${left} more`] : [...lines];
}

function readText(check: Check): string {
  if (check.is === "rangeUnchanged") return `${nameOf(check)}: ${check.version.replace(/\..*/, "")} of them`;
  if (check.is === "version") return `${nameOf(check)}, version ${check.version}`;
  return check.is === "absent" ? `${nameOf(check)}, which does not exist` : requiredText(check);
}

/** Without the value, which may be long. */
function requiredText(check: Check): string {
  return check.is === "equals" ? `a value of ${nameOf(check)}` : checkText(check, nameOf(check));
}

function writeText(operation: Operation, isDone: boolean): string {
  const name = nameOf(operation);
  switch (operation.op) {
    case "put":
    case "writeFile":
      return `${isDone ? "wrote" : "write"} ${name}`;
    case "del":
    case "deleteFile":
      return `${isDone ? "deleted" : "delete"} ${name}`;
    case "copyFile":
      return `${isDone ? "copied" : "copy"} ${JSON.stringify(operation.source)} to ${name}`;
    case "add":
      return `${isDone ? "added" : "add"} ${operation.delta} to ${name}`;
  }
}

function isFlaw(why: Why | undefined, check: Check): boolean {
  return why?.code === "check-failed" && isAbout(check, why);
}

/** The name of a key, range or file; a file is marked as one. */
function nameOf(about: Check | Operation): string {
  if ("range" in about) return rangeText(about.range);
  return "path" in about ? `file ${JSON.stringify(about.path)}` : JSON.stringify(about.key);
}
