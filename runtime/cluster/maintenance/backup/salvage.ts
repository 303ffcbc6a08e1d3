/** Takes the data out of the folder of one replica, for an operator who has nothing better. No other node vouches for it. */

import { dirname, join, resolve as resolvePath } from "node:path";
import { type Identity, isFile, readIdentity } from "../../../../storage/guard.js";
import type { Task } from "../../../api/cluster/repair.js";
import type { Shape } from "../../../api/cluster/shape.js";
import { AyesError } from "../../../api/errors.js";
import { tryOr } from "../../../support/thrown-values.js";
import { PARTICIPANT_FILE, readShape, SHAPE_FILE } from "../../data-folder/cluster-file.js";
import { Examiner } from "../../examiner/examiner.js";
import { FolderKeeper } from "../../files/keeper.js";
import { readEnrolment } from "../../machines/enrolment.js";
import { beginningOf, entriesAfter } from "./backup.js";
import { BackupWriter } from "./backup-format.js";

/** The bytes of a backup. Undecided transactions are left out. `warn` is called before the first byte. */
export async function* salvage(path: string, task: Task, warn: (message: string) => void): AsyncGenerator<Uint8Array> {
  const folder = resolvePath(path);
  const identity = readIdentity(folder);
  const data = dirname(dirname(folder));
  const shape = shapeAround(data, identity);
  const examiner = new Examiner();
  try {
    const takenAt = Date.now();
    const { size, clock } = await examiner.open({ folder, identity, sinceEpoch: 0, mayBeStale: true });
    const undecided = await examiner.promised();
    const { ends } = await examiner.remembered([]);
    const rest = undecided.length === 0 ? "" : ` In-doubt transactions are left out: ${undecided.length}.`;
    warn(`this is the data of ${identity.node} alone, so it may lack acknowledged writes or hold wrong values.${rest}`);
    const epoch = ends.reduce((most, { attempt }) => Math.max(most, attempt), 0);
    const writer = new BackupWriter();
    const beginning = { ...beginningOf({ takenAt, clock }, data, shape, epoch), date: takenAt };
    if (isFile(join(data, PARTICIPANT_FILE)))
      beginning.requiresTokens ||= tryOr(true, () => readEnrolment(data, identity.node)?.requiresTokens === true);
    yield writer.encode(beginning);
    const keepers = [new FolderKeeper(identity.node, folder)];
    for await (const entry of entriesAfter({ examiner, size, committed: [] }, keepers, task))
      yield writer.encode(entry);
    yield writer.end();
  } finally {
    examiner.close();
  }
}

/** A folder that does not lie in its cluster's data folder becomes a cluster of one replica. */
function shapeAround(data: string, { cluster, node }: Identity): Shape {
  const known = isFile(join(data, SHAPE_FILE)) ? readShape(data, {}) : undefined;
  if (known?.cluster !== cluster) {
    const coordinators = [node === "c1" ? "c2" : "c1"];
    return { format: 1, cluster, coordinators, replicas: [node], protocol: "2pc", membership: "all", complete: true };
  }
  if (known.replicas.includes(node) || !known.coordinators.includes(node)) return known;
  throw new AyesError("invalid", `${node} is a coordinator, so its folder holds no data`, {
    next: "name the folder of a replica",
  });
}
