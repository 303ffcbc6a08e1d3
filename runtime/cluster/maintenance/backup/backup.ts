/** Makes the entries of a backup: all rows of one moment, then the ends of transactions, then the bytes of files. */

import { type FileRow, pathIn } from "../../../../actors/data/file.js";
import { VIEW_KEY } from "../../../../actors/membership/view.js";
import { decodeStored } from "../../../../storage/codec.js";
import type { RowPage } from "../../../../storage/maintenance/settled-snapshot.js";
import type { Task } from "../../../api/cluster/repair.js";
import type { Shape } from "../../../api/cluster/shape.js";
import { AyesError } from "../../../api/errors.js";
import type { Content } from "../../../encoding/file-contents.js";
import { FOLDER_ROWS } from "../../../encoding/hidden-keys.js";
import { VERSION } from "../../../support/version.js";
import { requiresTokens } from "../../data-folder/token-file.js";
import type { ExpiryClock } from "../../expiry/clock.js";
import { FolderKeeper } from "../../files/keeper.js";
import { VerifiedContent } from "../../files/verified.js";
import { readRules } from "../../validators/validators.js";
import { BACKUP_FORMAT, type BackupEntry, type Beginning } from "./backup-format.js";
import { type Moment, type MomentParts, takeMoment } from "./cluster-snapshot.js";
import { furtherEnds } from "./further-ends.js";

export type BackupParts = MomentParts & { folder: string; task: Task; expiryClock: ExpiryClock };

export async function* backupOf(parts: BackupParts): AsyncGenerator<BackupEntry> {
  // A later date could hide a key whose time to live was extended after the moment.
  const date = parts.expiryClock.now();
  const moment = await takeMoment(parts);
  try {
    const { folder, shape, supervisor, task } = parts;
    const children = supervisor.children();
    const epoch = Math.max(...children.map((child) => child.epoch ?? child.spec.sinceEpoch ?? 0));
    yield { ...beginningOf(moment, folder, shape, epoch), date };
    const replicas = [moment.source, ...shape.replicas.filter((node) => node !== moment.source)];
    const keepers = replicas.flatMap((node) => {
      const child = children.find(({ spec }) => spec.self === node);
      return child ? [new FolderKeeper(node, child.spec.folder)] : [];
    });
    for await (const entry of entriesAfter(moment, keepers, task)) {
      if (entry.kind === "ends") yield* furtherEnds(entry.ends, moment, parts);
      yield entry;
    }
  } finally {
    await moment.close();
  }
}

/** The entries after the header. The bytes of a file come from the first of the `keepers` that has them intact. */
export async function* entriesAfter(
  { examiner, size, committed }: Pick<Moment, "examiner" | "size" | "committed">,
  keepers: readonly FolderKeeper[],
  task: Task,
): AsyncGenerator<BackupEntry> {
  task.of = size;
  const contents = new Map<string, Content>();
  let rows = 0;
  for (let page = await examiner.settled(committed); page; page = await examiner.settled(committed)) {
    const own = page.filter(isData);
    for (const row of own) noteContent(row, contents);
    rows += own.length;
    task.done += page.length;
    yield { kind: "rows", rows: own };
  }
  const { ends, horizon = null } = await examiner.remembered(committed);
  yield { kind: "ends", ends, horizon };
  yield* bytesOf(contents, keepers, task);
  yield { kind: "end", rows, contents: contents.size };
}

export function beginningOf(
  { takenAt, clock }: Pick<Moment, "takenAt" | "clock">,
  folder: string,
  shape: Shape,
  epoch: number,
): Beginning {
  const written = { kind: "begin", format: BACKUP_FORMAT, version: VERSION, takenAt } as const;
  const settings = { validators: readRules(folder), requiresTokens: requiresTokens(folder) };
  return { ...written, shape: shapeOf(shape), clock, epoch, ...settings };
}

/** The fields of `cluster.json`. */
function shapeOf({ cluster, coordinators, replicas, protocol, membership }: Shape): Shape {
  return { format: 1, cluster, coordinators, replicas, protocol, membership, complete: true };
}

/** Leaves out the members and the attached folders, which belong to this cluster alone. */
function isData({ key }: RowPage[number]): boolean {
  if (key[0] !== 0) return true;
  const name = Buffer.from(key).toString();
  return name !== VIEW_KEY && !name.startsWith(FOLDER_ROWS);
}

function noteContent({ key, value }: RowPage[number], contents: Map<string, Content>): void {
  if (key[0] !== 0) return;
  const name = Buffer.from(key).toString();
  if (pathIn(name) === undefined) return;
  const row = JSON.parse(String(decodeStored(name, value)?.value)) as FileRow;
  if (row.chunks !== undefined) contents.set(row.digest, row);
}

async function* bytesOf(
  contents: ReadonlyMap<string, Content>,
  keepers: readonly FolderKeeper[],
  task: Task,
): AsyncGenerator<BackupEntry> {
  const total = [...contents.values()].reduce((sum, { size }) => sum + size, 0);
  Object.assign(task, { done: 0, of: total, unit: "bytes" });
  for (const content of contents.values()) {
    const { digest, size } = content;
    yield { kind: "content", digest, size };
    const bytes = new VerifiedContent(content, keepers, () => undefined);
    try {
      for (let position = 0; position < size;) {
        const chunk = await bytes.read(position).catch((error: unknown) => {
          if (error instanceof AyesError && error.code === "unavailable") throw error;
          const detail = `no replica has an intact copy of the file with digest ${digest}`;
          const next = "run `ayes verify` to find the damaged file";
          throw new AyesError("corrupt-data", detail, { next });
        });
        yield { kind: "bytes", bytes: chunk };
        position += chunk.length;
        task.done += chunk.length;
      }
    } finally {
      await bytes.close();
    }
  }
}
