/** A buffer that grows piece by piece. It takes little more memory than it holds, however small the pieces are. */

const BLOCK_BYTES = 1024;
/** Pieces from this size on are kept as they came: copying would leave as much garbage. */
const KEPT_BYTES = 16 * 1024;

export class GrowingBuffer {
  /** All but the last one are full. */
  #blocks: Buffer[] = [];
  #length = 0;
  /** Free bytes in the last block. */
  #room = 0;

  get length(): number {
    return this.#length;
  }

  /** The first kilobyte, as far as it has come. */
  get front(): Buffer {
    return (this.#blocks[0] ?? Buffer.alloc(0)).subarray(0, this.#length);
  }

  /** Adds a piece, which must not be written to any more. */
  add(piece: Buffer): void {
    for (let rest = piece; rest.length > 0;) {
      if (this.#room === 0 && rest.length >= KEPT_BYTES) return this.#keep(rest);
      if (this.#room === 0) this.#extend(rest.length);
      const block = this.#blocks.at(-1) as Buffer;
      const part = rest.subarray(0, this.#room);
      block.set(part, block.length - this.#room);
      this.#room -= part.length;
      this.#length += part.length;
      rest = rest.subarray(part.length);
    }
  }

  /** Returns all bytes and begins anew. The caller may keep them. */
  take(): Buffer {
    const [first = Buffer.alloc(0), ...others] = this.#blocks;
    const whole = others.length === 0 ? first.subarray(0, this.#length) : Buffer.concat(this.#blocks, this.#length);
    this.#blocks = [];
    this.#length = 0;
    this.#room = 0;
    return whole;
  }

  #keep(piece: Buffer): void {
    this.#blocks.push(piece);
    this.#length += piece.length;
  }

  /** Makes each block a quarter of what there is, so there are few. */
  #extend(wanted: number): void {
    this.#room = Math.max(BLOCK_BYTES, wanted, this.#length >> 2);
    this.#blocks.push(Buffer.allocUnsafeSlow(this.#room));
  }
}
