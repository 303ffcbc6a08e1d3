/** PGlite as a store of transactions, in a folder. */

import { rmSync } from "node:fs";
import type { PGlite } from "@electric-sql/pglite";
import { participantContract, pglite } from "../../../../../runtime/client.js";
import { NO_PGLITE, newPgliteFolder } from "../../../../servers/pglite-folder.js";
import { t } from "../../../../tap.js";
import { startProgram } from "../../../participants/promising-program.js";
import { openPglite, read, readBeside, write } from "./pglite-entries.js";

/** A start takes a second of processor time, and more on a busy machine. */
const PATIENCE_MS = 300_000;

const folder = await newPgliteFolder();
const ENTRIES = new URL("./pglite-entries.js", import.meta.url);
/** Open as long as it can be. */
let opened: PGlite | undefined;

async function db(): Promise<PGlite> {
  opened ??= await openPglite(folder);
  return opened;
}

async function close(): Promise<void> {
  await opened?.close();
  opened = undefined;
}

t.teardown(async () => {
  await close();
  rmSync(folder, { recursive: true, force: true });
});

t.test("keeps the contract", { skip: NO_PGLITE }, async (t) => {
  participantContract((name, work) => t.test(name, work), {
    isExclusive: true,
    patienceMs: PATIENCE_MS,
    open: async () => ({ participant: pglite(await db()), close: async () => undefined }),
    write,
    read,
    outside: {
      write: async (name, text) => write(await db(), name, text),
      read: async (name) => readBeside(await db(), name),
    },
    fail: (tx) => tx.query("select nothing"),
    start: async (branch, name, text) => {
      await close();
      return startProgram(ENTRIES, folder, branch, name, text);
    },
    unfit: async () => {
      await close();
      const unfit = await openPglite(folder, 0);
      const findings = await pglite(unfit).check();
      await unfit.close();
      return { findings, setting: "max_prepared_transactions" };
    },
  });
});
