/**
 * Tells a copied data folder from a moved one. The file `opened-at` has the path at which the folder was last opened. If that path leads
 * to another folder with the same cluster, this folder is a copy. A last line has the inode and the birth time of the folder `nodes`, which
 * reveal a copy that cannot see its original. Such a copy may also replace its original, so only its deletions of uploads are paused.
 */

import { lstatSync, readdirSync, readFileSync, realpathSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { prefixRange } from "../../../actors/data/key-order.js";
import type { ClientOperation } from "../../../actors/transaction.js";
import type { Shape } from "../../api/cluster/shape.js";
import { AyesError } from "../../api/errors.js";
import { DEFAULT_DEADLINE_MS } from "../../api/limits.js";
import { FINGERPRINTS } from "../../api/upload-queues.js";
import { Deadline } from "../../async/deadline.js";
import { hiddenKey } from "../../encoding/hidden-keys.js";
import { messageOf, tryOr } from "../../support/thrown-values.js";
import type { RowGround } from "../addons.js";
import { SHAPE_FILE, writeBeside } from "../data-folder/cluster-file.js";
import type { Parts } from "../parts.js";
import { rowPages } from "../reads/row-pages.js";
import { nodesOf } from "./members.js";

const LOCATION_FILE = "opened-at";
const PAGE = 100;

/** Returns the path of the original if this folder is a copy that has not been opened at its present path. */
export function originalOf({ folder, shape }: Pick<Parts, "folder" | "shape">): string | undefined {
  const { path: last } = locationIn(folder);
  return last && !isSameFolder(last, folder) && holdsCluster(last, shape.cluster) ? last : undefined;
}

/** A node on its own disk is a symbolic link, which `cp` and `rsync` copy as a link. The copy would then write to its original's data. */
export function requireOwnStorage(folder: string, shape: Shape): void {
  const original = originalOf({ folder, shape });
  if (original === undefined) return;
  const isShared = (node: string): boolean => isSameFolder(join(original, "nodes", node), join(folder, "nodes", node));
  const shared = nodesOf(shape).filter(isShared);
  if (shared.length === 0) return;
  const detail = `${folder} is a copy of ${original}, and both use the same storage for ${shared.join(", ")}. Nothing was written to it`;
  const next = `copy the folder again with the targets of its links, as \`cp -aL\` does. If this copy replaces the original, rename ${original}`;
  throw new AyesError("invalid", detail, { next });
}

/** A link or a bind mount gives one folder several paths. */
export function isSameFolder(one: string, other: string): boolean {
  const inodeOf = (path: string): string => {
    const { dev, ino } = statSync(path, { bigint: true });
    return `${dev}:${ino}`;
  };
  return tryOr(false, () => inodeOf(one) === inodeOf(other));
}

/** An unreadable path proves nothing: a folder may have moved from a home folder to a service that runs as another user. */
export function holdsCluster(folder: string, cluster: string): boolean {
  return tryOr(false, () => JSON.parse(readFileSync(join(folder, SHAPE_FILE), "utf8")).cluster === cluster);
}

/** Whether nothing is left at the path of the original, and no folder next to that path is the renamed original or another copy. */
export function isDeleted(original: string, copy: string, cluster: string): boolean {
  const parent = dirname(original);
  const isRival = (path: string): boolean => holdsCluster(path, cluster) && !isSameFolder(path, copy);
  const isMissing = (path: string): boolean => statSync(path, { throwIfNoEntry: false }) === undefined;
  return tryOr(false, () => {
    if (!isMissing(join(original, SHAPE_FILE))) return false;
    return isMissing(parent) || !readdirSync(parent).some((name) => isRival(join(parent, name)));
  });
}

/** Records the present path. A copy must have marked all that it has inherited before, because the next start no longer detects it. */
export async function noteLocation(parts: Parts, original: string | undefined, ground: RowGround): Promise<void> {
  const { folder, options } = parts;
  const [last, identity] = [locationIn(folder), identityOf(folder)];
  try {
    if (original !== undefined || areDifferent(last.identity, identity)) await disownUploads(ground);
  } catch (error) {
    const says = `${folder} is a copy of ${original ?? "another folder"}, and Ayes could not check it for pending deletions of uploads: ${messageOf(error)}. Open the cluster again before an application uses its uploads`;
    return options.log?.({ level: "warn", event: "folder-copied", says });
  }
  // The cluster must open on a full disk, and the next start writes the file then.
  tryOr(undefined, () => {
    const path = realpathSync(folder);
    if (last.path !== path || last.identity !== identity)
      writeBeside(folder, LOCATION_FILE, identity ? `${path}\n${identity}` : path);
  });
}

function locationIn(folder: string): { path: string | undefined; identity: string | undefined } {
  const text = tryOr("", () => readFileSync(join(folder, LOCATION_FILE), "utf8"));
  const [, path, identity] = /^(.+?)(?:\n(\d+ \d+))?$/s.exec(text) ?? [];
  return { path, identity };
}

/** The inode and the birth time, which is 0 if the system has none. The device is left out, because a remounted volume can get another. */
function identityOf(folder: string): string | undefined {
  return tryOr(undefined, () => {
    const { ino, birthtimeNs, ctimeNs } = lstatSync(join(folder, "nodes"), { bigint: true });
    // Without birth times, Node can report the time of the last change. The data folder has changed since its birth, when it was locked.
    const top = statSync(folder, { bigint: true });
    return `${ino} ${birthtimeNs > 0 && (birthtimeNs !== ctimeNs || top.birthtimeNs !== top.ctimeNs) ? birthtimeNs : 0}`;
  });
}

/** On Linux no copy keeps a birth time, whereas FAT and overlays number their inodes anew at each mount. Elsewhere a copy can keep it. */
function areDifferent(last: string | undefined, present: string | undefined): boolean {
  if (last === undefined || present === undefined) return false;
  const [[lastInode, lastBirth], [inode, birth]] = [last.split(" "), present.split(" ")];
  if (lastBirth === "0" || birth === "0") return lastInode !== inode;
  return process.platform === "linux" ? lastBirth !== birth : last !== present;
}

/** A copy has the id of its original, which is the fingerprint of a cluster. Without that entry, every client of uploads sees a copy. */
async function disownUploads({ ask, run }: RowGround): Promise<void> {
  const deadlineMs = DEFAULT_DEADLINE_MS;
  for await (const { entries } of rowPages(ask, prefixRange(hiddenKey([FINGERPRINTS])), PAGE, deadlineMs)) {
    const operations = entries.map(({ key }): ClientOperation => ({ op: "put", key, value: '["original"]' }));
    if (operations.length === 0) return;
    const result = await run({
      id: undefined,
      protocol: undefined,
      deadline: new Deadline(deadlineMs),
      operations,
      checks: [],
    });
    if (result.outcome !== "committed") throw AyesError.ofResult(result);
  }
}
