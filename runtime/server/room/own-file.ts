/** Each person has a file in the cluster, `room/NAME.txt`, with a line for each committed text. It outlasts a logout. */

import type { ReturningCluster } from "../../api/cluster/cluster.js";
import { AyesError } from "../../api/errors.js";
import { LIMITS } from "../../api/limits.js";
import type { Check, Operation } from "../../api/operations.js";

export const FOLDER = "room/";

/** A person's file is read as a whole, so it may not be larger. */
const BYTES_MOST = 1024 * 1024;

type Files = Pick<ReturningCluster, "files">;
type OwnFile = { bytes: Uint8Array; version: string | undefined };

export function pathOf(name: string): string {
  return `${FOLDER}${name}.txt`;
}

/** By default it does not wait for a lock: a vote under way has locked the file, and nobody should wait for its end to log in. */
export async function readOwnFile(
  { files }: Files,
  name: string,
  read: "committed" | "linearizable" = "committed",
): Promise<OwnFile> {
  try {
    const reading = await files.read(pathOf(name), { read });
    if (reading.size <= BYTES_MOST) return { bytes: await reading.bytes(), version: reading.version };
    await reading.close();
    throw new AyesError("too-large", `${pathOf(name)} is larger than 1 MiB`, {
      next: "rename or delete the file to continue",
    });
  } catch (error) {
    if (error instanceof AyesError && error.code === "not-found") return { bytes: Buffer.alloc(0), version: undefined };
    throw error;
  }
}

/** `release` drops bytes that were staged. Call it when the transaction has ended. */
type Append = { operation: Operation; check: Check; text: string; release(): Promise<void> };

/** Adds a line to a file as it is now. Another change of it makes the transaction abort. */
export async function appendTo(cluster: Files, name: string, line: string): Promise<Append> {
  // A replica may not have applied the previous round yet, and the version before it would fail the check.
  const { bytes, version } = await readOwnFile(cluster, name, "linearizable");
  const path = pathOf(name);
  const whole = Buffer.concat([bytes, Buffer.from(`${line}\n`)]);
  const staged = whole.length <= LIMITS.inlineBytes ? undefined : await cluster.files.stage(whole);
  return {
    operation: { op: "writeFile", path, content: staged ?? whole, type: "text/plain; charset=utf-8" },
    check: version === undefined ? { path, is: "absent" } : { path, is: "version", version },
    text: whole.toString("utf8"),
    release: async () => staged && cluster.files.release(staged).catch(() => undefined),
  };
}
