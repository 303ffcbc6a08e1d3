/**
 * Restores a backup as a new cluster with its own id. All of the backup is verified before anything is made, and `cluster.json`
 * is written last, so an interrupted restore leaves no cluster.
 */

import { randomBytes } from "node:crypto";
import { constants, existsSync, readdirSync, rmdirSync } from "node:fs";
import { copyFile, type FileHandle, mkdir, open } from "node:fs/promises";
import { join, resolve as resolvePath } from "node:path";
import type { Remembered } from "../../../../actors/changes/steps.js";
import type { Concluded, EndRecord, Forced } from "../../../../actors/record.js";
import type { NodeId, TxnId } from "../../../../actors/transaction.js";
import { contentsFolder } from "../../../../storage/contents/contents.js";
import { writeDurably } from "../../../../storage/guard.js";
import { isOfNode } from "../../../../storage/maintenance/examination.js";
import { prepareStart, StoreDraft } from "../../../../storage/maintenance/store-draft.js";
import { fileFlushed, flushFolder, removePath, replaceFile, unlessHeld } from "../../../../storage/system.js";
import type { Restored, RestoreOptions } from "../../../api/cluster/backups.js";
import type { Task } from "../../../api/cluster/repair.js";
import type { Shape } from "../../../api/cluster/shape.js";
import { AyesError } from "../../../api/errors.js";
import { compact } from "../../../support/defined-properties.js";
import { VERSION } from "../../../support/version.js";
import { checkShapeOptions, makeFolder, RESTORING_FILE, SHAPE_FILE } from "../../data-folder/cluster-file.js";
import { lockFolder } from "../../data-folder/lock-file.js";
import { NOTE_COPY } from "../../data-folder/lock-note.js";
import { orDiskFull } from "../../data-folder/room-for-copy.js";
import { markRequired } from "../../data-folder/token-file.js";
import { writeRules } from "../../validators/validators.js";
import { logOf } from "../coordinator-log.js";
import type { BackupEntry, Beginning } from "./backup-format.js";
import { entriesOf, verifyBackup } from "./verified-backup.js";

type Drafts = readonly { node: NodeId; draft: StoreDraft }[];

/** Names that an empty folder may have. */
const NOTHING = new Set(["lock", `lock${NOTE_COPY}`, "lost+found"]);
/** Names of what an interrupted restore leaves. */
const DRAFTS = /^(nodes|tokens-required|(validators|restoring)\.json(\.draft)?)$/;

/** Rejects with `damaged-backup` or `other-version` for a bad backup, `invalid` for a folder that holds anything. */
export async function restore(file: string, target: string, options: RestoreOptions, task: Task): Promise<Restored> {
  checkShapeOptions(options);
  const folder = resolvePath(target);
  requireFree(folder);
  task.what = "verify";
  const { beginning, keys, files } = await verifyBackup(file, task);
  task.what = "restore";
  const shape = shapeFor(beginning.shape, options);
  const isNew = !existsSync(folder);
  makeFolder(folder);
  const unlock = lockFolder(folder, undefined, { isRestore: true });
  try {
    // Another restore may have completed meanwhile, and its files must not be cleared.
    requireFree(folder);
  } catch (error) {
    unlock();
    throw error;
  }
  try {
    clear(folder);
    writeDurably(folder, RESTORING_FILE, `${JSON.stringify(shape, undefined, 2)}\n`);
    await build(file, folder, shape, task);
    // From here on it is a cluster.
    replaceFile(join(folder, RESTORING_FILE), join(folder, SHAPE_FILE));
    flushFolder(folder);
  } catch (error) {
    const named = orDiskFull(error, folder, "Nothing was restored");
    clear(folder);
    unlock();
    if (isNew) unlessHeld(() => rmdirSync(folder));
    throw named;
  }
  unlock();
  const { cluster, replicas } = shape;
  const { takenAt, requiresTokens = false } = beginning;
  return { cluster, source: beginning.shape.cluster, takenAt, replicas, keys, files, requiresTokens };
}

/** Allows an empty folder, and one with an interrupted restore. */
function requireFree(folder: string): void {
  const found = existsSync(folder) ? readdirSync(folder).filter((name) => !NOTHING.has(name)) : [];
  const isLeft = found.every((name) => DRAFTS.test(name)) && found.some((name) => name.startsWith(RESTORING_FILE));
  if (found.length === 0 || isLeft) return;
  throw new AyesError("invalid", `${folder} is not empty`, {
    next: "restore into a new folder, or empty this one first",
  });
}

function clear(folder: string): void {
  for (const name of readdirSync(folder)) {
    if (DRAFTS.test(name)) removePath(join(folder, name));
  }
}

/** The nodes keep their names. */
function shapeFor(before: Shape, { replicas: count = before.replicas.length, membership }: RestoreOptions): Shape {
  const replicas = before.replicas.slice(0, count);
  for (let number = 1; replicas.length < count; number += 1) {
    if (!before.replicas.includes(`n${number}`)) replicas.push(`n${number}`);
  }
  const cluster = randomBytes(8).toString("hex");
  const shape = { ...before, version: VERSION, cluster, replicas };
  if ((membership ?? before.membership) === "up-set") {
    return { ...shape, membership: "up-set", protocol: "3pc", coordinators: replicas };
  }
  return before.membership === "all" ? shape : { ...shape, membership: "all", protocol: "2pc", coordinators: ["c1"] };
}

async function build(file: string, folder: string, shape: Shape, task: Task): Promise<void> {
  const { replicas, coordinators, cluster } = shape;
  const folderOf = (node: NodeId) => join(folder, "nodes", node);
  makeFolder(join(folder, "nodes"));
  const names = [...new Set([...coordinators, ...replicas])];
  const drafts = names.map((node) => ({ node, draft: new StoreDraft(folderOf(node)) }));
  const contents = new ContentWriter(replicas.map(folderOf));
  const beginning = await fill(entriesOf(file, task), shape, drafts, contents).catch(async (error: unknown) => {
    for (const { draft } of drafts) draft.abandon();
    await contents.abandon();
    throw error;
  });
  const { clock, epoch } = beginning;
  // Positions of the old cluster mean nothing here, and none of its changes is kept.
  const come = { epoch, reach: { clock, begin: 0 }, left: clock, placed: 0 };
  for (const { node, draft } of drafts) draft.finish({ cluster, node }, come);
  for (const node of names) prepareStart(folderOf(node));
  markRequired(folder, beginning.requiresTokens === true);
  const rules = Object.entries(beginning.validators).filter(([node]) => replicas.includes(node));
  if (rules.length > 0) writeRules(folder, Object.fromEntries(rules));
  flushFolder(join(folder, "nodes"));
}

/** Writes all entries, and resolves with the first one. */
async function fill(
  entries: AsyncIterable<BackupEntry>,
  shape: Shape,
  drafts: Drafts,
  contents: ContentWriter,
): Promise<Beginning> {
  let beginning: Beginning | undefined;
  const further: EndRecord[][] = [];
  for await (const entry of entries) {
    if (entry.kind === "begin") beginning = entry;
    else if (entry.kind === "rows") putRows(drafts, shape, entry.rows);
    else if (entry.kind === "further-ends") further.push(entry.ends);
    else if (entry.kind === "ends") {
      // The further ends come first, so the new cluster forgets the coordinator's aborts before any commit.
      const ends = merged([...further.flat(), ...entry.ends]).map((end) => concluded(end, shape));
      putLogs(drafts, shape, { ends, horizon: entry.horizon });
    } else await contents.take(entry);
  }
  if (beginning) return beginning;
  throw new AyesError("damaged-backup", "the backup has no header");
}

/** MEM8. A coordinator holds no data, but it needs the hashes of forgotten ids. */
function putRows(drafts: Drafts, { replicas }: Shape, rows: Parameters<StoreDraft["putData"]>[0]): void {
  for (const { node, draft } of drafts) {
    const own = replicas.includes(node) ? rows : rows.filter(isOfNode);
    if (own.length > 0) draft.putData(own);
  }
}

function putLogs(drafts: Drafts, shape: Shape, remembered: Remembered): void {
  for (const { node, draft } of drafts) draft.put("log", logOf(node, shape, remembered));
}

/** Returns one record for each id. A later record of an id overrides only the fields that it has. */
function merged(ends: readonly (EndRecord | Forced)[]): (EndRecord | Forced)[] {
  const byId = new Map<TxnId, EndRecord | Forced>();
  for (const end of ends) byId.set(end.txn, { ...byId.get(end.txn), ...end });
  return [...byId.values()];
}

/** A forced outcome counts, since the data follow it. The fingerprint tells a repeated request from another one under the same id. */
function concluded(end: EndRecord | Forced, shape: Shape): Concluded {
  const { txn, attempt, outcome, position } = end;
  const { why, way, fingerprint, membership: own } = end as Partial<Concluded>;
  // An up-set answers for every id by three-phase commit, which has the fingerprint in another field.
  const membership = own ?? (shape.membership === "up-set" && fingerprint !== undefined ? { fingerprint } : undefined);
  return { kind: "concluded", txn, attempt, outcome, ...compact({ position, why, way, fingerprint, membership }) };
}

/** Writes the bytes of files to every replica, each file durably before the next begins. */
class ContentWriter {
  readonly #folders: readonly string[];
  #file: { handle: FileHandle; name: string } | undefined;

  /** The folders of the replicas. */
  constructor(nodes: readonly string[]) {
    this.#folders = nodes.map(contentsFolder);
  }

  async take(entry: BackupEntry): Promise<void> {
    if (entry.kind === "bytes") await this.#file?.handle.appendFile(entry.bytes);
    else await this.#finish();
    if (entry.kind !== "content") return;
    const [first = ""] = this.#folders;
    await mkdir(first, { recursive: true, mode: 0o700 });
    this.#file = { handle: await open(join(first, entry.digest), "wx", 0o600), name: entry.digest };
  }

  /** Windows cannot remove the folder of an open file. */
  async abandon(): Promise<void> {
    await this.#file?.handle.close().catch(() => undefined);
  }

  /** Copies the file to the other replicas, which takes no space where the file system can share it. */
  async #finish(): Promise<void> {
    if (!this.#file) return;
    const { handle, name } = this.#file;
    this.#file = undefined;
    await handle.sync().finally(() => handle.close());
    const [first = "", ...others] = this.#folders;
    flushFolder(first);
    for (const folder of others) {
      await mkdir(folder, { recursive: true, mode: 0o700 });
      await copyFile(join(first, name), join(folder, name), constants.COPYFILE_FICLONE);
      await fileFlushed(join(folder, name));
      flushFolder(folder);
    }
  }
}
