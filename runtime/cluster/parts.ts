/** What the parts of an embedded cluster are made from. */

import type { Validator } from "../../actors/data/validator.js";
import type { NodeId } from "../../actors/transaction.js";
import type { OpenOptions } from "../api/cluster/open-options.js";
import type { Shape } from "../api/cluster/shape.js";
import type { Distance } from "../nodes/hosts/distance.js";
import type { NodeSpec } from "../nodes/node-spec.js";
import type { Addons } from "./addons.js";
import { readRaised } from "./data-folder/raised-position.js";
import { specsOf } from "./data-folder/specs.js";
import { patientSettings } from "./machines/options.js";
import { registerPlace } from "./machines/register-setup.js";

/** Inputs from which a cluster is made once its folder is locked. */
export type Parts = {
  folder: string;
  shape: Shape;
  sockets: string;
  /** For replicas on other machines. */
  distance?: Distance | undefined;
  /** Whether the folder has just adopted the cluster, so that the coordinator still needs a new log. */
  isRebuilt?: boolean;
  options: OpenOptions;
  addons: Addons;
  cleanUp: (() => void)[];
};

/** What the nodes of this cluster start with. */
export function specsFor(
  { folder, shape, sockets, distance, options }: Parts,
  epochs: Readonly<Record<NodeId, number>>,
  validators: Readonly<Record<NodeId, Validator>> = {},
): NodeSpec[] {
  const settings = patientSettings(options.settings, distance);
  const place = registerPlace(options);
  const register = place && { ...place, generation: distance?.generations?.[distance.self] };
  const specs = specsOf({ folder, shape, sockets, settings, detour: options.detour, register, epochs, validators });
  const floor = readRaised(folder);
  return floor === 0 ? specs : specs.map((spec) => ({ ...spec, floor }));
}
