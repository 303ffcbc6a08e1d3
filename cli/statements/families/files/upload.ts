/** Uploads files of this computer: one, or all of a folder in one transaction. */

import { parentsOf } from "../../../../runtime/addons/folders/plain-file.js";
import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import { AyesError } from "../../../../runtime/api/errors.js";
import type { FileOperation } from "../../../../runtime/api/operations.js";
import { checkPath } from "../../../../runtime/validation/file-paths.js";
import { partly } from "../../../terminal/local-problem.js";
import { Problem } from "../../../terminal/problem.js";
import { changeFiles, type Files, filesBelow, listFiles, requireCommitted, TooMuch } from "./change.js";
import { type LocalFile, type Skipped, walk } from "./folder.js";
import { lookAt, readSteadily } from "./ordinary.js";
import { Outbox, type Outgoing } from "./outbox.js";
import type { Copied, Transfer } from "./transfer.js";

export type UploadOptions = {
  /** Deletes what is in the folder of the cluster and not in that of this computer. */
  mirror?: boolean;
  /** The content type of all files; without it the ends of their names tell. */
  type?: string | undefined;
  /** In several transactions, one after the other, each of so many files at most. */
  filesInPart?: number | undefined;
  transfer: Transfer;
};

/**
 * A reader of the cluster sees all that was in its folder, or all that is in it now. Files that are the same in both are
 * not sent. Nothing is sent when one of them has a name that the cluster does not take.
 */
export async function uploadFolder(
  cluster: ReturningCluster,
  root: string,
  prefix: string,
  options: UploadOptions,
): Promise<Copied> {
  const { files, skipped, unreadable, internal } = await walk(root);
  const outgoing = named(files, prefix, unreadable);
  const omitted = [...skipped.map(({ path }) => path), ...internal].map((path) => (prefix + path).normalize("NFC"));
  const target = { prefix, omitted: new Set(omitted) };
  const copied = await (options.filesInPart ? uploadInParts : upload)(cluster, outgoing, target, options);
  return { ...copied, skipped: [...skipped, ...copied.skipped] };
}

export async function uploadFile(
  cluster: ReturningCluster,
  place: string,
  path: string,
  options: UploadOptions,
): Promise<Copied> {
  const found = await lookAt(place);
  if (!found) throw new Problem(`there is no local file ${JSON.stringify(place)}`);
  const { kind: _, ...about } = found;
  return upload(cluster, [{ path: checkPath(path), place, ...about }], undefined, options);
}

/** A folder of the cluster. A mirror keeps the `omitted` paths and everything below them, because it has not read their source. */
type Target = { prefix: string; omitted: ReadonlySet<string> };

/** The files that the parts of a copy compare with, and the paths that one part deletes. */
type Part = { there: Files; deleted: readonly string[] };

/** Without a target it does not list the cluster's files. */
async function upload(
  cluster: ReturningCluster,
  files: readonly Outgoing[],
  target: Target | undefined,
  { mirror = false, type, transfer }: UploadOptions,
  part?: Part,
): Promise<Copied> {
  const outbox = new Outbox(cluster, transfer);
  const typed = type === undefined ? files : files.map((file) => ({ ...file, type }));
  let operations: FileOperation[] = [];
  let skipped: readonly Skipped[] = [];
  try {
    const ending = await changeFiles(cluster, target ? [target.prefix] : [], async (there) => {
      const extra = extraIn(there, mirror ? target : undefined, files);
      const deletions = (part?.deleted ?? extra.paths).map((path): FileOperation => ({ op: "deleteFile", path }));
      skipped = extra.skipped;
      operations = [...(await outbox.operations(typed, part?.there ?? there)), ...deletions];
      return operations;
    });
    const written = operations.filter(({ op }) => op === "writeFile").map(({ path }) => path);
    return {
      ending,
      written: written.length,
      same: files.length - written.length,
      deleted: operations.length - written.length,
      bytes: written.reduce((sum, path) => sum + outbox.sizeOf(path), 0),
      skipped,
    };
  } finally {
    await outbox.close();
  }
}

/** The files of a target that a mirror deletes. Without a target, there are none. */
function extraIn(there: Files, target: Target | undefined, files: readonly Outgoing[]): Extra {
  if (!target) return { paths: [], skipped: [] };
  const { files: below, skipped } = filesBelow(target.prefix, there);
  const kept = new Set(files.map(({ path }) => path));
  const isOmitted = (path: string): boolean => [path, ...parentsOf(path)].some((one) => target.omitted.has(one));
  return { paths: [...below.keys()].filter((path) => !kept.has(path) && !isOmitted(path)), skipped };
}

type Extra = { paths: readonly string[]; skipped: readonly Skipped[] };

/**
 * Parts that are committed stay when a later one fails, and are not sent again the next time. The target is listed only once, so the
 * work grows in proportion to the number of files.
 */
async function uploadInParts(
  cluster: ReturningCluster,
  files: readonly Outgoing[],
  target: Target,
  { mirror = false, filesInPart = files.length, ...options }: UploadOptions,
): Promise<Copied> {
  const { transfer } = options;
  const there = await listFiles(cluster, target.prefix);
  const { paths, skipped } = extraIn(there, mirror ? target : undefined, files);
  const isInTheWay = obstaclesTo(files.map(({ path }) => path));
  const [first, last] = [paths.filter(isInTheWay), paths.filter((path) => !isInTheWay(path))];
  // An unreadable file keeps its counterpart, so each file is opened before the paths in its way are deleted.
  const replaces = obstaclesTo(first);
  for (const { path, place } of files) if (replaces(path)) await readSteadily(place, async () => undefined);
  let sum: Copied = { written: 0, same: 0, deleted: 0, bytes: 0, skipped };
  const add = async (part: readonly Outgoing[], deleted: readonly string[]): Promise<void> => {
    const copied = await upload(cluster, part, undefined, options, { there, deleted });
    requireCommitted(copied.ending);
    sum = added(sum, copied);
    transfer.changed = sum.written + sum.deleted;
  };
  try {
    await inParts(first, filesInPart, (part) => add([], part));
    await inParts(files, filesInPart, (part) => add(part, []));
    await inParts(last, filesInPart, (part) => add([], part));
    return { ending: { outcome: "committed" }, ...sum };
  } catch (error) {
    throw transfer.isStopped ? error : partly(error, sum.written + sum.deleted, files.length - sum.same + paths.length);
  }
}

/** No path can be both a file and a folder. So a mirror deletes these paths before it writes, and all others afterwards. */
function obstaclesTo(files: readonly string[]): (path: string) => boolean {
  const paths = new Set(files);
  const folders = new Set([...paths].flatMap(parentsOf));
  return (path) => folders.has(path) || parentsOf(path).some((parent) => paths.has(parent));
}

/** A part that is too large for one transaction is halved, and the later parts keep that size. */
async function inParts<Item>(
  items: readonly Item[],
  most: number,
  add: (part: Item[]) => Promise<void>,
): Promise<void> {
  for (let start = 0, size = most; start < items.length;) {
    const part = items.slice(start, start + size);
    try {
      await add(part);
      start += part.length;
    } catch (error) {
      if (!(error instanceof TooMuch) || part.length === 1) throw error;
      size = Math.ceil(part.length / 2);
    }
  }
}

function added(sum: Copied, { ending, ...part }: Copied): Copied {
  return {
    ...(ending && { ending }),
    written: sum.written + part.written,
    same: sum.same + part.same,
    deleted: sum.deleted + part.deleted,
    bytes: sum.bytes + part.bytes,
    skipped: [...sum.skipped, ...part.skipped],
  };
}

const SHOWN = 20;

/** Gives files their paths in the cluster. Throws with all names that it does not take. */
function named(files: readonly LocalFile[], prefix: string, unreadable: readonly string[]): Outgoing[] {
  const outgoing = new Map<string, Outgoing>();
  const bad = unreadable.map((path) => `${JSON.stringify(path)}: the name is not valid UTF-8`);
  for (const { path: local, ...file } of files) {
    try {
      const path = checkPath(prefix + local);
      if (outgoing.has(path))
        bad.push(`${JSON.stringify(local)}: another file has the same name after Unicode normalization (NFC)`);
      outgoing.set(path, { path, ...file });
    } catch (error) {
      if (!(error instanceof AyesError)) throw error;
      bad.push(`${JSON.stringify(local)}: ${error.message}`);
    }
  }
  if (bad.length === 0) return [...outgoing.values()];
  const more = bad.length > SHOWN ? [`and ${bad.length - SHOWN} more`] : [];
  const lines = [...bad.slice(0, SHOWN), ...more].map((line) => `\n  ${line}`).join("");
  throw new Problem(`nothing was copied, because these names are not valid in a cluster:${lines}`);
}
