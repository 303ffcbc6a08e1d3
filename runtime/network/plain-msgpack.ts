/**
 * Checks msgpack before it is decoded: the decoder would make dates, patterns and errors on request, and allocate as
 * many elements as a list claims to have.
 */

const DEPTH_MOST = 512;
/** Extension 0 is how the encoder writes `undefined`. */
const UNDEFINED = 0xd4;

/** For each first byte: how many bytes follow in any case, and how many elements. */
const BYTES = new Uint8Array(256);
const ELEMENTS = new Uint8Array(256);
/** The width of the length that follows, and what it counts: bytes (0), elements (1) or pairs (2). */
const WIDTH = new Uint8Array(256);
const COUNTS = new Uint8Array(256);
const REFUSED = new Uint8Array(256);

for (let count = 0; count < 16; count += 1) {
  ELEMENTS[0x80 + count] = 2 * count;
  ELEMENTS[0x90 + count] = count;
}
for (let length = 0; length < 32; length += 1) BYTES[0xa0 + length] = length;
for (const [first, bytes] of [
  [0xca, 4],
  [0xcb, 8],
  [0xcc, 1],
  [0xcd, 2],
  [0xce, 4],
  [0xcf, 8],
] as const) {
  BYTES[first] = bytes;
}
for (const [first, bytes] of [
  [0xd0, 1],
  [0xd1, 2],
  [0xd2, 4],
  [0xd3, 8],
  [UNDEFINED, 2],
] as const) {
  BYTES[first] = bytes;
}
for (const [first, width, counts] of [
  [0xc4, 1, 0],
  [0xc5, 2, 0],
  [0xc6, 4, 0],
  [0xd9, 1, 0],
  [0xda, 2, 0],
  [0xdb, 4, 0],
  [0xdc, 2, 1],
  [0xdd, 4, 1],
  [0xde, 2, 2],
  [0xdf, 4, 2],
] as const) {
  WIDTH[first] = width;
  COUNTS[first] = counts;
}
for (const first of [0xc1, 0xc7, 0xc8, 0xc9, 0xd5, 0xd6, 0xd7, 0xd8]) REFUSED[first] = 1;

/** Throws unless the bytes are exactly one value of numbers, texts, bytes, lists and maps. */
export function requirePlain(bytes: Buffer): void {
  /** How many elements are still to come at each level. */
  const open = [1];
  let position = 0;
  for (let level = 0; level >= 0;) {
    const left = open[level] as number;
    if (left === 0) {
      level -= 1;
      continue;
    }
    open[level] = left - 1;
    const elements = elementsAt(bytes, position);
    position += lengthAt(bytes, position);
    if (position + elements > bytes.length) throw new Error("the message is shorter than its declared length");
    if (elements === 0) continue;
    level += 1;
    if (level > DEPTH_MOST) throw new Error("the message is nested too deeply");
    open[level] = elements;
  }
  if (position !== bytes.length) throw new Error("the message has trailing bytes");
}

/** The number of elements of the value that begins here. */
function elementsAt(bytes: Buffer, position: number): number {
  const first = bytes[position];
  if (first === undefined) throw new Error("the message is shorter than its declared length");
  if (REFUSED[first] === 1 || (first === UNDEFINED && bytes[position + 1] !== 0))
    throw new Error("the message uses an unsupported MessagePack extension type");
  const counts = COUNTS[first] as number;
  return counts === 0 ? (ELEMENTS[first] as number) : counts * bytes.readUIntBE(position + 1, WIDTH[first] as number);
}

/** The length of that value without its elements. */
function lengthAt(bytes: Buffer, position: number): number {
  const first = bytes[position] as number;
  const width = WIDTH[first] as number;
  if (width === 0) return 1 + (BYTES[first] as number);
  return 1 + width + (COUNTS[first] === 0 ? bytes.readUIntBE(position + 1, width) : 0);
}
