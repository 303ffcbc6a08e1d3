/** The id of a write whose batch has an unknown outcome: the id of the batch, `.batch.` and a fingerprint of the write. */

import { AyesError } from "../api/errors.js";

/** The number is a fingerprint of 53 bits. A shorter number, such as a counter of the caller, leaves the id an ordinary one. */
const BATCHED_WRITE = /^([0-9A-Z]{26})\.batch\.\d{10,16}$/;

export function batchedWriteId(batch: string, fingerprint: string): string {
  return `${batch}.batch.${fingerprint.padStart(10, "0")}`;
}

/** The id under which the nodes and databases know a write: that of its batch, or else its own. */
export function transactionOf(id: string): string {
  return BATCHED_WRITE.exec(id)?.[1] ?? id;
}

/** The error for a call that has such an id, but is not the batched write to which the id belongs. */
export function reservedId(id: string): AyesError {
  const detail = `the id ${JSON.stringify(id)} has the form that is reserved for batched writes, and does not belong to this call. Nothing was written`;
  return new AyesError("invalid", detail, {
    next: "repeat a batched write unchanged, or choose an id without `.batch.`",
  });
}
