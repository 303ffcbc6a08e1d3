/** Checks the data folder: its rights, its lock, and whether its stores can be opened. */

import { accessSync, constants, existsSync, readdirSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { ERRORS } from "../../../runtime/api/error-codes.js";
import { holderText } from "../../../runtime/cluster/data-folder/lock-file.js";
import { noteAt } from "../../../runtime/cluster/data-folder/lock-note.js";
import { readFailures } from "../../../runtime/cluster/status/failure-file.js";
import { openOptionsIn } from "../../terminal/engine.js";
import type { Check, CheckResult } from "./check.js";

/** Files come and go while a cluster runs. */
const MAYBE = { throwIfNoEntry: false } as const;

export const rights: Check = {
  name: "rights",
  look: ({ folder, ground }) => {
    // Node reports the same mode and owner for all writable files there, and `access` ignores the access lists.
    if (process.platform === "win32")
      return [{ says: `not checked: Ayes cannot read the access lists of Windows. \`icacls "${ground}"\` shows them` }];
    if (!allows(ground, constants.W_OK | constants.X_OK)) {
      return [
        {
          says: `you do not have write permission for ${ground}`,
          fix: "chown the folder to the user that runs ayes, or use another folder",
        },
      ];
    }
    if (!existsSync(folder)) return [{ says: `${folder} does not exist yet and can be created` }];
    const { mode, uid, gid } = statSync(folder);
    // The service may enter root's folder through its group. It must own the folder before the group loses access.
    const isShared = uid === 0 && gid !== 0 && (mode & 0o070) === 0o070;
    const chown = isShared
      ? `chown -R USER ${folder} (USER is the user that runs ayes)`
      : `chown -R --reference=${folder} ${folder}`;
    const found: CheckResult[] = [];
    if (mode & 0o077) {
      const says = `other users have access to ${folder} (mode ${(mode & 0o777).toString(8)})`;
      found.push({ says, fix: `${isShared ? `${chown}, and then ` : ""}chmod -R go-rwx ${folder}` });
    }
    const paths = pathsIn(folder);
    const strange = paths.filter((path) => (statSync(path, MAYBE)?.uid ?? uid) !== uid);
    if (strange[0] !== undefined) {
      const says =
        `${strange.length} ${strange.length === 1 ? "file has" : "files have"} a different owner than the data ` +
        `folder, for example ${strange[0]}`;
      found.push({ says, fix: chown });
    }
    return found.length > 0
      ? found
      : [{ says: `${folder} and its ${paths.length} files are accessible only to their owner` }];
  },
};

function allows(path: string, mode: number): boolean {
  try {
    accessSync(path, mode);
    return true;
  } catch {
    return false;
  }
}

/** Whether rights are missing to look into the folder: then it would seem to be empty. */
function isHidden(folder: string): boolean {
  return existsSync(folder) && !allows(folder, constants.R_OK | constants.X_OK);
}

const HIDDEN: CheckResult = { says: "not checked: you do not have permission to read the data folder" };

function pathsIn(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: "utf8" }).map((name) => join(folder, name));
}

/** The time of the last write in a folder. */
export function lastWrittenAt(folder: string): number {
  try {
    return Math.max(...[folder, ...pathsIn(folder)].map((path) => statSync(path, MAYBE)?.mtimeMs ?? 0));
  } catch {
    return 0; // There is no folder, or `rights` names what may not be read.
  }
}

export const lock: Check = {
  name: "lock",
  look: ({ folder, owner, refused }) => {
    if (isHidden(folder)) return [HIDDEN];
    if (refused !== undefined) throw refused;
    if (owner) return [{ says: `${holderText(owner)} is running the cluster` }];
    if (!noteAt(join(folder, "lock"))) return [{ says: "the data folder is not in use" }];
    const says =
      "the data folder has a stale lock: the last process that used it was killed, or the computer went down";
    return [{ says, fix: "start the cluster. It takes over the lock and recovers unfinished transactions" }];
  },
};

export const stores: Check = {
  name: "stores",
  look: async ({ folder, owner, flags }) => {
    if (isHidden(folder)) return [HIDDEN];
    const { holdsShape, PARTICIPANT_FILE, readShape } = await import(
      "../../../runtime/cluster/data-folder/cluster-file.js"
    );
    const { checkSettings, requireStartable } = await import("../../../runtime/cluster/open.js");
    const { requireMounted } = await import("../../../runtime/cluster/maintenance/folder-checks.js");
    const options = openOptionsIn({ ...flags, record: undefined });
    checkSettings(options);
    // A running cluster has passed the checks of a start, and has created its recording.
    const record = owner ? undefined : flags.record;
    if (record !== undefined && (existsSync(record) || !allows(dirname(record), constants.W_OK)))
      return [
        {
          says: `the recording ${record} cannot be created`,
          fix: "pass a new file in a writable folder to --record",
        },
      ];
    if (existsSync(join(folder, PARTICIPANT_FILE))) return ofParticipant(folder);
    if (options.mustExist) requireMounted(folder);
    if (!holdsShape(folder)) return [{ says: "the data folder has no cluster yet. `ayes up` creates one" }];
    const shape = readShape(folder, options);
    if (owner) return failingNodes(folder);
    requireStartable(folder, shape, options);
    const { storesThatOpen } = await import("../../../runtime/cluster/examiner/examiner.js");
    const found = await storesThatOpen(folder);
    const broken = found.flatMap(({ node, problem }) =>
      problem ? [{ says: `${node}: ${problem.message}`, fix: ERRORS[problem.code].next.replace("NODE", node) }] : [],
    );
    return broken.length > 0 ? broken : [{ says: `the storage of all ${found.length} nodes can be opened` }];
  },
};

async function ofParticipant(folder: string): Promise<CheckResult[]> {
  const { storedSpecOf } = await import("../../../runtime/cluster/machines/enrolment.js");
  const { tryToOpen } = await import("../../../runtime/cluster/examiner/examiner.js");
  const { node, problem } = await tryToOpen(storedSpecOf(folder));
  const owner = `the data folder belongs to participant ${node} of a cluster on several machines`;
  if (!problem) return [{ says: `${owner}, and its storage can be opened` }];
  const fix = "start the participant, and follow the advice of `ayes status` at the coordinator";
  return [{ says: `${owner}: ${problem.message}`, fix }];
}

async function failingNodes(folder: string): Promise<CheckResult[]> {
  const found = (await readFailures(folder)).map(({ id, reason, next }) => ({ says: `${id}: ${reason}`, fix: next }));
  return found.length > 0
    ? found
    : [{ says: "the running cluster has reported no failing node. `ayes verify` checks its data" }];
}
