/** What happens to bytes on a disk or a line. */

import * as fc from "fast-check";

export type Damage = { how: "none" | "flip" | "cut" | "insert" | "repeat"; at: number; byte: number };

export const anyDamage: fc.Arbitrary<Damage> = fc.record({
  how: fc.constantFrom("none", "flip", "flip", "cut", "insert", "repeat"),
  at: fc.nat(),
  byte: fc.integer({ min: 1, max: 255 }),
});

export function damaged(whole: Buffer, { how, at, byte }: Damage): Buffer {
  const place = at % whole.length;
  const [head, tail] = [whole.subarray(0, place), whole.subarray(place)];
  switch (how) {
    case "none":
      return whole;
    case "flip":
      return Buffer.concat([head, Uint8Array.of((tail[0] ?? 0) ^ byte), tail.subarray(1)]);
    case "cut":
      return Buffer.concat([head, tail.subarray(byte)]);
    case "insert":
      return Buffer.concat([head, Uint8Array.of(byte), tail]);
    case "repeat":
      return Buffer.concat([whole, whole]);
  }
}
