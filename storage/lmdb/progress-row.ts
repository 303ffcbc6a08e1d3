/**
 * The row `progress` is JSON whose first member holds the checksum of the rest. That member is named `epoch`, like a later one,
 * which replaces it in `JSON.parse`.
 */

import { checksumOf } from "../codec.js";
import type { Progress } from "../guard.js";

const OPENING = '{"epoch":"';
const DIGITS = 8;
const REST_AT = OPENING.length + DIGITS;

export const PROGRESS_ROW = {
  encode(progress: Progress): Buffer {
    const rest = Buffer.from(`",${JSON.stringify(progress).slice(1)}`);
    const checksum = checksumOf("", rest, 0).toString(16).padStart(DIGITS, "0");
    return Buffer.concat([Buffer.from(OPENING + checksum), rest]);
  },

  /** A row of 0.10.0 or earlier has no checksum. */
  decode(row: Buffer): Progress {
    const text = row.toString("utf8", 0, row.length);
    const checksum = Number.parseInt(text.slice(OPENING.length, REST_AT), 16);
    if (text.startsWith(OPENING) && checksum !== checksumOf("", row, REST_AT))
      throw new RangeError('the row "progress" is damaged');
    return JSON.parse(text);
  },
};
