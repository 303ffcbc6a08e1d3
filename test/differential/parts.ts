/** Pairs each generator with a target and its judge. */

import { deepStrictEqual } from "node:assert";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Arbitrary } from "fast-check";
import { LIMITS } from "../../runtime/api/limits.js";
import type { ReturningCluster, ReturningStore } from "../../runtime/client.js";
import { connect, open, serve } from "../fixture.js";
import { FileJudge, type Place } from "./file-judge.js";
import { EVERYTHING, filePrograms, type Step, simplerSteps } from "./file-programs.js";
import { attachedFolder, clusterFiles, prompt, type Target } from "./file-targets.js";
import { keyPrograms, runKeyProgram } from "./key-programs.js";
import { type Part, part } from "./search.js";

export type Parts = { parts: Record<string, Part>; close(): Promise<void> };

const FOLDER_PROGRAMS = filePrograms({ ...EVERYTHING, calls: ["write", "read", "delete", "list"] }).map((steps) =>
  steps.map((step): Step => ({ transaction: "commit", ...step })),
);
const ETCD_PROGRAMS = filePrograms(EVERYTHING).filter((steps) =>
  steps.every(({ calls }) => calls.every((call) => call.call !== "write" || call.source.size <= LIMITS.etcdFileBytes)),
);
const PROMPT_PROGRAMS = filePrograms({
  ...EVERYTHING,
  sources: ["string", "node stream"],
  defects: ["fails at once"],
  endings: ["commit", "abort"],
  together: false,
});

/** `engines` has a store in each database, and in etcd, that this computer can run. */
export async function openParts(engines: Readonly<Record<string, ReturningStore>>): Promise<Parts> {
  const dir = mkdtempSync(join(tmpdir(), "ayes-test-"));
  const site = join(dir, "site");
  mkdirSync(site);
  // An early inquiry can abort a commit whose other replica has stalled. The judge expects only the retries that a program asks for.
  const opened = await open({ data: join(dir, "data"), replicas: 2, settings: { inquireAfterMs: 15_000 } });
  await opened.folders.attach("site", site);
  const serving = await serve(opened);
  const connected: ReturningCluster = await connect(serving.url);
  const joined = engines.postgresql;
  const files = (programs: Arbitrary<Step[]>, place: Place, target: (prefix: string, dir: string) => Target): Part =>
    part(
      programs,
      async (steps, name) => {
        const own = join(dir, name);
        await compare(steps, new FileJudge(own, place), target(`${name}/`, own));
        rmSync(own, { recursive: true, force: true });
      },
      simplerSteps,
    );
  const keys = (store: ReturningStore): Part => part(keyPrograms, (calls, name) => runKeyProgram(store, name, calls));
  return {
    parts: {
      "files/open": files(filePrograms(EVERYTHING), "cluster", (prefix) => clusterFiles(opened, prefix)),
      "files/connect": files(filePrograms(EVERYTHING), "cluster", (prefix) => clusterFiles(connected, prefix)),
      "files/folder": files(FOLDER_PROGRAMS, "folder", (prefix) => attachedFolder(opened, site, prefix)),
      "files/prompt": files(PROMPT_PROGRAMS, "prompt", (prefix, own) => prompt(opened, own, prefix)),
      "keys/open": keys(opened),
      "keys/connect": keys(connected),
      ...(joined && { "keys/join": keys(joined) }),
      ...Object.fromEntries(
        Object.entries(engines).map(([name, store]) => [
          `files/${name}`,
          files(name === "etcd" ? ETCD_PROGRAMS : filePrograms(EVERYTHING), "cluster", (prefix) =>
            clusterFiles(store, prefix),
          ),
        ]),
      ),
    },
    async close() {
      for (const each of [connected, serving, opened]) await each?.close();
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
