/** What an application and its operator do on every bad day. Each piece of work throws if it fails or finds wrong data. */

import { deepStrictEqual } from "node:assert";
import { randomBytes } from "node:crypto";
import { tmpdir } from "node:os";
import { poll } from "../../../cli/terminal/polling.js";
import type { Store } from "../../../runtime/client.js";
import { runAyes } from "../../cli/ayes.js";

/** A file of two chunks. At 2 Mbit/s, each chunk takes longer than any limit for a silence. */
export const PHOTO = randomBytes(2 * 1024 * 1024);

/** `url` is for the commands. `since` is a position from before the stored key, and `job` is a finished job. */
export type Scene = { app: Store; url: string; since: string; job: string };
export type Work = Record<string, () => Promise<unknown>>;

/** Stores what the reads expect. */
export async function seed(app: Store): Promise<Pick<Scene, "since" | "job">> {
  const { position: since } = await app.changes();
  await app.put("stock/tea", 10);
  await app.files.write("photo.jpg", PHOTO);
  return { since, job: await runJob(app, "seed") };
}

export function reads({ app, url, since, job }: Scene): Work {
  return {
    "read a key": async () => deepStrictEqual((await app.get("stock/tea")).value, 10),
    "read a file": async () => deepStrictEqual(PHOTO.equals(await (await app.files.read("photo.jpg")).bytes()), true),
    "read a job": async () => deepStrictEqual(await app.queue("seed").result(job), "sent"),
    async watch() {
      const watch = app.watch({ prefix: "stock/", since });
      const { value } = await watch.next().finally(() => watch.return());
      deepStrictEqual(value?.changes, [{ key: "stock/tea", value: 10 }]);
    },
    status: () => command(url, "status"),
    async export() {
      const lines = (await command(url, "export")).trimEnd().split("\n");
      const entries = lines.map((line) => JSON.parse(line) as { key?: unknown; file?: string; more?: string });
      const rest = entries.slice(entries.findIndex(({ file }) => file === "photo.jpg") + 1);
      const pieces = rest.slice(
        0,
        rest.findIndex(({ more }) => more === undefined),
      );
      deepStrictEqual(PHOTO.equals(Buffer.concat(pieces.map(({ more = "" }) => Buffer.from(more, "base64")))), true);
      deepStrictEqual(entries.filter(({ key }) => key === "stock/tea").length, 1);
    },
  };
}

/** Each write may be repeated. `deadlineMs` is for the first try of the key. */
export function writes({ app }: Scene, day: string, content: Uint8Array, deadlineMs?: number): Work {
  let [tries, id] = [0, day];
  return {
    // The manual says to repeat a write under its id if the outcome is unknown, and under a new id after an abort.
    async "write a key"() {
      const isFirst = tries++ === 0;
      const lookUp = () =>
        poll(
          () => app.outcome(id),
          ({ outcome }) => outcome !== "undecided",
        );
      if (!isFirst && (await lookUp()).outcome === "aborted") id += " again";
      await app.transact([{ op: "add", key: day, delta: 1 }], { id, ...(isFirst && deadlineMs && { deadlineMs }) });
      deepStrictEqual((await app.get(day)).value, 1);
    },
    async "write a file"() {
      await app.files.write(day, content);
      deepStrictEqual((await app.files.stat(day)).size, content.length);
      await app.files.delete(day);
    },
    "run a job": () => runJob(app, day),
  };
}

async function runJob(app: Store, name: string): Promise<string> {
  const queue = app.queue(name);
  const id = await queue.send({ to: "ann" });
  const worker = queue.work(async () => "sent");
  deepStrictEqual(await queue.result(id).finally(() => worker.close()), "sent");
  return id;
}

export async function command(url: string, ...words: string[]): Promise<string> {
  const { code, out, err } = await runAyes(tmpdir(), words, { AYES_URL: url });
  if (code !== 0) throw new Error(`${out.slice(0, 500)}${err}`);
  return out;
}
