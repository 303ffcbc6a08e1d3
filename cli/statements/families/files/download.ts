/** Downloads files of a cluster: one, or all of a folder as they were at one moment. */

import { rm } from "node:fs/promises";
import { basename, dirname } from "node:path";
import type { Alias } from "../../../../runtime/addons/folders/disk-names.js";
import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import { AyesError } from "../../../../runtime/api/errors.js";
import type { FileReading, FileStat } from "../../../../runtime/api/files.js";
import { eachOf } from "../../../../runtime/async/each-of.js";
import { Problem } from "../../../terminal/problem.js";
import { type Files, filesBelow, listFiles } from "./change.js";
import { type Skipped, walk } from "./folder.js";
import { Landing } from "./landing.js";
import { digestOf, lookAt } from "./ordinary.js";
import type { Copied, Transfer } from "./transfer.js";

export type DownloadOptions = {
  /** Deletes what is in the folder of this computer and not in that of the cluster. */
  mirror?: boolean;
  transfer: Transfer;
};

const AT_ONCE = 8;
/** How often a file may have changed since the folder was listed. */
const TRIES = 5;

/**
 * All files are fetched before the first one is put in its place, and they are those of one moment: when one has changed
 * meanwhile, it begins again, with what it has. Files that are the same in both are not fetched.
 */
export async function downloadFolder(
  cluster: ReturningCluster,
  prefix: string,
  root: string,
  { mirror = false, transfer }: DownloadOptions,
): Promise<Copied> {
  const landing = await Landing.begin(root, mirror);
  const inbox = new Inbox(cluster, prefix, landing, transfer);
  try {
    const { there, skipped } = await inbox.fetch();
    const kept = new Set([...there.keys()].map((path) => path.slice(prefix.length)));
    const aliases = mirror ? await landing.aliasesOf([...kept]) : [];
    const { extra, ...more } = mirror ? await extraIn(root, kept, aliases) : { extra: [], skipped: [] };
    const written = inbox.waiting(there);
    const arrivals = written.map(([path, waiting]) => ({ waiting, path: path.slice(prefix.length) }));
    await landing.finish(arrivals, extra, aliases);
    return {
      written: written.length,
      same: there.size - written.length,
      deleted: extra.length,
      bytes: written.reduce((sum, [path]) => sum + (there.get(path)?.size ?? 0), 0),
      skipped: [...skipped, ...more.skipped],
    };
  } finally {
    await landing.end();
  }
}

/** Downloads one file, which replaces the one that is there. */
export async function downloadFile(reading: FileReading, target: string, transfer: Transfer): Promise<Copied> {
  try {
    await receiveAs(reading, target, transfer);
    return { written: 1, same: 0, deleted: 0, bytes: reading.size, skipped: [] };
  } finally {
    await reading.close();
  }
}

async function receiveAs(reading: FileReading, target: string, transfer: Transfer): Promise<void> {
  const root = dirname(target);
  const path = basename(target).normalize("NFC");
  if ((await lookAt(`${root}/`))?.kind !== "folder") {
    throw new Problem(`there is no local folder ${JSON.stringify(root)}`);
  }
  const landing = await Landing.begin(root);
  try {
    const obstacle = (await landing.obstacleTo(path)) ?? (await landing.obstaclesAmong([path]))[0];
    if (obstacle !== undefined) throw new Problem(obstacle);
    transfer.begin("receiving", reading.size);
    await landing.finish([{ waiting: await landing.receive(reading, transfer.add), path }]);
  } finally {
    await landing.end();
  }
}

/** Files that have been fetched, and wait to be put in their place. */
class Inbox {
  readonly #cluster: ReturningCluster;
  readonly #prefix: string;
  readonly #landing: Landing;
  readonly #transfer: Transfer;
  /** By path, with their versions. */
  readonly #fetched = new Map<string, { version: string; waiting: string }>();
  readonly #digests = new Map<string, string>();

  constructor(cluster: ReturningCluster, prefix: string, landing: Landing, transfer: Transfer) {
    this.#cluster = cluster;
    this.#prefix = prefix;
    this.#landing = landing;
    this.#transfer = transfer;
  }

  /** Fetches files that differ, until all of them are of one moment. */
  async fetch(): Promise<{ there: Files; skipped: readonly Skipped[] }> {
    const folder = JSON.stringify(`ayes:${this.#prefix}`);
    for (let tries = 0; tries < TRIES; tries += 1) {
      const { files: there, skipped } = filesBelow(this.#prefix, await listFiles(this.#cluster, this.#prefix));
      if (there.size === 0) throw new AyesError("not-found", `there are no files in ${folder}`);
      if (await this.#fetchAll(there)) return { there, skipped };
    }
    throw new Problem(`files in ${folder} kept changing during the copy. No local file was changed. Try again later`);
  }

  /** Places where the files wait that differ from those here. */
  waiting(there: Files): [path: string, waiting: string][] {
    return [...there].flatMap(([path, { version }]): [string, string][] => {
      const fetched = this.#fetched.get(path);
      return fetched?.version === version ? [[path, fetched.waiting]] : [];
    });
  }

  /** Resolves with false when a file has changed meanwhile. */
  async #fetchAll(there: Files): Promise<boolean> {
    await this.#requireRoom(there);
    const wanted: FileStat[] = [];
    for (const file of there.values()) {
      const isHere = this.#fetched.get(file.path)?.version === file.version;
      if (!isHere && !(await this.#isSame(file))) wanted.push(file);
    }
    await this.#landing.requireRights(wanted.map(({ path }) => path.slice(this.#prefix.length)));
    this.#transfer.begin(
      "receiving",
      wanted.reduce((sum, { size }) => sum + size, 0),
    );
    let isWhole = true;
    await eachOf(wanted, AT_ONCE, async (file) => {
      isWhole = (await this.#fetchOne(file)) && isWhole;
    });
    return isWhole;
  }

  async #fetchOne({ path, version }: FileStat): Promise<boolean> {
    const reading = await this.#cluster.files.read(path).catch((error: unknown) => {
      if (error instanceof AyesError && error.code === "not-found") return undefined;
      throw error;
    });
    if (!reading) return false;
    const waiting = reading.version === version && (await this.#landing.receive(reading, this.#transfer.add));
    await reading.close();
    if (!waiting) return false;
    const before = this.#fetched.get(path);
    if (before) await rm(before.waiting, { force: true });
    this.#fetched.set(path, { version, waiting });
    return true;
  }

  async #isSame({ path, size, digest }: FileStat): Promise<boolean> {
    const place = await this.#landing.placeOf(path.slice(this.#prefix.length));
    const here = await lookAt(place);
    if (here?.kind !== "file" || here.size !== size) return false;
    const known = this.#digests.get(place) ?? (await digestOf(place));
    this.#digests.set(place, known);
    return known === digest;
  }

  /** Throws before anything is fetched, and names all that is in the way. */
  async #requireRoom(there: Files): Promise<void> {
    const obstacles = new Set<string>();
    const paths = [...there.keys()].map((path) => path.slice(this.#prefix.length));
    for (const path of paths) {
      const obstacle = await this.#landing.obstacleTo(path);
      if (obstacle !== undefined) obstacles.add(`\n  ${obstacle}`);
    }
    for (const obstacle of await this.#landing.obstaclesAmong(paths)) obstacles.add(`\n  ${obstacle}`);
    if (obstacles.size > 0)
      throw new Problem(`no local file was changed. Remove these obstacles and try again:${[...obstacles].join("")}`);
  }
}

/** Lists files here that `mirror` deletes. Only ordinary files are deleted. */
async function extraIn(
  root: string,
  kept: ReadonlySet<string>,
  aliases: readonly Alias[],
): Promise<{ extra: string[]; skipped: Skipped[] }> {
  const { files, skipped } = await walk(`${root}/`);
  const renamed = new Map(aliases.map(({ existing, place }) => [existing.normalize("NFC"), place.normalize("NFC")]));
  // An alias names its parent by the parent's new name, so a path is translated from the outside in.
  const step = (parent: string, name: string): string => {
    const path = parent === "" ? name : `${parent}/${name}`;
    return renamed.get(path) ?? path;
  };
  const isKept = (path: string): boolean => kept.has(path.normalize("NFC").split("/").reduce(step, ""));
  return { extra: files.map(({ path }) => path).filter((path) => !isKept(path)), skipped };
}
