/** Loads the engine only for commands that need it, so that help and mistakes are answered fast. */

import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { isStoreUrl } from "../../runtime/addons/databases/urls.js";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import { OPEN_RULES, type OpenOptions } from "../../runtime/api/cluster/open-options.js";
import type { Task, Verification } from "../../runtime/api/cluster/repair.js";
import { AyesError, withoutAdvice } from "../../runtime/api/errors.js";
import { liveNoteIn } from "../../runtime/cluster/data-folder/lock-note.js";
import { printable } from "../../runtime/diagnostics/warnings.js";
import type { UrlEngine, UrlOptions } from "../../runtime/open-url.js";
import type { EngineStore } from "../../runtime/transactions/store.js";
import { certificateIn, credentialsFor } from "./credentials.js";
import { isUrl, placeOf } from "./place.js";
import { Problem } from "./problem.js";
import { requireSchemaFits, schemaFor } from "./schema.js";

export type { OpenOptions };

type OpenFlags = OpenOptions & { retain?: number; retainChanges?: number };

/** Opens a cluster in this process. `internal` holds the options that no flag sets. */
export async function open(flags: OpenFlags, internal: Record<symbol, true> = {}): Promise<ReturningCluster> {
  return (await import("../../runtime/client.js")).open({ ...openOptionsIn(flags), ...internal, aborts: "return" });
}

/** `registerCa` is a file here, and the other flags of a command may be among the options. */
export function openOptionsIn({ registerCa: file, retain, retainChanges, ...flags }: OpenFlags): OpenOptions {
  if (retain !== undefined) flags.settings = { ...flags.settings, retainedOutcomes: retain };
  if (retainChanges !== undefined) flags.settings = { ...flags.settings, retainedChanges: retainChanges };
  const trusted = file === undefined ? {} : { registerCa: certificateIn(file) };
  const options = Object.fromEntries(Object.entries(flags).filter(([name]) => Object.hasOwn(OPEN_RULES, name)));
  return { ...options, ...trusted };
}

/** Connects to a running cluster, or to keys in etcd or a database. Loads less than `open`. */
export async function connect(url: string): Promise<ReturningCluster> {
  if (isStoreUrl(url)) return (await import("../../runtime/open-url.js")).openAsCluster(url, optionsFor(url));
  return (await import("../../runtime/connect-link.js")).connectLink(url, credentialsFor(url));
}

export function optionsFor(url: string): UrlOptions {
  const { token: _, ...certificates } = credentialsFor(url);
  return { ...certificates, schema: schemaFor(url), warn: printWarning };
}

export function printWarning(message: string): void {
  process.stderr.write(`warning: ${printable(message)}\n`);
}

type UseStore<T> = (store: EngineStore, engine: UrlEngine) => Promise<T>;

/** When missing tables are created. With `never`, a database without keys is refused. */
type Creation = "on-open" | "on-write" | "never";

/** Runs something on keys in etcd or a database. */
export async function withStore<T>(url: string, use: UseStore<T>, creation: Creation = "on-open"): Promise<T> {
  const { openEngine, requireTables } = await import("../../runtime/open-url.js");
  const stores = await import("../../runtime/transactions/store.js");
  const engine = await openEngine(url, optionsFor(url), creation !== "on-open");
  const store = new stores.EngineStore(engine);
  try {
    if (creation === "never") await requireTables(engine);
    return await use(store, engine);
  } finally {
    await store.close();
  }
}

/** Verifies a data folder that is not in use. */
export async function verifyFolder(folder: string, task: Task): Promise<Verification> {
  return (await import("../../runtime/cluster/maintenance/verify.js")).verifyFolder(folder, task);
}

/** What a folder needs to be opened, if its decisions are in a register. */
export type RegisterFlags = Pick<OpenOptions, "register" | "registerCa">;

/** Runs something on a running cluster, or on one in a folder, which is open for as long as that takes. */
export async function withCluster<T>(
  place: string | undefined,
  use: (cluster: ReturningCluster) => Promise<T>,
  flags: RegisterFlags = {},
  call?: string,
): Promise<T> {
  const cluster =
    place === undefined || isUrl(place) ? await connect(placeOf(place)) : await openFolder(resolve(place), flags, call);
  try {
    return await use(cluster);
  } finally {
    await cluster.close();
  }
}

/** The bytes of a backup, and the progress of taking it. */
export type BackupSource = { backup(): AsyncIterable<Uint8Array>; task(): Promise<Task | undefined> };

/** Like `withCluster`, but `place` may also be the folder of one replica. */
export async function withBackupSource<T>(
  place: string | undefined,
  use: (source: BackupSource) => Promise<T>,
  flags: RegisterFlags,
): Promise<T> {
  if (place !== undefined && !isUrl(place) && existsSync(join(place, "node.json"))) {
    const { salvage } = await import("../../runtime/cluster/maintenance/backup/salvage.js");
    const task: Task = { what: "backup", done: 0, of: 0 };
    return use({ backup: () => salvage(place, task, printWarning), task: async () => task });
  }
  const sourceOf = (cluster: ReturningCluster): BackupSource => ({
    backup: () => cluster.backup(),
    task: async () => (await cluster.status()).tasks?.find(({ what }) => what === "backup"),
  });
  return withCluster(place, (cluster) => use(sourceOf(cluster)), flags, "app.backup()");
}

/** An embedded cluster has no URL. `call` is what its application can use in place of the command. */
export function folderInUse(error: AyesError, folder: string, call?: string): Problem {
  const url = liveNoteIn(folder)?.url;
  if (url) return new Problem(`${withoutAdvice(error)}. Pass the cluster's URL instead: ${url}`);
  const embedded = call ? `call \`${call}\` in that application, or stop it first` : "stop it first";
  return new Problem(
    `${withoutAdvice(error)}. If an application has opened the folder, ${embedded}. If a server has, use that server's address`,
  );
}

async function openFolder(
  folder: string,
  { register, registerCa }: RegisterFlags,
  call?: string,
): Promise<ReturningCluster> {
  requireSchemaFits(folder);
  const { requireCluster } = await import("../../runtime/cluster/maintenance/folder-checks.js");
  requireCluster(folder);
  // The folder does not record its server's retention, and the default could be shorter.
  const keepAll = { retain: Number.MAX_SAFE_INTEGER, retainChanges: Number.MAX_SAFE_INTEGER };
  return open({ data: folder, register, registerCa, autoRepair: false, ...keepAll }).catch((error: unknown) => {
    if (!(error instanceof AyesError) || error.code !== "in-use") throw error;
    throw folderInUse(error, folder, call);
  });
}
