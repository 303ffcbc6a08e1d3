/** Copies files between this computer and a cluster, or within it. Paths of the cluster begin with `ayes:`. */

import { basename, join, posix } from "node:path";
import { systemRefusal } from "../../../../runtime/addons/folders/disk-names.js";
import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import { AyesError } from "../../../../runtime/api/errors.js";
import type { FileStat } from "../../../../runtime/api/files.js";
import type { FileOperation } from "../../../../runtime/api/operations.js";
import { textbookOn } from "../../../../runtime/transactions/textbook.js";
import { Problem } from "../../../terminal/problem.js";
import { changeFiles, filesBelow, prefixOf } from "./change.js";
import { downloadFile, downloadFolder } from "./download.js";
import type { Skipped } from "./folder.js";
import { lookAt } from "./ordinary.js";
import type { Copied, Transfer } from "./transfer.js";
import { type UploadOptions, uploadFile, uploadFolder } from "./upload.js";

export type CopyOptions = { recursive?: boolean; delete?: boolean; inParts?: boolean; type?: string };

/** Source or target of a copy. */
type End = { isRemote: boolean; path: string };

const REMOTE = /^ayes:/;
/** With `--in-parts`: well below what one transaction takes. */
const FILES_IN_PART = 5000;
/** This many files of 64 KiB fit into a transaction of etcd, together with the checks of their folders. */
const FILES_IN_PART_OF_ETCD = 12;

/** Parses source and target. Throws when they do not fit the options. */
export function endsOf(source: string, target: string, options: CopyOptions): readonly [End, End] {
  const ends = [endOf(source), endOf(target)] as const;
  requireSense(ends, options);
  return ends;
}

function endOf(word: string): End {
  const isRemote = REMOTE.test(word);
  if (word === "" || word === "-") {
    throw new Problem(
      "`cp` needs a file name. For standard input and output, use `ayes write PATH -` and `ayes read PATH`",
    );
  }
  return { isRemote, path: word.replace(REMOTE, "") };
}

function requireSense(
  [from, to]: readonly [End, End],
  { recursive, delete: mirror, inParts, type }: CopyOptions,
): void {
  if (!from.isRemote && !to.isRemote)
    throw new Problem("the source or the target must be a path in the cluster, written as ayes:PATH");
  if (mirror && !recursive) throw new Problem("--delete requires -r");
  if (inParts && (!recursive || from.isRemote)) {
    throw new Problem("--in-parts requires -r and a local source folder");
  }
  if (type !== undefined && (from.isRemote || !to.isRemote)) {
    throw new Problem("--type applies only to local files that are copied to the cluster");
  }
}

export async function copy(
  cluster: ReturningCluster,
  [from, to]: readonly [End, End],
  flags: CopyOptions,
  transfer: Transfer,
) {
  const { recursive = false, delete: mirror = false, inParts = false, type } = flags;
  const most = "isEtcd" in cluster && cluster.isEtcd ? FILES_IN_PART_OF_ETCD : FILES_IN_PART;
  if (recursive)
    return copyFolder(cluster, from, to, { mirror, type, transfer, filesInPart: inParts ? most : undefined });
  if (to.isRemote) {
    const path = /(^|\/)$/.test(to.path) ? to.path + (from.isRemote ? posix.basename : basename)(from.path) : to.path;
    if (from.isRemote) return copyOne(cluster, from.path, path);
    await requireFile(from.path);
    return uploadFile(cluster, from.path, path, { type, transfer });
  }
  const isFolder = to.path.endsWith("/") || (await lookAt(`${to.path}/`))?.kind === "folder";
  const target = isFolder ? join(to.path, localName(from.path)) : to.path;
  return downloadFile(await cluster.files.read(from.path), target, transfer);
}

/** The last part of a path of the cluster. On Windows, a backslash in it would lead out of the target folder. */
function localName(path: string): string {
  const name = posix.basename(path);
  const refusal = systemRefusal(name);
  if (refusal === undefined) return name;
  throw new Problem(`${JSON.stringify(name)}: ${refusal}. Give the target file another name`);
}

type FolderOptions = UploadOptions & { mirror: boolean };

function copyFolder(cluster: ReturningCluster, from: End, to: End, options: FolderOptions): Promise<Copied> {
  if (!from.isRemote) return uploadFolder(cluster, from.path, prefixOf(to.path), options);
  const prefix = prefixOf(from.path);
  if (to.isRemote) return copyWithin(cluster, prefix, prefixOf(to.path), options.mirror);
  return downloadFolder(cluster, prefix, to.path, options);
}

async function copyOne(cluster: ReturningCluster, source: string, target: string): Promise<Copied> {
  const ending = await cluster.files.copy(source, target, textbookOn(cluster));
  return { ending, written: 1, same: 0, deleted: 0, bytes: 0, skipped: [] };
}

async function requireFile(path: string): Promise<void> {
  const found = await lookAt(path);
  if (found?.kind === "folder") throw new Problem(`${JSON.stringify(path)} is a folder. Copy it with -r`);
}

/** Copies a folder within the cluster in one transaction; no bytes move. `mirror` deletes other files in the target. */
export async function copyWithin(
  cluster: ReturningCluster,
  source: string,
  target: string,
  mirror: boolean,
): Promise<Copied> {
  if (source.startsWith(target) || target.startsWith(source)) {
    throw new Problem(
      `${JSON.stringify(`ayes:${source}`)} and ${JSON.stringify(`ayes:${target}`)} overlap. A folder cannot be copied into itself or its parent`,
    );
  }
  let [written, same, deleted] = [0, 0, 0];
  let skipped: readonly Skipped[] = [];
  const ending = await changeFiles(cluster, [source, target], async (there) => {
    const [from, to] = [filesBelow(source, there), filesBelow(target, there)];
    const files = [...from.files.values()];
    if (files.length === 0)
      throw new AyesError("not-found", `there are no files in ${JSON.stringify(`ayes:${source}`)}`);
    const targets = new Map(files.map((file) => [target + file.path.slice(source.length), file]));
    const extra = mirror ? [...to.files.keys()].filter((path) => !targets.has(path)) : [];
    const differing = [...targets].filter(([path, file]) => !isSame(file, there.get(path)));
    skipped = [...from.skipped, ...(mirror ? to.skipped : [])];
    [written, same, deleted] = [differing.length, files.length - differing.length, extra.length];
    return [
      ...differing.map(([path, file]): FileOperation => ({ op: "copyFile", path, source: file.path })),
      ...extra.map((path): FileOperation => ({ op: "deleteFile", path })),
    ];
  });
  return { ending, written, same, deleted, bytes: 0, skipped };
}

function isSame(one: FileStat, other: FileStat | undefined): boolean {
  return one.digest === other?.digest && one.type === other.type && one.mode === other.mode;
}
