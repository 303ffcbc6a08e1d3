/** Uploads in a temporary folder, and ways to make their jobs due without waiting. */

import { existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative, sep } from "node:path";
import { until } from "../../../../cli/terminal/polling.js";
import { jobsIn } from "../../../../runtime/addons/jobs/jobs.js";
import type { Deletion } from "../../../../runtime/addons/uploads/deletions.js";
import { disk, type JobInfo, type ReturningStore, sqlite, type Uploads } from "../../../../runtime/client.js";
import { join as joinDatabases } from "../../../fixture.js";
import { openSqlite } from "../../../servers/sqlite-file.js";
import type { Test } from "../../../tap.js";

export const NOT_KEPT = { code: "not-found", message: /no provisional file/ };
export const ROLLBACK = new Error("rolled back on purpose");
export const png = (id: string): string => `pictures/${id}.png`;

const ROOT = mkdtempSync(join(tmpdir(), "ayes-uploads-"));
process.once("exit", () => rmSync(ROOT, { recursive: true, force: true }));
let count = 0;

export function temporaryFolder(): string {
  return mkdtempSync(join(ROOT, "case-"));
}

/** `file` is the path of the database. */
export async function inSqlite(t: Test): Promise<{ app: ReturningStore; file: string }> {
  const file = join(temporaryFolder(), "shop.db");
  const app = await joinDatabases({ db: sqlite(() => openSqlite(file)) });
  t.teardown(() => app.close());
  return { app, file };
}

export function jobsOf(app: ReturningStore, { name }: Pick<Uploads, "name">): Promise<JobInfo<Deletion>[]> {
  return app.queue<Deletion>(`ayes-uploads.${name}`).list({ state: "waiting", limit: 1000 });
}

/** Makes the deletions with these reasons due, and runs them. It stands for the time that would have to pass. */
export async function expire(app: ReturningStore, uploads: Uploads, ...reasons: Deletion["reason"][]): Promise<void> {
  await hasten(app, uploads, ...reasons);
  await uploads.sweep();
}

export async function hasten(
  app: ReturningStore,
  { name }: Pick<Uploads, "name">,
  ...reasons: Deletion["reason"][]
): Promise<void> {
  for (const { id, data } of await jobsOf(app, { name }))
    if (reasons.length === 0 || reasons.includes(data.reason))
      await jobsIn(app).sagas.operations.wake(`ayes-uploads.${name}`, id);
}

export class Scene {
  readonly app: ReturningStore;
  readonly folder: string;
  readonly uploads: Uploads;
  readonly queue: string;

  /** With `like`, it has the name and the folder of that scene. */
  constructor(app: ReturningStore, like?: Pick<Scene, "folder" | "uploads">) {
    count += 1;
    this.app = app;
    this.folder = like?.folder ?? join(temporaryFolder(), "files");
    this.uploads = app.uploads(like?.uploads.name ?? `set${count}`, disk(this.folder));
    this.queue = `ayes-uploads.${this.uploads.name}`;
  }

  async write(): Promise<string> {
    return (await this.uploads.write(png, "content")).key;
  }

  async kept(): Promise<string> {
    const key = await this.write();
    await this.uploads.keep(key);
    return key;
  }

  has(key: string): boolean {
    return existsSync(join(this.folder, key));
  }

  /** Includes partial files. */
  files(): string[] {
    const entries = readdirSync(this.folder, { recursive: true, withFileTypes: true });
    const files = entries.filter((entry) => entry.isFile() && entry.name !== ".ayes-uploads");
    return files.map((entry) => relative(this.folder, join(entry.parentPath, entry.name)).replaceAll(sep, "/")).sort();
  }

  expire(...reasons: Deletion["reason"][]): Promise<void> {
    return expire(this.app, this.uploads, ...reasons);
  }

  /** The files that are left when every deletion has run. */
  async survivors(): Promise<string[]> {
    await until("no deletion is left", async () => {
      await this.expire();
      const { waiting, running } = await this.app.queue(this.queue).counts();
      return waiting + running === 0;
    });
    return this.files();
  }
}

/** A source that delivers its second chunk when `release` is called. */
export function gated(first: Uint8Array = Buffer.from("first")): {
  source: AsyncIterable<Uint8Array>;
  reached: Promise<void>;
  release(): void;
} {
  const ends: (() => void)[] = [];
  const [reached, released] = [0, 1].map(() => new Promise<void>((resolve) => ends.push(resolve))) as [
    Promise<void>,
    Promise<void>,
  ];
  async function* chunks(): AsyncGenerator<Uint8Array> {
    yield first;
    ends[0]?.();
    await released;
    yield Buffer.from("second");
  }
  return { source: chunks(), reached, release: () => ends[1]?.() };
}
