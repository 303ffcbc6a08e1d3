/** Remembers at a participant's machine to which cluster its node belongs, so that it starts again by itself. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import type { NodeId } from "../../../../actors/transaction.js";
import { isFile, readText } from "../../../../storage/guard.js";
import { AyesError } from "../../../api/errors.js";
import type { Enrolment } from "../../../nodes/hosts/machine.js";
import { tryOr } from "../../../support/thrown-values.js";
import { PARTICIPANT_FILE, SHAPE_FILE, writeBeside } from "../data-folder/cluster-file.js";

/** Undefined in a new folder. Throws `wrong-cluster` for the folder of a whole cluster, or of another node. */
export function readEnrolment(folder: string, id: string): Enrolment | undefined {
  const path = join(folder, PARTICIPANT_FILE);
  if (!isFile(path)) {
    if (existsSync(join(folder, SHAPE_FILE))) {
      throw new AyesError("wrong-cluster", `${folder} is the data folder of a whole cluster, not of a participant`, {
        next: "give the participant a folder of its own",
      });
    }
    return undefined;
  }
  const found = parse(path);
  const { self } = found.spec;
  if (self === id) return found;
  throw new AyesError("wrong-cluster", `${folder} holds the data of participant ${self}, not of ${id}`, {
    next: `start participant ${self} on this folder, or give ${id} another folder`,
  });
}

export function writeEnrolment(folder: string, enrolment: Enrolment): void {
  writeBeside(folder, PARTICIPANT_FILE, `${JSON.stringify({ format: 1, ...enrolment }, undefined, 2)}\n`);
}

type Belonging = { id: NodeId; folder: string; known: Enrolment["spec"] | undefined };

/** Throws unless the participant `id` can belong to that cluster. `known`: what it belongs to already. */
export function requireFit({ spec }: Enrolment, source: NodeId, { id, folder, known }: Belonging): void {
  if (known && known.cluster !== spec.cluster) {
    const detail = `participant ${id} belongs to another cluster (${known.cluster}). Start the coordinator on that cluster's data folder. To start over instead, stop ${id} and move ${folder} aside. Do not delete the folder, because it may hold the only copy of the data`;
    throw new AyesError("foreign-store", detail);
  }
  if (!known && !spec.create && spec.copyFrom === undefined) {
    const detail = `participant ${id} has lost its data: ${folder} on its machine is empty. Put the data back if you have a copy. To start a new, empty cluster instead, give the coordinator and every participant a new folder`;
    throw new AyesError("no-store", detail);
  }
  const { coordinators } = known ?? spec;
  if (!coordinators.includes(source)) {
    throw new AyesError(
      "foreign-store",
      `the coordinator of participant ${id} is ${coordinators.join(", ")}, not ${source}`,
    );
  }
}

function parse(path: string): Enrolment {
  const text = readText(path) ?? "";
  // Invalid JSON is reported below, like JSON of another shape.
  const found = tryOr(null, () => JSON.parse(text) as Partial<Enrolment> | null);
  if (typeof found?.spec?.self === "string" && found.machines) return found as Enrolment;
  throw new AyesError("damaged-store", `${path} is damaged. Restore the file from a copy`);
}
