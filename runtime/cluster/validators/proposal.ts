/** Shows a transaction before a vote to a validator, as a program would write it. */

import { isOwnKey } from "../../../actors/data/key-order.js";
import type { Consider } from "../../../actors/message.js";
import type { NodeId } from "../../../actors/transaction.js";
import type { Check, Operation, Proposal, Value } from "../../api/operations.js";
import { shownEntry, shownRange } from "../../encoding/user-keys.js";
import { decodeValue } from "../../encoding/values.js";
import { shownFileCheck, shownOperation } from "../../validation/file-operations.js";

/** Leaves out rows of the cluster's own. */
export function proposalOf({ txn, operations, checks }: Consider, node: NodeId): Proposal {
  const shown = operations.flatMap((operation): Operation<Value>[] => {
    if (operation.op === "expire") return [];
    const onFile = shownOperation(operation);
    if (onFile || operation.op === "copy" || isOwnKey(operation.key)) return onFile ? [onFile] : [];
    if (operation.op === "del") return [shownEntry(operation)];
    const { expiresAt, ...rest } = operation;
    const asked = rest.ttlMs === undefined ? operation : rest;
    return [shownEntry("value" in asked ? { ...asked, value: decodeValue(asked.value) } : asked)];
  });
  const required = checks.flatMap((check): Check<Value>[] => {
    const ofFile = shownFileCheck(check);
    if (ofFile) return [ofFile];
    if (check.is === "rangeUnchanged") return [{ ...check, range: shownRange(check.range) }];
    if (isOwnKey(check.key)) return [];
    return [shownEntry("value" in check ? { ...check, value: decodeValue(check.value) } : check)];
  });
  return { txn, node, operations: shown, checks: required };
}
