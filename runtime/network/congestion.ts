/**
 * What a socket does when its other end does not read. It keeps every message of the protocols: three-phase commit takes a loss
 * between running nodes for a partition, and VOTE11 relies on the order of decisions. The senders bound those messages themselves.
 */

import type { Envelope, Message } from "../../actors/message.js";

export const CONGESTED_BYTES = 64 * 1024 * 1024;

/** Only the data of reads and watches is dropped. The request then times out, or another replica answers it. */
export function withoutReadResults(envelope: Envelope): Envelope {
  const hasData = (body: Message): boolean =>
    body.kind === "changes" || (body.kind === "values" && Boolean(body.values?.length || body.pages?.length));
  return { ...envelope, bodies: envelope.bodies.filter((body) => !hasData(body)) };
}
