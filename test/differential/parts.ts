/** Pairs each generator with a target and its judge, and shrinks a program that makes them disagree. */

import { deepStrictEqual } from "node:assert";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import fc, { type Arbitrary } from "fast-check";
import type { Pool } from "pg";
import { withinOrThrow } from "../../runtime/async/deadline.js";
import { deferred } from "../../runtime/async/deferred.js";
import { type Cluster, connect, join as joinDatabases, open, postgres, type Store } from "../../runtime/client.js";
import { serve } from "../../runtime/server/http/server.js";
import { FileJudge, type Place } from "./file-judge.js";
import { EVERYTHING, filePrograms, type Step } from "./file-programs.js";
import { attachedFolder, clusterFiles, prompt, type Target } from "./file-targets.js";
import { keyPrograms, runKeyProgram } from "./key-programs.js";

/** `hangMs` is how long a program may take before it counts as hung. */
export type Run = { seed: number; programs: number; hangMs?: number };
/** Resolves with a report of the shortest failing program, or with undefined. */
export type Part = (run: Run) => Promise<string | undefined>;
export type Parts = { parts: Record<string, Part>; close(): Promise<void> };

const HANG_MS = 100_000;
const SHRINK_MS = 120_000;

const FOLDER_PROGRAMS = filePrograms({ ...EVERYTHING, calls: ["write", "read", "delete", "list"] }).map((steps) =>
  steps.map((step): Step => ({ transaction: "commit", ...step })),
);
const PROMPT_PROGRAMS = filePrograms({
  ...EVERYTHING,
  sources: ["string", "node stream"],
  defects: ["fails at once"],
  endings: ["commit", "abort"],
  together: false,
});

let programCount = 0;

/** Without a pool of `pg`, there is no part for `join`. */
export async function openParts(pool?: Pool): Promise<Parts> {
  const dir = mkdtempSync(join(tmpdir(), "ayes-test-"));
  const site = join(dir, "site");
  mkdirSync(site);
  const opened = await open({ data: join(dir, "data"), replicas: 2 });
  await opened.folders.attach("site", site);
  const serving = await serve(opened, { port: 0, chaos: false });
  const connected: Cluster = await connect(serving.url);
  const joined = pool && (await joinDatabases({ db: postgres(pool) }));
  const files = (programs: Arbitrary<Step[]>, place: Place, target: (prefix: string, dir: string) => Target): Part =>
    part(programs, async (steps, name) => {
      const own = join(dir, name);
      await compare(steps, new FileJudge(own, place), target(`${name}/`, own));
      rmSync(own, { recursive: true });
    });
  const keys = (store: Store): Part => part(keyPrograms, (calls, name) => runKeyProgram(store, name, calls));
  return {
    parts: {
      "files/open": files(filePrograms(EVERYTHING), "cluster", (prefix) => clusterFiles(opened, prefix)),
      "files/connect": files(filePrograms(EVERYTHING), "cluster", (prefix) => clusterFiles(connected, prefix)),
      "files/folder": files(FOLDER_PROGRAMS, "folder", (prefix) => attachedFolder(opened, site, prefix)),
      "files/prompt": files(PROMPT_PROGRAMS, "prompt", (prefix, own) => prompt(opened, own, prefix)),
      "keys/open": keys(opened),
      "keys/connect": keys(connected),
      ...(joined && { "keys/join": keys(joined) }),
    },
    async close() {
      for (const each of [joined, connected, serving, opened]) await each?.close();
      rmSync(dir, { recursive: true });
    },
  };
}

async function compare(steps: readonly Step[], judge: FileJudge, target: Target): Promise<void> {
  for (const [index, step] of steps.entries()) {
    const verdict = await judge.run(step);
    const { answers, ending } = await target.run({ ...step, calls: verdict.calls });
    const expected = verdict.answers.map((all, call) => all.find((one) => one === answers[call]) ?? all.join(" or "));
    // The function of a cancelled transaction never gets to its end.
    const isCut = verdict.ending === "cancelled";
    deepStrictEqual(
      { step: index, answers: isCut ? expected : answers, ending, tree: await target.tree() },
      { step: index, answers: expected, ending: verdict.ending, tree: verdict.tree },
    );
  }
}

function part<Program>(
  programs: Arbitrary<Program[]>,
  check: (program: Program[], name: string) => Promise<void>,
): Part {
  return async ({ seed, programs: numRuns, hangMs = HANG_MS }) => {
    let failedAt: number | undefined;
    const property = fc.asyncProperty(programs, async (program) => {
      if (performance.now() - (failedAt ?? Number.POSITIVE_INFINITY) > SHRINK_MS) return;
      programCount += 1;
      const uncaught = deferred();
      const onUncaught = (error: Error) => uncaught.reject(new Error(`an uncaught exception: ${error.message}`));
      process.on("uncaughtException", onUncaught);
      try {
        const running = Promise.race([check(program, `p${programCount}`), uncaught.promise]);
        await withinOrThrow(hangMs, running, () => new Error("a call hangs"));
      } catch (error) {
        failedAt ??= performance.now();
        throw error;
      } finally {
        process.off("uncaughtException", onUncaught);
      }
    });
    const { failed, counterexample, errorInstance } = await fc.check(property, { seed, numRuns });
    if (!failed) return undefined;
    const lines = (counterexample?.[0] ?? []).map((line) => `  ${JSON.stringify(line)}\n`);
    return `seed ${seed}. The shortest program that fails:\n${lines.join("")}${Object(errorInstance).message}`;
  };
}
