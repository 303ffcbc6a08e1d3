/** The calls of a cluster on several machines that are refused, or done in another way. */

import type { Cluster } from "../../api/cluster/cluster.js";
import { REPLACE_RULES, type ReplaceOptions } from "../../api/cluster/nodes.js";
import { AyesError } from "../../api/errors.js";
import type { Distance } from "../../nodes/hosts/distance.js";
import type { Supervisor } from "../../nodes/supervisor/supervisor.js";
import { warnOfOptions } from "../../validation/options.js";
import { type Parts, partsFrom, rowOf } from "../calls/table.js";
import { connectRemote } from "../remote/engine.js";
import type { RepairService } from "./maintenance/repair-service.js";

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
  nodes: {
    detail: "participants cannot be added to or removed from a cluster on several machines",
    next: "to move a participant to another machine, run `ayes node replace NODE --at HOST:PORT`. To change their number, start a new cluster and copy the data with `ayes export URL | ayes import NEW-URL`",
  },
};

/** Parts that take the place of those of a cluster on one machine. */
export function distantParts(
  distance: Distance,
  { supervisor, repairs }: { supervisor: Pick<Supervisor, "host">; repairs: Pick<RepairService, "replaceAway"> },
): Pick<Cluster, "folders" | "keeping" | "nodes"> {
  const { machines, certificates } = distance;
  const refuse = async (part: keyof Parts = "nodes"): Promise<never> => {
    const { detail, ...about } = REFUSALS[part] ?? {};
    throw new AyesError("invalid", detail, about);
  };
  const { folders, nodes, keeping } = partsFrom((method) => refuse(rowOf(method).part));
  async function* backup(): AsyncGenerator<Uint8Array> {
    const [node, at] = Object.entries(machines).find(([name]) => supervisor.host(name) !== undefined) ?? [];
    if (node === undefined) throw new AyesError("unavailable", "no participant is up to take the backup from");
    const participant = await connectRemote(`${certificates ? "https" : "http"}://${at}`, certificates);
    try {
      yield* participant.admin.keeping.backup();
    } finally {
      await participant.close();
    }
  }
  const replace = (node: string, options: ReplaceOptions = {}) => {
    warnOfOptions("nodes.replace", options, REPLACE_RULES);
    return repairs.replaceAway(node, options.at, distance);
  };
  return { folders, nodes: { ...nodes, replace }, keeping: { ...keeping, backup } };
}
