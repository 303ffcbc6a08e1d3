/** Frames whose bytes were damaged, cut anywhere: what is read is what was written, up to the damage. */

import { isDeepStrictEqual } from "node:util";
import * as fc from "fast-check";
import { encodeFrame, FrameReader } from "../../runtime/network/frames.js";
import { demand } from "./campaign.js";
import { anyDamage, type Damage, damaged } from "./damage.js";
import { anyJson } from "./hostile.js";

export type Stream = { kind: "stream"; payloads: unknown[]; damage: Damage; cuts: number[] };

export const anyStream: fc.Arbitrary<Stream> = fc.record({
  kind: fc.constant("stream"),
  payloads: fc.array(anyJson, { minLength: 1, maxLength: 4 }),
  damage: anyDamage,
  cuts: fc.array(fc.nat(), { maxLength: 5 }),
});

export function judgeStream({ payloads, damage, cuts }: Stream): void {
  const whole = Buffer.concat(payloads.map(encodeFrame));
  const bytes = damaged(whole, damage);
  const reader = new FrameReader();
  const read: unknown[] = [];
  let isRefused = false;
  try {
    for (const chunk of chunksOf(bytes, cuts)) for (const payload of reader.push(chunk)) read.push(payload);
  } catch {
    isRefused = true;
  }
  // A whole frame may have been cut out: nobody can tell. What is read is what was written, in its order.
  const left = damage.how === "repeat" ? [...payloads, ...payloads] : [...payloads];
  for (const payload of read) {
    while (left.length > 0 && !isDeepStrictEqual(payload, plain(left[0]))) left.shift();
    demand(left.length > 0, `nobody wrote ${JSON.stringify(payload).slice(0, 300)}`);
    left.shift();
  }
  demand(damage.how !== "none" || (!isRefused && read.length === payloads.length), "what was whole is not read");
}

/** As it crosses: minus zero as zero, and a field named `__proto__` under another name, since it might be meant to harm. */
function plain(value: unknown): unknown {
  return JSON.parse(JSON.stringify(value).replaceAll('"__proto__":', '"__proto_":'));
}

function chunksOf(bytes: Buffer, cuts: readonly number[]): Buffer[] {
  const places = [0, ...cuts.map((cut) => cut % bytes.length), bytes.length].sort((one, other) => one - other);
  return places.slice(1).map((end, index) => bytes.subarray(places[index], end));
}
