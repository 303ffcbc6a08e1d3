/** Measures the peak memory of a server, for `docs/operations/sizing.md`. Three members of etcd get the same puts in the same run. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { connect } from "../../runtime/client.js";
import type { Row } from "./applications.js";
import { startEtcd, VALUE } from "./peers.js";
import { peakDuring } from "./private-memory.js";
import { keyOf, repeat } from "./sizing.js";

const HERE = fileURLToPath(new URL("../../../", import.meta.url));
const CLI = "dist/bundled/cli-main.cjs";
/** These are the limits that Node 26 chooses for 512 MiB. */
const SMALL = [
  "--max-old-space-size=256",
  "--max-semi-space-size=4",
  `--import=${new URL("./small-machine.js", import.meta.url)}`,
];
const PATIENT = { deadlineMs: 120_000 };
const [CLIENTS, PUTS, KEYS] = [64, 60_000, 300_000];
/** The memory has levelled after this many puts, and the history is full after this many commits. */
const [LEVELLED, FULL_HISTORY] = [400_000, 110_000];
const KILL_EVERY_MS = 120_000;
const QUARTER_MS = 15 * 60_000;

type Server = { pid: number; url: string; home: string };
type Setup = { flags?: readonly string[]; words?: readonly string[]; env?: Record<string, string> };
type Case = Setup & { name: string; most?: number; work(server: Server): Promise<unknown> };

const CASES: readonly Case[] = [
  { name: "60,000 puts, as in 512 MB", most: 350, flags: SMALL, work: puts(PUTS) },
  {
    name: "the same with the image's settings",
    most: 400,
    flags: SMALL,
    env: { AYES_HOSTS: "processes", MALLOC_ARENA_MAX: "2" },
    work: puts(PUTS),
  },
  { name: "import, export and backup, as in 512 MB", most: 470, flags: SMALL, work: maintain },
  { name: "60,000 puts, on this machine", most: 440, work: puts(PUTS) },
  { name: "400,000 puts with reads, on this machine", most: 640, work: puts(LEVELLED, 10) },
];

/** `beside` is the folder of another built checkout, whose server then follows ours in each case. */
export async function memoryRows(beside?: string): Promise<Row[]> {
  const rows: Row[] = [];
  for (const one of CASES) {
    const peakOf = (root: string) => withServer(root, one, (up) => peakDuring([up.pid], () => one.work(up)));
    const [ours, theirs] = [await peakOf(HERE), beside && (await peakOf(resolve(beside)))];
    rows.push({
      ...rowOf(one.name, ours, one.most),
      of: theirs ? `the other version takes ${Math.round(theirs)} MB` : "",
    });
  }
  const etcd = await startEtcd();
  const peak = await peakDuring(etcd.pids, () => repeat(PUTS, CLIENTS, (index) => etcd.put(keyOf(index))));
  await etcd.stop();
  return [...rows, rowOf("60,000 puts, three members of etcd", peak)];
}

/** An hour with about 30 puts and 30 reads a second, in which the nodes are killed in turn. It starts from a full history. */
export function memoryHourRows(): Promise<Row[]> {
  return withServer(HERE, { words: ["--chaos"] }, async ({ pid, url }) => {
    await using app = await connect(url, { aborts: "return" });
    // One client writes, because concurrent puts share their commits and leave a smaller history.
    await repeat(FULL_HISTORY, 1, (index) => app.put(keyOf(index), VALUE, PATIENT));
    const nodes = (await app.status()).nodes.map(({ id }) => id);
    let [kills, count] = [0, FULL_HISTORY];
    const killing = setInterval(() => app.crash(String(nodes[kills++ % nodes.length])), KILL_EVERY_MS);
    const load = async () => {
      for (const end = Date.now() + QUARTER_MS; Date.now() < end; await sleep(30)) {
        await app.put(keyOf(count++), VALUE, PATIENT);
        await app.get(keyOf(Math.floor(Math.random() * count)), PATIENT);
      }
    };
    const rows: Row[] = [];
    for (const quarter of [1, 2, 3, 4])
      rows.push(rowOf(`quarter ${quarter} of an hour`, await peakDuring([pid], load, 1000), 540));
    clearInterval(killing);
    return rows;
  });
}

function puts(count: number, readEvery = Number.POSITIVE_INFINITY): Case["work"] {
  return async ({ url }) => {
    await using app = await connect(url, { aborts: "throw" });
    await repeat(count, CLIENTS, async (index) => {
      await app.put(keyOf(index), VALUE, PATIENT);
      if ((index + 1) % readEvery === 0) await app.get(keyOf(index), PATIENT);
    });
  };
}

async function maintain({ url, home }: Server): Promise<void> {
  const lines = Array.from({ length: KEYS }, (_, index) => `${JSON.stringify({ key: keyOf(index), value: VALUE })}\n`);
  writeFileSync(join(home, "keys.jsonl"), lines.join(""));
  for (const words of [
    ["import", url, "keys.jsonl"],
    ["export", url],
    ["backup", url, "backup"],
  ]) {
    const [code] = await once(
      spawn(process.execPath, [join(HERE, CLI), ...words], { cwd: home, stdio: "ignore" }),
      "exit",
    );
    if (code !== 0) throw new Error(`ayes ${words[0]} has ended with ${code}`);
  }
}

async function withServer<T>(root: string, setup: Setup, work: (server: Server) => Promise<T>): Promise<T> {
  const { flags = [], words = [], env } = setup;
  const home = mkdtempSync(join(tmpdir(), "ayes-memory-"));
  const server = spawn(process.execPath, [...flags, join(root, CLI), "up", "--port", "0", "--quiet", ...words], {
    cwd: home,
    env: { ...process.env, ...env },
    stdio: ["ignore", "pipe", "inherit"],
  });
  const ended = once(server, "exit");
  try {
    const [ready] = await once(server.stdout, "data");
    return await work({ pid: Number(server.pid), url: String(ready).trim().replace("ready ", ""), home });
  } finally {
    server.kill();
    await ended;
    rmSync(home, { recursive: true });
  }
}

function rowOf(name: string, mib: number, most?: number): Row {
  return {
    name: `${name}, MB`,
    value: Math.round(mib),
    bound: most ? `< ${most}` : "",
    holds: !most || mib < most,
    of: "",
  };
}
