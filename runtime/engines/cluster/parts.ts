/** What the parts of an embedded cluster are made from. */

import type { OpenOptions } from "../../api/cluster/open-options.js";
import type { Shape } from "../../api/cluster/shape.js";
import type { Distance } from "../../nodes/hosts/distance.js";

/** Inputs from which a cluster is made once its folder is locked. */
export type Parts = {
  folder: string;
  shape: Shape;
  sockets: string;
  /** For replicas on other machines. */
  distance?: Distance | undefined;
  options: OpenOptions;
  cleanUp: (() => void)[];
};
