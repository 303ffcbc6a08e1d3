/** Estimates how much of the heap plain data occupies, for buffers whose entries differ widely in size. */

const HEADER_BYTES = 32;
const SLOT_BYTES = 8;

/** The data must have no cycle. Text counts with one byte for each character, so other scripts than Latin take up to twice the estimate. */
export function heapBytesOf(data: unknown): number {
  if (typeof data === "string" || data instanceof Uint8Array) return HEADER_BYTES + data.length;
  if (typeof data !== "object" || data === null) return 0;
  let bytes = HEADER_BYTES;
  for (const part of Array.isArray(data) ? data : Object.values(data)) bytes += SLOT_BYTES + heapBytesOf(part);
  return bytes;
}
