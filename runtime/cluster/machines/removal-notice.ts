/**
 * Lets a participant find out that it was removed or replaced. Nobody connects to such a participant, so it asks the others.
 * The answer is only logged: `membership-proof.ts` keeps its reads safe.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { NodeId } from "../../../actors/transaction.js";
import type { Log } from "../../api/log.js";
import type { Certificates } from "../../network/certificates.js";
import { dialLine } from "../../network/connection.js";
import type { Enrolment } from "../../nodes/hosts/machine.js";

type RemovalOptions = {
  certificates: Certificates | undefined;
  log: Log | undefined;
  enrolment(): Enrolment | undefined;
  switchboard: { isUp(node: NodeId): boolean };
};

/** What a participant knows of its cluster. One with an empty folder knows nothing. */
type Answer = { cluster?: string; generations?: Enrolment["generations"] } | null | undefined;

const ASK_EVERY_MS = 3000;

/** Asks while the coordinator is not connected. Rejects when `signal` ends it. */
export async function watchForRemoval(options: RemovalOptions, signal: AbortSignal): Promise<void> {
  const { certificates, log, enrolment, switchboard } = options;
  let reported: Enrolment | undefined;
  for (;;) {
    await sleep(ASK_EVERY_MS, undefined, { signal, ref: false });
    const known = enrolment();
    if (!known || known === reported || known.spec.coordinators.some((node) => switchboard.isUp(node))) continue;
    const { self, replicas, cluster } = known.spec;
    for (const other of replicas.filter((node) => node !== self)) {
      const answer = await ask(other, known, certificates, signal).catch(() => undefined);
      const isRetired =
        answer?.cluster === cluster && (answer.generations?.[self] ?? 0) > (known.generations?.[self] ?? 0);
      if (!isRetired || known !== enrolment()) continue;
      const says = `${self} was removed from the cluster or replaced, as ${other} reports. Its data is no longer updated. Stop this participant`;
      log?.({ level: "error", event: "participant-removed", says, node: self });
      reported = known;
      break;
    }
  }
}

async function ask(
  target: NodeId,
  known: Enrolment,
  certificates: Certificates | undefined,
  signal: AbortSignal,
): Promise<Answer> {
  const greeting = { cluster: known.spec.cluster, source: known.spec.self, target, asksName: true };
  const line = await dialLine({ at: known.machines[target] ?? "", greeting, certificates }, signal);
  const answer = await new Promise((resolve) => line.open({ hear: resolve, end: () => resolve(undefined) }));
  line.end("the answer was received");
  return answer as Answer;
}
