/**
 * Lets large requests take turns before the server reads them. A request that waits here stays in its socket, and takes none of the
 * memory for requests. No request is refused here: after its longest wait it is read anyway, and `memory.ts` decides.
 */

import { Admission } from "../../../async/admission.js";
import { Deadline } from "../../../async/deadline.js";
import { MIB, shareOfMemory } from "../../../support/machine-memory.js";

/** A request takes three to five times its length in memory, so this is at most about half of the memory for requests. */
const INTAKE_BYTES = shareOfMemory(1 / 64, 8, 64) * MIB;

const intake = new Admission(INTAKE_BYTES);

/** `begun` resolves when the request may be read. The caller calls `end` when it has answered the request, or has given it up. */
export type IntakeTurn = { begun: Promise<void>; end(): void };

export function takeIntakeTurn(bytes: number, longestWaitMs: number): IntakeTurn {
  const [begun, ended] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const read = (): Promise<void> => {
    begun.resolve();
    return ended.promise;
  };
  void intake.run(new Deadline(longestWaitMs), { send: read, refuse: read, isServed: () => true, slots: bytes });
  return { begun: begun.promise, end: ended.resolve };
}
