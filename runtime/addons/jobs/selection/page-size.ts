/** Limits what a listing loads: a preview has only the start of each job's data, and a full page must fit into the heap. */

import { getHeapStatistics } from "node:v8";
import type { Value as Encoded } from "../../../../actors/transaction.js";
import { AyesError } from "../../../api/errors.js";
import { truncate } from "../../../support/thrown-values.js";

export const PREVIEW_CHARACTERS = 200;
/** A page exists as stored text, as parsed values and as a response, and the heap limit also counts the young generation. */
const HEAP_SHARE = 1 / 8;

/** A number stands for binary data of that size. */
export function previewOf(data: Encoded | number): string {
  if (typeof data === "string") return truncate(data, PREVIEW_CHARACTERS);
  return `${typeof data === "number" ? data : data.length} bytes`;
}

export function requireRoom(jobs: number, bytes: number, maxBytes: number = Number.POSITIVE_INFINITY): void {
  const room = Math.min(maxBytes, getHeapStatistics().heap_size_limit * HEAP_SHARE);
  if (bytes <= room) return;
  const detail = `the ${jobs} jobs of this page have more than ${Math.floor(room / 2 ** 20)} MiB of data`;
  throw new AyesError("too-large", detail, { next: "use a lower limit" });
}
