/** What other machines can ask of a participant in the first frame of a connection. */

import type { MachineAddress } from "../../../api/cluster/shape.js";
import { AyesError } from "../../../api/errors.js";
import type { Certificates } from "../../../network/certificates.js";
import { dialOrExplain, type Greeting, type Line } from "../../../network/connection.js";
import type { Enrolment } from "../../../nodes/hosts/machine.js";

export type Wish = Greeting & {
  /** The coordinator takes control of the node. */
  enrolment?: Enrolment;
  /** The coordinator asks whether this participant has no data yet. */
  begins?: true;
  /** The coordinator wants the contents of files. */
  contents?: true;
  /** The coordinator wants to verify the storage. */
  examine?: true;
  /** The coordinator was given only this participant's address, or another participant asks whether it was removed. */
  asksName?: true;
  /** Another participant wants a copy of the data, which replaces its storage of this epoch. */
  copyAfter?: number;
  /** Another participant says where it is, and which changes of members it knows. */
  at?: MachineAddress;
  generations?: Enrolment["generations"];
};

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
