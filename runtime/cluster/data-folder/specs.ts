/** Makes the specification of each node of a cluster: what it starts with. */

import { join } from "node:path";
import type { Validator } from "../../../actors/data/validator.js";
import type { NodeId } from "../../../actors/transaction.js";
import { SETTINGS, type Settings } from "../../../actors/waits/timeouts.js";
import type { Shape } from "../../api/cluster/shape.js";
import { isTraced } from "../../diagnostics/tracing.js";
import type { NodeSpec, RegisterPlace } from "../../nodes/node-spec.js";
import { readEpochs, readShape, wasAlone } from "./cluster-file.js";

export type SpecParts = {
  folder: string;
  shape: Shape;
  /** The folder of the sockets; empty where nodes are threads. */
  sockets: string;
  settings?: Partial<Settings> | undefined;
  /** A folder of sockets through which tests can stand between the nodes. */
  detour?: string | undefined;
  register?: RegisterPlace | undefined;
  epochs: Readonly<Record<NodeId, number>>;
  validators?: Readonly<Record<NodeId, Validator>>;
};

/** The nodes whose stores are in a folder that is not in use: not those on other machines. */
export function storedSpecsOf(folder: string, shape: Shape = readShape(folder, {})): NodeSpec[] {
  return specsOf({ folder, shape, epochs: readEpochs(folder), sockets: "" }).filter(
    ({ machine }) => machine === undefined,
  );
}

export function specsOf(parts: SpecParts): NodeSpec[] {
  const { folder, shape, sockets, settings, detour, register, epochs, validators = {} } = parts;
  const { cluster, coordinators, replicas, complete, membership, machines = {} } = shape;
  return [...new Set([...coordinators, ...replicas])].map((self) => ({
    cluster,
    self,
    coordinators,
    replicas,
    founders: membership === "up-set" ? replicas : undefined,
    ...(wasAlone(shape) && { wasAlone: true }),
    folder: join(folder, "nodes", self),
    create: !complete,
    sinceEpoch: epochs[self] ?? 0,
    settings: { ...SETTINGS, ...settings },
    timed: isTraced(),
    validator: validators[self],
    sockets,
    detour,
    ...(register !== undefined && { register }),
    machine: machines[self],
  }));
}
