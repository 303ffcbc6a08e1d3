/** Takes over what an incarnation that did not end in order has left in its journal. */

import { Broken } from "../actors/protocol.js";
import { decodeFrame, type Frame } from "./codec.js";
import { checkJournal, type Mark, type Progress } from "./guard.js";
import { framesOf, type JournalPlace } from "./journal.js";
import { type Environment, transact } from "./lmdb/environment.js";
import { requireNoCommitSince } from "./lmdb/fence.js";
import { writeLog } from "./lmdb/log-table.js";

/**
 * Brings the environment up to the end of the journal that `progress` names, for the incarnation that `progress` begins.
 *
 * First the incarnation is raised, durably, and then the journal is read: the earlier one, should it live on, flushes a
 * frame and then looks at the incarnation. So a frame is read here, or its sender has told nobody of it.
 */
export function recover(
  folder: string,
  environment: Environment,
  progress: Progress & { journal: JournalPlace },
  mark: Mark | undefined,
): Progress {
  const raised = raiseEpoch(folder, environment, progress, mark);
  const frames = framesLeft(folder, progress.journal, mark);
  const last = frames.at(-1);
  if (!last) return raised;
  const taken = {
    ...raised,
    commits: raised.commits + 1,
    reach: last.reach,
    journal: { epoch: progress.epoch, number: 0 },
  };
  transact(environment, () => {
    requireNoCommitSince(folder, environment, raised);
    for (const { log, changes } of frames) {
      writeLog(environment.log, log);
      for (const [number, sealed] of changes) environment.changes.putSync(number, Buffer.from(sealed));
    }
    environment.root.putSync("progress", taken);
  });
  return taken;
}

/** Stores the epoch that `progress` begins, which stops an earlier one. */
export function raiseEpoch(
  folder: string,
  environment: Environment,
  progress: Progress,
  mark: Mark | undefined,
): Progress {
  // A store that is refused stays as it is.
  if (progress.journal) framesLeft(folder, progress.journal, mark);
  const raised: Progress = { ...progress, commits: progress.commits + 1 };
  transact(environment, () => {
    requireNoCommitSince(folder, environment, progress);
    environment.root.putSync("progress", raised);
  });
  return raised;
}

/** The frames that the environment lacks. Throws `Broken` when some are missing or damaged. */
function framesLeft(folder: string, place: JournalPlace, mark: Mark | undefined): Frame[] {
  const { bodies, last, isOvertaken } = framesOf(folder, place);
  if (isOvertaken) throw new Broken("stale-store", `${folder} has a data file that is older than its journal`);
  checkJournal(folder, { epoch: place.epoch, number: last }, mark);
  return bodies.map(decodeFrame);
}
