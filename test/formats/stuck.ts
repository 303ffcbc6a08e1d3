/** A data folder that 0.9.0 has left with an acknowledged write in doubt. Later releases do not get stuck, so only 0.9.0 can write it. */

import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { releasedPackage } from "../runtime/released.js";
import { FORMATS, pack } from "./golden.js";

export const STUCK: string = join(FORMATS, "0.9.0", "stuck.json.gz");

export const FAIL = `for (let round = 0; round < 12; round += 1)
  await Promise.all(Array.from({ length: 200 }, (_, key) => app.put("visit/" + round + "/" + key, 1, { deadlineMs: 300, retry: false })));`;

/** Runs statements on a cluster of 0.9.0, which they know as `app`. */
export async function inRelease(cwd: string, options: object, statements: string): Promise<void> {
  const entry = join(await releasedPackage("0.9.0"), "dist/bundled/runtime-client.js");
  const all = { data: "data", replicas: 2, chaos: true, settings: { retainedOutcomes: 1000 }, ...options };
  const opening = `const app = await (await import(${JSON.stringify(entry)})).open({ ...${JSON.stringify(all)}, log() {} });`;
  writeFileSync(join(cwd, "app.mjs"), `${opening}\n${statements}\nawait app.close();`);
  await promisify(execFile)(process.execPath, ["app.mjs"], { cwd }).catch((error) => {
    if (error.signal !== "SIGKILL") throw error;
  });
}

/** Leaves the folder `data`, in which n1 has a three-phase commit in doubt. The other nodes have committed and forgotten it. */
export async function getStuck(cwd: string): Promise<void> {
  await inRelease(
    cwd,
    { protocol: "3pc", settings: { retainedOutcomes: 10 } },
    `await app.crash("n1", { at: "after-precommit-ack", restart: false });
    const { outcome } = await app.put("order", "paid", { deadlineMs: 60000 });
    if (outcome !== "committed") throw new Error("the write was not acknowledged");
    for (const node of ["c1", "n2"]) await app.cut("n1", node);
    await Promise.race([app.restart("n1").catch(String), new Promise((resolve) => setTimeout(resolve, 3000))]);
    ${FAIL}`,
  );
  await inRelease(cwd, {}, `if ((await app.doubt.list()).length === 0) throw new Error("0.9.0 is not stuck");`);
}

/** Has written `STUCK`. */
export async function leaveStuck(target: string): Promise<void> {
  const home = mkdtempSync(join(tmpdir(), "ayes-format-"));
  await getStuck(home);
  pack(join(home, "data"), target);
  rmSync(home, { recursive: true });
}
