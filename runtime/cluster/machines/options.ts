/** Checks the options of a cluster whose replicas are on machines of their own. */

import type { Millis, NodeId, ProtocolName } from "../../../actors/transaction.js";
import { SETTINGS, type Settings } from "../../../actors/waits/timeouts.js";
import type { OpenOptions } from "../../api/cluster/open-options.js";
import type { Shape } from "../../api/cluster/shape.js";
import { AyesError } from "../../api/errors.js";
import type { Log } from "../../api/log.js";
import { Endings } from "../../diagnostics/endings.js";
import { type Certificates, endingsOf, renewableCertificates } from "../../network/certificates.js";
import type { Renewal } from "../../network/renewal.js";
import type { Distance } from "../../nodes/hosts/distance.js";
import { endpointOf, requireProof } from "../../validation/machine-addresses.js";
import { checkNodeId } from "../../validation/names.js";
import { MOST_NODES } from "../data-folder/cluster-file.js";
import { requiresTokens } from "../data-folder/token-file.js";

/** What a service on two machines is told when it asks for three-phase commit. */
const UNSAFE =
  "three-phase commit (3PC) is off, because the coordinator was not started with --accept-unsafe-3pc (`acceptUnsafe3pc` in code). 3PC treats an unreachable machine as crashed, so if the network between the machines fails, one side can commit while the other aborts";

const UNSAFE_NEXT = "use two-phase commit, or restart the coordinator with --accept-unsafe-3pc if you accept that risk";

export const FIRST_COORDINATOR = "c1";

/** The certificates of this machine, and the name of its coordinator. Throws `invalid` before anything is made. */
export function checkParticipants({ participants, id, cert, ...options }: OpenOptions): {
  id: NodeId | undefined;
  certificates: Renewal<Certificates> | undefined;
} {
  if (id !== undefined) checkNodeId(id);
  const certificates = cert === undefined ? undefined : renewableCertificates(cert, id);
  if (!participants) return { id, certificates };
  const own = id ?? certificates?.current.name ?? FIRST_COORDINATOR;
  const names = Object.keys(participants).map(checkNodeId);
  if (names.length === 0 || names.length > MOST_NODES) {
    throw new AyesError("invalid", `a cluster needs 1 to ${MOST_NODES} participants, not ${names.length}`);
  }
  if (names.includes(own))
    throw new AyesError("invalid", `${own} cannot be both the coordinator and a participant`, {
      next: "give each node a different name",
    });
  for (const address of Object.values(participants)) {
    endpointOf(address);
    requireProof(address, certificates !== undefined);
  }
  if (options.membership === "up-set") {
    throw new AyesError(
      "invalid",
      'membership "up-set" (in-sync replicas) requires all replicas to be on one machine',
      { next: "leave out --membership" },
    );
  }
  return { id: own, certificates };
}

/** Loads the coordinator's renewed certificates and warns of their expiry. Returns the functions that end both. */
export function followCertificates(certificates: Renewal<Certificates>, log: Log | undefined): (() => void)[] {
  return [certificates.follow(log), new Endings(() => endingsOf(certificates.current), log).follow()];
}

/** Undefined for a cluster on one machine, which the options must then be for. */
export function distanceOf(
  folder: string,
  { machines, generations = {}, coordinators }: Shape,
  certificates: Certificates | undefined,
  { delayMs = 0, tellDelayMs = 0, acceptUnsafe3pc = false, participants = {}, log }: OpenOptions,
): Distance | undefined {
  if (!machines) return undefined;
  for (const [node, at] of Object.entries(participants)) {
    if (machines[node] === at) continue;
    const fate = machines[node] === undefined ? "was removed" : `was replaced and is now at ${machines[node]}`;
    const says = `${node} ${fate}, but the options still give ${at}. Update the list of participants`;
    log?.({ level: "warn", event: "participant-moved", says, node });
  }
  for (const address of Object.values(machines)) requireProof(address, certificates !== undefined);
  return {
    machines,
    generations,
    self: coordinators[0] ?? FIRST_COORDINATOR,
    certificates,
    since: Date.now(),
    delayMs,
    tellDelayMs,
    acceptUnsafe3pc,
    requiresTokens: () => requiresTokens(folder),
  };
}

/** Settings of nodes for which a pause between the phases is no reason to ask. */
export function patientSettings(
  given: Partial<Settings> | undefined,
  distance: Distance | undefined,
): Partial<Settings> {
  const { inquireAfterMs, resendAfterMs } = { ...SETTINGS, ...given };
  const { delayMs = 0, tellDelayMs = 0 } = distance ?? {};
  const pauseMs = delayMs + tellDelayMs;
  return { ...given, inquireAfterMs: inquireAfterMs + pauseMs, resendAfterMs: resendAfterMs + pauseMs };
}

/** Throws `invalid` for three-phase commit between machines, unless the program accepts what it can do there. */
export function requireSafe(protocol: ProtocolName, distance: Distance | undefined): void {
  if (protocol === "3pc" && distance?.acceptUnsafe3pc === false) {
    throw new AyesError("invalid", UNSAFE, { next: UNSAFE_NEXT });
  }
}

/** How much longer a transaction takes, because it waits between its phases, or for the keys of the one before it. */
export function pausesMs(protocol: ProtocolName, distance: Distance | undefined): Millis {
  const { delayMs = 0, tellDelayMs = 0 } = distance ?? {};
  return delayMs * (protocol === "3pc" ? 2 : 1) + tellDelayMs;
}
