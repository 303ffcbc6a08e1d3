/** The calls of a cluster on several machines that are refused, or done in another way. */

import type { Cluster } from "../../api/cluster/cluster.js";
import { AyesError } from "../../api/errors.js";
import type { Distance } from "../../nodes/hosts/distance.js";
import type { Supervisor } from "../../nodes/supervisor/supervisor.js";
import { type Parts, partsFrom, rowOf } from "../calls/table.js";
import { connectRemote } from "../remote/engine.js";
import type { RepairService } from "./maintenance/repair-service.js";
import { servingOf } from "./status/serving-replicas.js";

/** What needs the stores of all replicas on one machine, and what to do instead. */
const REFUSALS: Partial<Record<keyof Parts, { detail: string; next: string }>> = {
  folders: {
    detail: "folders cannot be attached to a cluster on several machines",
    next: "use a cluster on one machine for folders",
  },
  keeping: {
    detail: "the coordinator cannot compact participants on other machines",
    next: "compact each participant through its own URL",
  },
};

/** Parts that take the place of those of a cluster on one machine. */
export function distantParts(
  distance: Distance,
  { supervisor, repairs }: { supervisor: Supervisor; repairs: Pick<RepairService, "requireAgreement"> },
): Pick<Cluster, "folders" | "keeping"> {
  const { machines, certificates } = distance;
  const refuse = async (part: keyof Parts = "folders"): Promise<never> => {
    const { detail, ...about } = REFUSALS[part] ?? {};
    throw new AyesError("invalid", detail, about);
  };
  const { folders, keeping } = partsFrom((method) => refuse(rowOf(method).part));
  async function* backup(): AsyncGenerator<Uint8Array> {
    await repairs.requireAgreement();
    const [node] = await servingOf(Object.keys(machines), supervisor);
    if (node === undefined) throw new AyesError("unavailable", "no participant is up to take the backup from");
    const participant = await connectRemote(`${certificates ? "https" : "http"}://${machines[node]}`, certificates);
    try {
      yield* participant.admin.keeping.backup();
    } finally {
      await participant.close();
    }
  }
  return { folders, keeping: { ...keeping, backup } };
}
