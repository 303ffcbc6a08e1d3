/**
 * Compares an embedded cluster and a server with another build of Ayes. The builds take turns in short slices and in a random order.
 * The other build runs twice, and the ratio of its two copies is the control, which shows the noise of the run.
 */

import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { TIMED_OUT, within } from "../../runtime/async/deadline.js";
import type { Row } from "./applications.js";
import type { Measured, Request, Workload } from "./build-process.js";
import { median } from "./median.js";

const HERE = fileURLToPath(new URL("../../runtime/client.js", import.meta.url));
/** Two builds in one process would share what the store's library keeps for a process, and slow each other down. */
const PROCESS = new URL("./build-process.js", import.meta.url);
/** The speed of a shared disk drifts within seconds, so the builds take turns in slices of this length. */
const SLICE_MS = 150;
/** Code that has rested is compiled again, so this share of a workload's slices is a warm-up. */
const WARM_UP = 1 / 3;
/** A slice also waits for the calls that are under way at its end. On average, it may last this many times its length. */
const OVERRUN = 1.5;
/** The average time that copying, opening and closing a folder may take. */
const REOPEN_MS = 3000;
/** Even the slowest workload runs this many slices. */
const FEWEST_SLICES = 6;
const SLICE_LIMIT_MS = 60_000;
const PREPARATION_LIMIT_MS = 240_000;
/** Two copies of one build differ by less than this. */
const NOISE = 0.1;

const ROWS: readonly [name: string, workload: Workload, figure: keyof Measured][] = [
  ["puts/s, one at a time", "put", "rate"],
  ["puts/s, 64 at a time", "64 puts", "rate"],
  ["puts/s, 256 at a time", "256 puts", "rate"],
  ["99th percentile at 64, ms", "64 puts", "p99"],
  ["three keys in a transaction/s, 64 at a time", "three keys", "rate"],
  ["one replica: puts/s, one at a time", "one replica", "rate"],
  ["processor time of a put at 64, µs", "64 puts", "cpu"],
  ["transaction() on one key/s, 64 clients", "hot key", "rate"],
  ["get/s, 64 at a time", "get", "rate"],
  ["connect: puts/s, one at a time", "served put", "rate"],
  ["connect: puts/s, 64 at a time", "64 served puts", "rate"],
  ["connect: get/s, 64 at a time", "served get", "rate"],
  ["opening 100,000 keys after a kill, ms", "reopen", "ms"],
];

/** `beside` is the folder of another checkout that is built. A row fails if this build is worse than that one. */
export async function commitRows(rounds: number, forMs: number, beside?: string): Promise<Row[]> {
  const other = beside === undefined ? [] : [resolve(beside, "dist/runtime/client.js")];
  const clients = [HERE, ...other, ...other];
  const missing = clients.find((client) => !existsSync(client));
  if (missing) throw new Error(`${missing} does not exist. Run \`npm ci\` in that checkout.`);
  const builds = clients.map((client) => fork(PROCESS, [client]));
  const seen = new Map<Workload, Measured[][]>();
  try {
    await Promise.all(builds.map((build) => answerOf(build, "its preparation", PREPARATION_LIMIT_MS)));
    report("prepared the clusters");
    for (const workload of new Set(ROWS.map(([, workload]) => workload))) {
      const slices = workload === "reopen" ? 3 * rounds : Math.ceil((rounds * forMs) / SLICE_MS);
      seen.set(workload, await inTurns(builds, workload, slices));
      report(`measured "${workload}" in ${seen.get(workload)?.length} slices for each build`);
    }
  } finally {
    await Promise.all(builds.map(end));
  }
  return ROWS.map(([name, workload, figure]) => {
    const figures = builds.map((_, build) =>
      (seen.get(workload) ?? []).flatMap((slice) => slice[build]?.[figure] ?? []),
    );
    return rowOf(name, figures, figure === "rate" ? ">=" : "<=");
  });
}

/** For each slice, the figures of each build. A slow workload gets fewer slices. */
async function inTurns(builds: readonly ChildProcess[], workload: Workload, slices: number): Promise<Measured[][]> {
  const allowedMs = workload === "reopen" ? REOPEN_MS : OVERRUN * SLICE_MS;
  const endAt = performance.now() + slices * builds.length * allowedMs;
  const all: Measured[][] = [];
  for (let slice = 0; slice < slices && (slice < FEWEST_SLICES || performance.now() < endAt); slice += 1) {
    const turn = builds.map((build, index) => ({ build, index, lot: Math.random() }));
    const figures: Measured[] = [];
    for (const { index, build } of turn.sort((one, other) => one.lot - other.lot)) {
      build.send({ workload, forMs: SLICE_MS } satisfies Request);
      figures[index] = (await answerOf(build, `a slice of "${workload}"`, SLICE_LIMIT_MS)) as Measured;
    }
    all.push(figures);
  }
  return all.slice(Math.floor(WARM_UP * all.length));
}

/** Rejects if the build exits or hangs. The other build would otherwise keep this process waiting forever. */
async function answerOf(build: ChildProcess, what: string, limitMs: number): Promise<unknown> {
  const exited = new AbortController();
  const onExit = (): void => exited.abort();
  build.once("exit", onExit);
  const answer = await within(limitMs, once(build, "message", { signal: exited.signal })).catch(() => undefined);
  build.off("exit", onExit);
  if (answer !== undefined && answer !== TIMED_OUT) return answer[0];
  const how = answer === undefined ? "exited during" : `took more than ${limitMs / 1000} s for`;
  throw new Error(`The process of ${build.spawnargs.at(-1)} ${how} ${what}.`);
}

/** Lets the build remove its folders, and kills it if it does not exit. */
async function end(build: ChildProcess): Promise<void> {
  if (!build.connected) return;
  build.disconnect();
  if ((await within(SLICE_LIMIT_MS, once(build, "exit"))) === TIMED_OUT) build.kill("SIGKILL");
}

/** Progress goes to stderr, so that the output of `--json` stays valid. */
function report(text: string): void {
  console.error(`${Math.round(process.uptime())} s: ${text}`);
}

/** The ratio is the median of the ratios of the slices, because the two figures of one slice share the state of the machine. */
function rowOf(name: string, [ours = [], theirs = [], control = []]: number[][], better: ">=" | "<="): Row {
  if (theirs.length === 0) return { name, value: median(ours), bound: "", holds: true, of: "" };
  const ratioOf = (figures: number[]) => median(figures.map((figure, slice) => figure / (theirs[slice] ?? Number.NaN)));
  const value = ratioOf(ours);
  const of = `${shown(median(ours))} compared with ${shown(median(theirs))}, control ${ratioOf(control).toFixed(2)}`;
  const limit = better === ">=" ? 1 - NOISE : 1 + NOISE;
  return { name, value, bound: `${better} ${limit}`, holds: better === ">=" ? value >= limit : value <= limit, of };
}

function shown(value: number): string {
  return value < 100 ? value.toFixed(1) : String(Math.round(value));
}
