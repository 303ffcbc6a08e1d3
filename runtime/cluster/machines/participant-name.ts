/** Asks a participant on this computer for its name, for a coordinator that was given only an address. */

import type { NodeId } from "../../../actors/transaction.js";
import type { MachineAddress } from "../../api/cluster/shape.js";
import { AyesError } from "../../api/errors.js";
import { dialPatiently } from "../../network/connection.js";
import { checkNodeId } from "../../validation/names.js";

/** Waits until the participant listens, and calls `failed` after each failed attempt to connect. */
export async function participantName(at: MachineAddress, failed: (reason: string) => void): Promise<NodeId> {
  const greeting = { cluster: "", source: "", target: "a participant", asksName: true };
  const line = await dialPatiently(
    { at, greeting, certificates: undefined },
    { signal: new AbortController().signal, failed },
  );
  const answer = new Promise<unknown>((resolve, reject) => {
    const next = `name it yourself, as in B=${at}`;
    const end = (reason: string) =>
      reject(new AyesError("unavailable", `the participant at ${at} did not report its name: ${reason}`, { next }));
    line.open({ hear: resolve, end });
  });
  const frame = await answer.finally(() => line.end("the name was received"));
  return checkNodeId((frame as { name?: unknown } | null)?.name);
}
