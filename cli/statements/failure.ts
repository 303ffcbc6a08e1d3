/** Failures as text and as JSON: mistakes of the person, and refusals of the cluster. */

import { ERRORS } from "../../runtime/api/error-codes.js";
import { explain } from "../../runtime/api/errors.js";
import { compact } from "../../runtime/support/defined-properties.js";
import type { Failure } from "../terminal/exit.js";
import { Problem, pointAt } from "../terminal/problem.js";
import { harmless, paint, type View } from "../terminal/view.js";

/** The text of a statement, and its place if it comes from a file: `orders.txt:3`. */
export type Typed = { text: string; place?: string };

/** Commands of the prompt that errors advise, as a shell has them. */
const ADVISED = /`ayes (?=(?:ballots|constraint|doubt|outcome|repair|status|step|validator)\b)/g;

/** Where a request is wrong, as programs see it. */
const PLACE = /\boperations\[(\d+)\](?:\.(\w+))?/g;

function placeText(_: string, index: string, field?: string): string {
  const operation = `operation ${Number(index) + 1}`;
  if (field === undefined) return operation;
  return index === "0" ? `the ${field}` : `the ${field} of ${operation}`;
}

/** With a caret under the word that is wrong, if there is one. */
export function failureText(view: View, error: Failure, typed?: Typed): string {
  const place = typed?.place === undefined ? "" : `${typed.place}: `;
  const label = paint(view, "red", "error");
  if (!(error instanceof Problem)) {
    const says = explain(error.why).replace(PLACE, placeText) + npmAdvice(error.code);
    return `${place}${label}: ${harmless(says).replace(ADVISED, `\`${view.prefix}`)}`;
  }
  const pointer = typed ? pointAt(typed.text, error.position).map((line) => `  ${harmless(line)}\n`) : [];
  return `${pointer.join("")}${place}${label}: ${harmless(error.message)}`;
}

/** npm keeps the options of `npm start --chaos` for itself. */
function npmAdvice(code: string): string {
  const isNeeded = code === "no-chaos" && process.env.npm_lifecycle_event === "start";
  return isNeeded ? ". With npm, options follow two dashes:\n  npm start -- --hosts processes --chaos" : "";
}

/** `position` counts characters of the statement. */
export function failureFacts(error: Failure): object {
  if (error instanceof Problem) {
    const { message, position } = error;
    return { error: { code: "invalid", message, ...compact({ position }) } };
  }
  const { detail, ...why } = error.why;
  return { error: { ...why, message: detail ?? ERRORS[error.code].says, next: error.next } };
}
