/** Gives what root creates in a service's data folder to that service, which could not start otherwise. */

import {
  closeSync,
  constants,
  existsSync,
  fchmodSync,
  fchownSync,
  fstatSync,
  lstatSync,
  openSync,
  readdirSync,
  type Stats,
  statSync,
} from "node:fs";
import { dirname, join } from "node:path";

const { O_NOFOLLOW, O_NONBLOCK, O_RDONLY } = constants;
const MAYBE = { throwIfNoEntry: false } as const;

/** Whether a folder of root lets one group write, and nobody else. The folder does not show which member is the service. */
export function isGroupFolder({ uid, gid, mode }: Stats): boolean {
  return uid === 0 && gid !== 0 && (mode & 0o1072) === 0o070;
}

/** Hands over a new file, or a new folder with its contents. It does nothing unless root runs it in the folder of a service. */
export function handOver(path: string): void {
  const service = serviceOf(dirname(path), true);
  if (service) give(path, service, new Map());
}

/**
 * Returns a function that hands over the nodes, the lock file, and all that is new in the data folder. Older files may be root's own, and
 * stay so. A cluster that root creates is root's own too, so only a restore gives the folder's group access to new nodes.
 */
export function handOverLater(folder: string, lock: string, isRestore: boolean): () => void {
  const service = serviceOf(folder, isRestore);
  if (!service) return () => undefined;
  const identityOf = (name: string): string => {
    const found = lstatSync(join(folder, name), MAYBE);
    return `${name} ${found?.ino} ${found?.birthtimeMs}`;
  };
  const older = new Set(readdirSync(folder).map(identityOf));
  return () => {
    const links = new Map<string, number>();
    for (const name of existsSync(folder) ? readdirSync(folder) : [])
      if (name === "nodes" || name === lock || !older.has(identityOf(name))) give(join(folder, name), service, links);
  };
}

/** A volume can admit the service through its group, so the owner of the nodes comes before the owner of the folder. */
function serviceOf(folder: string, mayLackNodes: boolean): Stats | undefined {
  if (process.geteuid?.() !== 0) return undefined;
  const [nodes, own] = [statSync(join(folder, "nodes"), MAYBE), statSync(folder, MAYBE)];
  const isShared = own && isGroupFolder(own) && (nodes ? isGroupFolder(nodes) : mayLackNodes);
  return [nodes, own].find((one) => one?.uid) ?? (isShared ? own : undefined);
}

/**
 * The service can put links into its folder, also during this walk. So no symbolic link is followed, and a file changes its owner
 * only when `links` has counted all of its hard links.
 */
function give(path: string, service: Stats, links: Map<string, number>): void {
  let file: number | undefined;
  try {
    // Closing a file drops this process's POSIX locks on it, so files of other owners are not opened.
    const seen = lstatSync(path);
    if (!seen.isDirectory() && !(seen.isFile() && seen.uid === 0)) return;
    file = openSync(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
    const found = fstatSync(file);
    if (found.isDirectory()) {
      const opened = existsSync(`/proc/self/fd/${file}`) ? `/proc/self/fd/${file}` : path;
      for (const name of readdirSync(opened)) give(join(opened, name), service, links);
    } else if (!isLastLink(found, links)) return;
    if (found.uid !== 0) return;
    fchownSync(file, service.uid, service.gid);
    if (service.uid === 0) fchmodSync(file, (found.mode & 0o2777) | ((found.mode & 0o700) >> 3));
  } catch {
    // The file may have been removed, and some file systems refuse a new owner. `ayes doctor` reports what is left.
  } finally {
    if (file !== undefined) closeSync(file);
  }
}

function isLastLink({ dev, ino, nlink }: Stats, links: Map<string, number>): boolean {
  const count = (links.get(`${dev} ${ino}`) ?? 0) + 1;
  if (nlink > 1) links.set(`${dev} ${ino}`, count);
  return count >= nlink;
}
