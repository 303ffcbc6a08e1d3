/** Writes MessagePack for the rows that a store writes most. The general writer takes three times as long. */

/** Rows lie one behind the other in pieces of this size, so that few pieces are made and no row is copied. */
const PIECE_BYTES = 64 * 1024;
/** Texts in ASCII below this length have a short head. */
const SHORT = 64;
/** Below this length, a loop writes a text faster than a call into native code. */
const TINY = 32;
/** Below this length, room for the most bytes that a text can have is cheaper than a call that counts them. */
const UNCOUNTED = 1024;
/** Numbers from here on are read as names of structures. */
const LEAST_STRUCTURE = 0x40;
const NOTHING = [0xd4, 0, 0];

export class Packing {
  #bytes = Buffer.allocUnsafeSlow(PIECE_BYTES);
  #begin = 0;
  #end = 0;

  /** Begins a row. An error can have left a part of another one. A large row that names `leastBytes` gets a piece of its size. */
  start(leastBytes = 0): void {
    this.#begin = this.#end;
    if (leastBytes > PIECE_BYTES) this.#moveTo(leastBytes + PIECE_BYTES);
  }

  get row(): Buffer {
    return this.#bytes.subarray(this.#begin, this.#end);
  }

  /** The length of the row so far. */
  get length(): number {
    return this.#end - this.#begin;
  }

  /** The memory in which the row lies, until something is added. */
  get memory(): Buffer {
    return this.#bytes;
  }

  /** Where the row begins in that memory. */
  get begin(): number {
    return this.#begin;
  }

  /** Leaves so many bytes free, to be filled in later. */
  skip(count: number): void {
    this.#reserve(count);
    this.#end += count;
  }

  byte(value: number): void {
    this.#reserve(1);
    this.#bytes[this.#end] = value;
    this.#end += 1;
  }

  /** Adds bytes that are packed already. */
  packed(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#bytes.set(bytes, this.#end);
    this.#end += bytes.length;
  }

  list(length: number): void {
    if (length < 16) this.byte(0x90 | length);
    else this.#long(0xdd, length);
  }

  /** A text, bytes, or `undefined`. */
  value(value: string | Uint8Array | undefined): void {
    if (typeof value === "string") this.text(value);
    else if (value) this.bytes(value);
    else for (const byte of NOTHING) this.byte(byte);
  }

  number(value: number): void {
    if (value >>> 0 !== value) this.double(value);
    else if (value < LEAST_STRUCTURE) this.byte(value);
    else this.#long(0xce, value);
  }

  double(value: number): void {
    this.#reserve(9);
    this.#bytes[this.#end] = 0xcb;
    this.#end = this.#bytes.writeDoubleBE(value, this.#end + 1);
  }

  bytes(bytes: Uint8Array): void {
    this.#long(0xc6, bytes.length);
    this.packed(bytes);
  }

  /** Begins bytes that are packed themselves. Returns where, for `close`. */
  open(): number {
    this.#long(0xc6, 0);
    return this.length;
  }

  close(begin: number): void {
    this.#bytes.writeUInt32BE(this.length - begin, this.#begin + begin - 4);
  }

  text(text: string): void {
    const { length } = text;
    if (length < TINY && this.#tiny(text)) return;
    this.#reserve(5 + (length < UNCOUNTED ? 3 * length : Buffer.byteLength(text)));
    if (length >= TINY && length < SHORT && this.#short(text)) return;
    const size = this.#bytes.write(text, this.#end + 5);
    this.#long(0xdb, size);
    this.#end += size;
  }

  /** False, and nothing is written, if the text is not plain ASCII. */
  #tiny(text: string): boolean {
    const { length } = text;
    this.#reserve(1 + length);
    const bytes = this.#bytes;
    let at = this.#end;
    bytes[at] = 0xa0 | length;
    for (let index = 0; index < length; index += 1) {
      const unit = text.charCodeAt(index);
      if (unit > 0x7f) return false;
      at += 1;
      bytes[at] = unit;
    }
    this.#end = at + 1;
    return true;
  }

  /** The same for a longer one, which has its room. */
  #short(text: string): boolean {
    if (this.#bytes.write(text, this.#end + 2) !== text.length) return false;
    this.byte(0xd9);
    this.byte(text.length);
    this.#end += text.length;
    return true;
  }

  #long(kind: number, value: number): void {
    this.#reserve(5);
    this.#bytes[this.#end] = kind;
    this.#end = this.#bytes.writeUInt32BE(value, this.#end + 1);
  }

  #reserve(count: number): void {
    if (this.#end + count > this.#bytes.length) this.#moveTo(Math.max(PIECE_BYTES, 2 * (this.length + count)));
  }

  /** Goes on in a new piece, with what there is of the row. */
  #moveTo(pieceBytes: number): void {
    const piece = Buffer.allocUnsafeSlow(pieceBytes);
    this.#end = this.#bytes.copy(piece, 0, this.#begin, this.#end);
    this.#begin = 0;
    this.#bytes = piece;
  }
}
