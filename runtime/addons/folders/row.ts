/**
 * Reads and changes the row of an attached folder in the cluster. Its version is the transaction that changed the folder last, and every
 * transaction that needs the folder requires a version of it: so the cluster decides for the folder, and orders its
 * transactions, and always knows how the last one ended.
 */

import type { Check, ClientOperation, Key, Stored, TxnId } from "../../../actors/transaction.js";
import { Deadline } from "../../async/deadline.js";
import type { RowGround } from "../../cluster/addons.js";
import { FOLDER_ROWS } from "../../encoding/hidden-keys.js";
import type { Intent } from "./intent.js";

/** How long one question waits: a program that needs a folder in doubt learns it soon. */
const PATIENCE_MS = 1000;

export class FolderRow {
  readonly #key: Key;
  readonly #ground: RowGround;

  constructor(id: string, ground: RowGround) {
    this.#key = FOLDER_ROWS + id;
    this.#ground = ground;
  }

  /** The version; `null` when no transaction has changed the folder yet. Waits for one that is undecided. */
  async version(): Promise<string | null> {
    return (await this.#read())?.version ?? null;
  }

  /** Requires that the folder has this version. */
  unchangedSince(version: string | null): Check {
    return version === null ? { key: this.#key, is: "absent" } : { key: this.#key, is: "version", version };
  }

  /** Changes the version. */
  changed(files: number): ClientOperation {
    return { op: "put", key: this.#key, value: JSON.stringify({ files }) };
  }

  /**
   * Finds out how a transaction ended that the folder has promised, and the version. If it is undecided, it is ruled out by a
   * change of the version that it requires, unless it commits first. Undefined when that cannot be known now.
   */
  async decide({ txn, prior }: Intent): Promise<{ committed: boolean; version: string | null } | undefined> {
    const row = await this.#read();
    const version = row?.version ?? null;
    if (version === txn) return { committed: true, version };
    if (row !== undefined && ruledOutBy(row) === txn) return { committed: false, version };
    if (version !== prior) return undefined;
    const ruledOut = await this.#ground.run({
      id: undefined,
      protocol: undefined,
      deadline: new Deadline(PATIENCE_MS),
      operations: [{ op: "put", key: this.#key, value: JSON.stringify({ ruledOut: txn }) }],
      checks: [this.unchangedSince(prior)],
    });
    return ruledOut.outcome === "committed" ? { committed: false, version: ruledOut.txn } : undefined;
  }

  async #read(): Promise<Stored | undefined> {
    const { values } = await this.#ground.ask({
      keys: [this.#key],
      consistency: "linearizable",
      replica: undefined,
      deadlineMs: PATIENCE_MS,
    });
    return values[0];
  }
}

function ruledOutBy({ value }: Stored): TxnId | undefined {
  return (JSON.parse(String(value)) as { ruledOut?: TxnId }).ruledOut;
}
