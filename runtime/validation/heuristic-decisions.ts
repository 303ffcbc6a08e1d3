/** Checks the arguments of a heuristic decision, which an operator forces on an in-doubt transaction. */

import { userInfo } from "node:os";
import type { Outcome } from "../../actors/transaction.js";
import { AyesError } from "../api/errors.js";
import type { Order, ResolveOptions } from "../api/in-doubt.js";
import { tryOr } from "../support/thrown-values.js";
import { checkNode, checkReason } from "./requests.js";
import { requireObject } from "./transactions.js";

const UNKNOWN_USER = "somebody";

const OUTCOMES: Readonly<Record<Order, Outcome>> = { commit: "committed", abort: "aborted" };

type Checked = { outcome: Outcome; reason: string; by: string; nodes: readonly string[] | undefined };

/** Checks what is to be forced, and by whom. */
export function checkOrder(order: unknown, options: unknown): Checked {
  if (order !== "commit" && order !== "abort")
    throw new AyesError("invalid", 'a heuristic decision must be "commit" or "abort"');
  const { reason, nodes, by } = checkResolveOptions(options);
  return { outcome: OUTCOMES[order], reason, nodes, by: by ?? userName() };
}

/** Checks the options of `resolve`. */
export function checkResolveOptions(options: unknown): ResolveOptions {
  const record = requireObject(options, "the options", ["reason", "nodes", "by"]);
  const reason = checkReason(typeof record.reason === "string" ? record.reason.trim() : record.reason);
  if (reason === undefined)
    throw new AyesError("invalid", "a heuristic decision needs a reason, which is recorded in the logs");
  if (record.nodes !== undefined && !Array.isArray(record.nodes)) {
    throw new AyesError("invalid", "nodes must be an array of node names");
  }
  const nodes = (record.nodes as unknown[] | undefined)?.map((node) => checkNode(node));
  const by = checkReason(record.by);
  return { reason, ...(nodes && { nodes }), ...(by !== undefined && { by }) };
}

/** The name of the user that runs this program. */
export function userName(): string {
  return tryOr(UNKNOWN_USER, () => userInfo().username);
}
