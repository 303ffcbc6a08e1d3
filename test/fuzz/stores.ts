/** A real store into whose log somebody has written: it is refused when it is opened or replayed, or lived with. */

import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Broken } from "../../actors/protocol.js";
import { openEnvironment } from "../../storage/lmdb/environment.js";
import { openLmdb } from "../../storage/open-lmdb.js";
import { concluded, put } from "../contract/records.js";
import { demand } from "./campaign.js";

const IDENTITY = { cluster: "abc", node: "n1" };
/** The row of the log that is replaced. */
const ROW = 7;
const COMMITS = 10;

export class DamagedStore {
  readonly #folder = mkdtempSync(join(tmpdir(), "ayes-fuzz-"));

  constructor() {
    const store = openLmdb({ folder: join(this.#folder, "whole"), identity: IDENTITY, create: true });
    Array.from(store.replay());
    for (let commit = 1; commit <= COMMITS; commit += 1) {
      store.commit({ records: [concluded(`t${commit}`)], writes: [put(`k${commit}`, `"${commit}"`)] });
    }
    store.close();
  }

  judge(row: Buffer): void {
    const folder = join(this.#folder, "damaged");
    cpSync(join(this.#folder, "whole"), folder, { recursive: true });
    const { root, log } = openEnvironment(folder, "write");
    log.putSync(ROW, row);
    root.close();
    try {
      const store = openLmdb({ folder, identity: IDENTITY, create: false });
      try {
        const txns = Array.from(store.replay(), (record) => ("txn" in record ? record.txn : ""));
        demand(txns.includes("t1") && txns.includes(`t${COMMITS}`), "records beside it are gone");
        demand(store.get("k1")?.value === '"1"', "data is gone");
      } finally {
        store.close();
      }
    } catch (error) {
      if (!(error instanceof Broken)) throw error;
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  }

  close(): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
