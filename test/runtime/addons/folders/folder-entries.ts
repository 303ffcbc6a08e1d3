/** Entries of the contract as files of an attached folder, whose cluster can say nothing: the contract decides. */

import { mkdirSync, statSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { AttachedFolder } from "../../../../runtime/addons/folders/attached-folder.js";
import { FolderBranch } from "../../../../runtime/addons/folders/branch.js";
import { FolderDraft } from "../../../../runtime/addons/folders/draft.js";
import { readIntent } from "../../../../runtime/addons/folders/intent.js";
import { Layout, missing } from "../../../../runtime/addons/folders/layout.js";
import { FolderStagings } from "../../../../runtime/addons/folders/staging.js";
import type { TransactionFolder } from "../../../../runtime/api/folders.js";
import type {
  BranchId,
  CustomParticipant,
  Ending,
  Finding,
  OpenedParticipant,
  PreparedBranch,
} from "../../../../runtime/client.js";
import type { RowGround } from "../../../../runtime/cluster/addons.js";
import { timeLimit } from "../../../limits.js";

export type FolderPlace = { dir: string; scope: string; store: string };

const SILENT: RowGround = {
  ask: async () => ({ values: [undefined], pages: [], replica: "n1", waited: false, position: 0 }),
  run: async ({ id = "" }) => ({ outcome: "unknown", txn: id, why: { code: "timeout", detail: "nobody answers" } }),
};

export async function open({
  dir,
  scope,
  store,
}: FolderPlace): Promise<OpenedParticipant<TransactionFolder, CustomParticipant<TransactionFolder>>> {
  const place = join(dir, scope);
  mkdirSync(place, { recursive: true });
  const mark = { cluster: scope, id: store };
  const layout = new Layout(place);
  await AttachedFolder.claim(layout, mark);
  const folder = new AttachedFolder(store, layout, mark, SILENT);
  await folder.open();
  return { participant: new FolderParticipant(folder), close: () => folder.close() };
}

export function write(folder: TransactionFolder, name: string, text: string): Promise<void> {
  return folder.write(name, text);
}

/** Entries as other programs find them. */
export function outside(dir: string) {
  return {
    write: (name: string, text: string) => writeFile(join(dir, name), text),
    read: (name: string) => readFile(join(dir, name), "utf8").catch(missing),
  };
}

class FolderParticipant implements CustomParticipant<TransactionFolder> {
  readonly #folder: AttachedFolder;

  constructor(folder: AttachedFolder) {
    this.#folder = folder;
  }

  async begin({ txn }: BranchId, { deadlineMs }: { deadlineMs: number }): Promise<FolderBranch> {
    const late = new Promise((_, reject) => {
      setTimeout(() => reject(new Error("another transaction changes the folder")), deadlineMs).unref();
    });
    // One transaction at a time has a folder.
    await Promise.race([this.#folder.ready(), late]);
    return new FolderBranch(new FolderDraft(this.#folder, new FolderStagings()), txn);
  }

  async prepared(scope: string): Promise<PreparedBranch[]> {
    const { name, layout, mark } = this.#folder;
    const intent = scope === mark.cluster ? await readIntent(layout) : undefined;
    // A concurrent recovery can remove the intent after it has been read.
    const since = statSync(join(layout.own, "intent.json"), { throwIfNoEntry: false })?.mtimeMs;
    return intent && since !== undefined ? [{ scope, txn: intent.txn, store: name, since }] : [];
  }

  async end({ scope, txn, store }: BranchId, ending: Ending): Promise<void> {
    const { name, mark } = this.#folder;
    if (scope !== mark.cluster || store !== name) return;
    // It may be asking its silent cluster just now.
    const inTime = timeLimit("the folder has ended the transaction");
    while ((await this.prepared(scope)).some((branch) => branch.txn === txn) && inTime())
      await this.#folder.conclude(txn, ending);
  }

  async check(): Promise<Finding[]> {
    const { state, reason = "" } = await this.#folder.status();
    return state === "unavailable" ? [{ prevents: true, says: reason, next: "put the folder back" }] : [];
  }
}
