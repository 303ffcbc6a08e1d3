/** The calls of a cluster on several machines that are refused, or done in another way. */

import type { ReturningCluster } from "../api/cluster/cluster.js";
import { AyesError } from "../api/errors.js";
import { partsFrom } from "../engines/calls/table.js";
import { connectRemote } from "../engines/remote/engine.js";
import type { Distance } from "../nodes/hosts/distance.js";
import type { Supervisor } from "../nodes/supervisor/supervisor.js";
import type { RepairService } from "./maintenance/repair-service.js";
import { servingOf } from "./status/serving-replicas.js";

/** Parts that take the place of those of a cluster on one machine. */
export function distantParts(
  distance: Distance,
  { supervisor, repairs }: { supervisor: Supervisor; repairs: Pick<RepairService, "requireAgreement"> },
): Pick<ReturningCluster, "folders" | "backup" | "compact"> {
  const { machines, certificates } = distance;
  const { folders } = partsFrom(async () => {
    const next = "use a cluster on one machine for folders";
    throw new AyesError("invalid", "folders cannot be attached to a cluster on several machines", { next });
  });
  async function compact(): Promise<never> {
    const next = "compact each participant through its own URL";
    throw new AyesError("invalid", "the coordinator cannot compact participants on other machines", { next });
  }
  async function* backup(): AsyncGenerator<Uint8Array> {
    await repairs.requireAgreement();
    const [node] = await servingOf(Object.keys(machines), supervisor);
    if (node === undefined) throw new AyesError("unavailable", "no participant is up to take the backup from");
    const participant = await connectRemote(`${certificates ? "https" : "http"}://${machines[node]}`, certificates);
    try {
      yield* participant.admin.backup();
    } finally {
      await participant.close();
    }
  }
  return { folders, backup, compact };
}
