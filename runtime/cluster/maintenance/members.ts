/** Checks and changes the members of a cluster, in this program and at its nodes. */

import { type Members, orderOf } from "../../../actors/changes/steps.js";
import type { NodeId } from "../../../actors/transaction.js";
import type { Shape } from "../../api/cluster/shape.js";
import { AyesError } from "../../api/errors.js";
import type { Call } from "../../nodes/control.js";
import type { MachineControl } from "../../nodes/hosts/machine.js";
import { ROUTER } from "../../nodes/node-spec.js";
import type { Supervisor } from "../../nodes/supervisor/supervisor.js";
import { describe } from "../../support/json-shape.js";
import { checkNodeId } from "../../validation/names.js";
import { checkNode } from "../../validation/requests.js";
import { isIrreplaceable, MOST_NODES } from "../data-folder/cluster-file.js";

/** The name of a node is also that of a folder, a socket and a thread. */
const NAME = /^[a-z][a-z0-9-]{0,15}$/;
/** Addresses that are taken; and `constructor`, which every object has: many objects have a field for each node. */
const RESERVED: readonly string[] = [ROUTER, "client", "operator", "constructor"];
const ONCE = "it is a coordinator, and its log is the only record of the outcomes that it decided";

export function nodesOf({ coordinators, replicas }: Members): NodeId[] {
  return [...new Set([...coordinators, ...replicas])];
}

/** Changes the lists in place, because all parts of the program share them. */
export function assignMembers(shape: Shape, { coordinators, replicas, wasAlone = false }: Members): void {
  Object.assign(shape, { wasAlone, changed: true });
  shape.coordinators.splice(0, Number.POSITIVE_INFINITY, ...coordinators);
  shape.replicas.splice(0, Number.POSITIVE_INFINITY, ...replicas);
}

/** The name of a new replica: the given one, or the first that is free. */
export function checkNewcomer(node: unknown, shape: Shape): NodeId {
  const taken = nodesOf(shape);
  if (shape.replicas.length >= MOST_NODES) {
    throw new AyesError("invalid", `the cluster already has ${MOST_NODES} replicas, which is the limit`, {
      next: "remove a replica first",
    });
  }
  if (node === undefined) {
    const free = Array.from({ length: MOST_NODES + 1 }, (_, index) => `n${index + 1}`).find(
      (id) => !taken.includes(id),
    );
    return free ?? "n0";
  }
  const isWellFormed = shape.machines ? !(checkNodeId(node) in {}) : NAME.test(String(node));
  if (typeof node !== "string" || !isWellFormed || RESERVED.includes(node)) {
    const form = `use up to 16 lower-case letters, digits and hyphens, starting with a letter. These names are reserved: ${RESERVED.join(", ")}`;
    throw new AyesError("invalid", `${describe(node)} is not a valid node name`, { next: form });
  }
  if (!taken.includes(node)) return node;
  const next = isIrreplaceable(node, shape)
    ? "choose another name"
    : `choose another name, or run \`ayes node replace ${node}\` to give that node new storage`;
  throw new AyesError("invalid", `a node named ${node} already exists`, { next });
}

/** The name of a replica that may be removed, or replaced. */
export function checkMember(node: unknown, shape: Shape, what: "removed" | "replaced"): NodeId {
  const name = checkNode(node);
  const known = nodesOf(shape);
  if (!known.includes(name)) {
    throw new AyesError("no-such-node", `there is no node ${name}. The nodes are ${known.join(", ")}`);
  }
  if (isIrreplaceable(name, shape))
    throw new AyesError("invalid", `${name} cannot be ${what}: ${ONCE}`, { node: name });
  return name;
}

/**
 * Tells all nodes the new members. One that does not answer is killed: it gets them when it starts.
 */
export async function enroll(supervisor: Supervisor, shape: Shape, members: Members): Promise<void> {
  const { membership, machines = {}, generations } = shape;
  const { coordinators, replicas, wasAlone } = members;
  const order = orderOf(members);
  const spec = { coordinators, replicas, wasAlone, founders: membership === "up-set" ? replicas : undefined };
  const told = supervisor.children().map(async (child) => {
    const { host } = child;
    const tell: Call<void> = (control) =>
      child.spec.machine === undefined
        ? control.obey(order)
        : (control as typeof control & Pick<MachineControl, "follow">).follow({ replicas, machines, generations });
    // A dial that is in progress carries the old members.
    if (host?.kind === "machine" && child.state !== "up") host.kill();
    try {
      await supervisor.configure(child.spec.self, spec, tell);
    } catch {
      host?.kill();
    }
  });
  await Promise.all(told);
}
