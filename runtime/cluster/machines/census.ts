/**
 * Finds the members of a cluster whose coordinator has lost its list, by asking the participants. Every member must answer: one
 * that is missing could still serve reads for the old coordinator, and may be the only one that knows an outcome.
 */

import type { NodeId } from "../../../actors/transaction.js";
import type { MachineAddress } from "../../api/cluster/shape.js";
import { isErrorCode } from "../../api/error-codes.js";
import { AyesError } from "../../api/errors.js";
import type { Certificates } from "../../network/certificates.js";
import type { Enrolment } from "../../nodes/hosts/machine.js";
import { adviceForSalvage } from "../status/advice.js";
import { generationOf } from "./enrolment.js";
import { askMachine, type Membership } from "./greetings.js";

/** `generations` has the latest generation of each name that any participant knows. */
export type Census = { answers: Membership[]; generations: Record<NodeId, number> };

type Machines = Readonly<Record<NodeId, MachineAddress>>;

/** Rejects with an error that names the participant, unless `machines` are exactly the members and all of them answer. */
export async function takeCensus(
  machines: Machines,
  source: NodeId,
  certificates: Certificates | undefined,
): Promise<Census> {
  const asked = Object.entries(machines).map(async ([target, at]) => {
    const greeting = { cluster: "", source, target, asksMembership: true };
    return { node: target, at, ...(await askMachine({ at, greeting, certificates })) };
  });
  const results = await Promise.all(asked);
  const answers = results.flatMap(({ answer }) => (answer ? [answer as Membership] : []));
  const enrolments = answers.map(({ enrolment }) => enrolment);
  const generations = latestGenerations(enrolments);
  // A start on an empty folder enrols an empty participant in a new cluster, whose coordinator never gets to lead.
  const whole = answers.find(
    ({ enrolment, hasData }) => hasData && enrolment.seen && !isReplaced(enrolment, { generations }),
  );
  const salvage = adviceForSalvage((whole ?? answers[0])?.enrolment.spec.self);
  // A participant that was removed need not answer, so a wrong list is reported first.
  if (enrolments.length > 0) requireMembers(machines, enrolments, { generations }, salvage);
  for (const { node, at, refused, remedy } of results) {
    if (!refused) continue;
    const code = isErrorCode(refused.code) ? refused.code : "unavailable";
    const cure =
      code === "no-store" ? `put the data of ${node} back` : `start participant ${node} with this release of Ayes`;
    const next =
      remedy ??
      `a rebuild needs every participant, so ${cure}, and repeat the rebuild. If its data is lost, ${salvage}`;
    throw new AyesError(code, `cannot ask ${node} at ${at}: ${refused.message}. Nothing was changed`, { node, next });
  }
  return { answers, generations };
}

function isReplaced(known: Enrolment, latest: Pick<Census, "generations">): boolean {
  return generationOf(known.spec.self, known) < generationOf(known.spec.self, latest);
}

function latestGenerations(enrolments: readonly Enrolment[]): Record<NodeId, number> {
  const all = enrolments.flatMap(({ generations = {} }) => Object.entries(generations));
  return Object.fromEntries(all.sort(([, one], [, other]) => one - other));
}

function requireMembers(
  machines: Machines,
  enrolments: Enrolment[],
  latest: Pick<Census, "generations">,
  salvage: string,
): void {
  const refusal = (node: NodeId, detail: string, next: string): AyesError =>
    new AyesError("wrong-cluster", `${detail}. Nothing was changed`, { node, next });
  const [{ spec: first }] = enrolments as [Enrolment];
  const stranger = enrolments.find(({ spec }) => spec.cluster !== first.cluster)?.spec.self;
  if (stranger !== undefined)
    throw refusal(
      stranger,
      `${stranger} and ${first.self} belong to different clusters`,
      `check their addresses. If one of them has lost its data, ${salvage}`,
    );
  const members = membersIn(enrolments, latest);
  const replaced = enrolments.filter((known) => isReplaced(known, latest)).map(({ spec }) => spec.self);
  const list = Object.entries(members).map(
    ([node, at]) => `${node}=${(!replaced.includes(node) && machines[node]) || at}`,
  );
  const next = `the participants know these members: ${list.join(",")}`;
  for (const node of Object.keys({ ...members, ...machines })) {
    if (!Object.hasOwn(members, node))
      throw refusal(node, `${node} is not a member of the cluster, or was removed`, next);
    if (!Object.hasOwn(machines, node)) throw refusal(node, `the list of participants lacks ${node}`, next);
    if (replaced.includes(node))
      throw refusal(
        node,
        `the data at ${machines[node]} is from before ${node} was replaced`,
        `${next}. If the newer data of ${node} is lost, ${salvage}`,
      );
  }
}

/**
 * A participant that was down has missed changes, so only those that know a name's latest generation count for that name. An
 * addition that was taken back leaves the generation as it is, so a name is a member only if all of those list it.
 */
function membersIn(enrolments: readonly Enrolment[], latest: Pick<Census, "generations">): Machines {
  const names = new Set(enrolments.flatMap(({ spec }) => spec.replicas));
  const members = [...names].flatMap((node) => {
    const informed = enrolments.filter((known) => generationOf(node, known) === generationOf(node, latest));
    return informed.every(({ spec }) => spec.replicas.includes(node)) ? [[node, informed[0]?.machines[node]]] : [];
  });
  return Object.fromEntries(members);
}
