/** Changes files of a cluster in one transaction that depends on the files that are there. */

import { setTimeout as sleep } from "node:timers/promises";
import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import { AyesError } from "../../../../runtime/api/errors.js";
import type { FileStat, ListFilesQuery, TransactionFiles } from "../../../../runtime/api/files.js";
import { LIMITS } from "../../../../runtime/api/limits.js";
import type { FileOperation } from "../../../../runtime/api/operations.js";
import { mayPass, retryBackoffMs } from "../../../../runtime/engines/retries.js";
import { Attempt } from "../../../../runtime/transactions/attempt.js";
import { Stagings } from "../../../../runtime/transactions/files/stagings.js";
import { textbookOn } from "../../../../runtime/transactions/textbook.js";
import { checkPath } from "../../../../runtime/validation/file-paths.js";
import { Problem } from "../../../terminal/problem.js";
import type { Ending } from "../transaction.js";
import { ownFolderIn, type Skipped } from "./folder.js";

/** Attempts, while others change the same files. */
const TRIES = 12;
const COMMIT_MS = 120_000;

export type Files = ReadonlyMap<string, FileStat>;

/** Decides on operations for the files that are there. */
export type Decide = (there: Files) => Promise<FileOperation[]>;

/** Lists files with these prefixes and commits what `decide` returns for them. Begins again when they have changed. */
export async function changeFiles(
  cluster: ReturningCluster,
  prefixes: readonly string[],
  decide: Decide,
): Promise<Ending> {
  for (let tries = 1; ; tries += 1) {
    const attempt = new Attempt((query) => cluster.snapshot(query), new Stagings(async () => cluster.traffic));
    const ending = await runOnce(cluster, attempt, prefixes, decide);
    const isPassing = ending.outcome === "aborted" && mayPass(ending.why, attempt.content.read);
    if (!isPassing || tries === TRIES) return ending;
    await sleep(retryBackoffMs(tries));
  }
}

/** Lists files as they were at one moment. */
export async function listFiles(cluster: ReturningCluster, prefix: string): Promise<Files> {
  let found: Files = new Map();
  const ending = await changeFiles(cluster, [prefix], async (there) => {
    found = there;
    return [];
  });
  requireCommitted(ending);
  return found;
}

/** Throws the reason when a transaction did not commit. */
export function requireCommitted(ending: Ending | undefined): void {
  if (!ending || ending.outcome === "committed") return;
  throw new AyesError(ending.why.code, ending.why.detail, ending.why);
}

/** Files below a prefix, without those of attached folders: no copy reads, writes or deletes them. */
export function filesBelow(prefix: string, there: Files): { files: Files; skipped: readonly Skipped[] } {
  const files = new Map<string, FileStat>();
  const own = new Set<string>();
  for (const [path, file] of there) {
    if (!path.startsWith(prefix)) continue;
    const folder = ownFolderIn(path.slice(prefix.length));
    if (folder === undefined) files.set(path, file);
    else own.add(folder);
  }
  return { files, skipped: [...own].map((path) => ({ path, why: "belongs to an attached folder" })) };
}

/** The prefix of all paths in a folder of the cluster; empty for the folder of all files. */
export function prefixOf(path: string): string {
  const name = path.replace(/\/$/, "");
  return name === "" ? "" : `${checkPath(name)}/`;
}

async function runOnce(cluster: ReturningCluster, attempt: Attempt, prefixes: readonly string[], decide: Decide) {
  try {
    const there = new Map<string, FileStat>();
    for (const prefix of prefixes) for await (const file of filesIn(attempt.files, prefix)) there.set(file.path, file);
    for (const operation of await decide(there)) attempt.write(operation);
  } catch (error) {
    if (attempt.flaw) return { outcome: "aborted", why: attempt.flaw } satisfies Ending;
    throw error;
  }
  return commit(cluster, attempt);
}

async function* filesIn(files: Pick<TransactionFiles, "list">, prefix: string): AsyncIterable<FileStat> {
  for (let query: ListFilesQuery | undefined = { prefix, limit: LIMITS.pageEntries }; query;) {
    const page = await files.list(query);
    yield* page.files;
    query = page.next;
  }
}

async function commit(cluster: ReturningCluster, attempt: Attempt): Promise<Ending> {
  if (attempt.onlyReads) return { outcome: "committed" };
  const { read, written } = attempt.content;
  if (written.length > LIMITS.fileOperations) {
    throw new TooMuch(
      `${written.length} files would change, but the limit for one transaction is ${LIMITS.fileOperations}. ${IN_PARTS}`,
    );
  }
  const options = { ...textbookOn(cluster), checks: read, deadlineMs: COMMIT_MS };
  try {
    return await cluster.transact(written, options);
  } catch (error) {
    if (!(error instanceof AyesError) || error.code !== "too-large") throw error;
    throw new TooMuch(`${error.message}. ${IN_PARTS}`);
  }
}

/** The files do not fit into one transaction, and nothing was written. */
export class TooMuch extends Problem {}

/** Advice when a folder does not fit into one transaction. */
export const IN_PARTS = "Copy the subfolders one at a time, or use --in-parts for a local folder";
