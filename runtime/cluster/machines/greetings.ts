/** What other machines can ask of a participant in the first frame of a connection. */

import type { NodeId } from "../../../actors/transaction.js";
import type { MachineAddress } from "../../api/cluster/shape.js";
import { AyesError } from "../../api/errors.js";
import type { Certificates } from "../../network/certificates.js";
import { type Dialled, dialOrExplain, dialPatiently, type Greeting, type Line } from "../../network/connection.js";
import type { Enrolment } from "../../nodes/hosts/machine.js";
import { refusalOfStorage, requireCoordinator } from "./enrolment.js";
import type { OwnNode } from "./own-node.js";

export type Wish = Greeting & {
  /** The coordinator takes control of the node. */
  enrolment?: Enrolment;
  /** The coordinator asks whether this participant has no data yet. For a repair, it also sends the `generations`. */
  begins?: true;
  /** The coordinator wants the contents of files. */
  contents?: true;
  /** The coordinator wants to verify the storage. */
  examine?: true;
  /** The coordinator was given only this participant's address, or another participant asks whether it was removed. */
  asksName?: true;
  /** A coordinator that is being rebuilt asks for the participant's `Membership`. */
  asksMembership?: true;
  /** Another participant wants a copy of the data, which replaces its storage of this epoch. */
  copyAfter?: number;
  /** Another participant says where it is, and which changes of members it knows. */
  at?: MachineAddress;
  generations?: Enrolment["generations"];
};

export type Membership = { enrolment: Enrolment; hasCoordinator: boolean; hasData: boolean };

/** `epoch`: the last epoch that the machine remembers of its own node. */
export type Vacancy = { begins: true; epoch: number };

/** The answer to `asksMembership`. Another participant does not get it. */
export function membershipFor(
  source: NodeId,
  enrolment: Enrolment | undefined,
  hasCoordinator: boolean,
  { hasData }: OwnNode,
): Membership {
  if (!enrolment) throw new AyesError("no-store", "its data folder is empty");
  requireCoordinator(source, enrolment.spec);
  return { enrolment, hasCoordinator, hasData };
}

/** The answer to `begins`. Throws unless the participant has a place for a replica of that cluster. */
export async function vacancyIn(
  { cluster, source, generations }: Wish,
  { id, folder }: { id: NodeId; folder: string },
  known: Enrolment | undefined,
  node: OwnNode,
): Promise<Vacancy> {
  const isOwnCoordinator = known?.spec.cluster === cluster && known.spec.coordinators.includes(source);
  // Retired storage can never vote again, so it must not stand in the way of a repair.
  const retired = isOwnCoordinator && refusalOfStorage({ ...known, generations }, known, false);
  if (retired) await node.condemn(retired.message);
  if (!node.hasData && (known?.spec.cluster ?? cluster) === cluster) return { begins: true, epoch: node.lastEpoch };
  throw new AyesError("foreign-store", `participant ${id} already has data in ${folder}`);
}

/** `remedy`: the advice, if a certificate is at fault. */
type Reply = { answer?: unknown; refused?: { code: string; message: string }; remedy?: string | undefined };

const ANSWER_WITHIN_MS = 5000;

/** Sends a greeting that a participant answers with one frame. A participant that does not answer in time counts as refusing. */
export async function askMachine(dialled: Dialled): Promise<Reply> {
  const signal = AbortSignal.timeout(ANSWER_WITHIN_MS);
  const silence = `${dialled.greeting.target} did not respond at ${dialled.at}`;
  const failure = (message: string): Reply => ({ refused: { code: "unavailable", message } });
  let unreached = failure(silence);
  const failed = (reason: string, remedy?: string): void => {
    unreached = { ...failure(reason), remedy };
  };
  const line = await dialPatiently(dialled, { signal, failed }).catch(() => undefined);
  if (!line) return unreached;
  return new Promise<Reply>((resolve) => {
    signal.addEventListener("abort", () => resolve(failure(silence)));
    line.open({
      hear: (answer) => resolve({ answer }),
      end: (reason, refused) => resolve(refused ? { refused } : failure(reason)),
    });
  }).finally(() => line.end("the question was answered"));
}

/** Writes wait for the copy, so a source that this machine cannot reach must end the change. */
const SOURCE_WITHIN_MS = 5000;

/** Connects to the participant that the coordinator has chosen as the source of a copy. */
export function dialForCopy({ spec, machines }: Enrolment, certificates: Certificates | undefined): Promise<Line> {
  const { copyFrom: target = "", cluster, self: source, sinceEpoch: copyAfter = 0 } = spec;
  const greeting = { cluster, source, target, copyAfter, at: machines[source] };
  const dialled = { at: machines[target] ?? "", greeting, certificates };
  const ending = new AbortController();
  const timer = setTimeout(() => ending.abort(), SOURCE_WITHIN_MS);
  return dialOrExplain(dialled, ending.signal, `${target} did not respond at ${dialled.at}`)
    .catch(({ message }: Error) =>
      Promise.reject(new AyesError("unavailable", `${source} cannot copy the data: ${message}`)),
    )
    .finally(() => clearTimeout(timer));
}
