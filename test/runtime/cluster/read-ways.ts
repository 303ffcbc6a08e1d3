/**
 * Every way to read from a cluster. Transaction N sets `step` to N, and moves a marker named after N to the other end of `k/`, both
 * as a key and as a file. It also adds two keys, so that a count of mixed moments fits no N.
 */

import { PassThrough } from "node:stream";
import { text } from "node:stream/consumers";
import { exported } from "../../../cli/commands/export/exporter.js";
import { embedded } from "../../../cli/statements/link.js";
import { Printer } from "../../../cli/statements/printer.js";
import { Runner } from "../../../cli/statements/runner.js";
import { Session } from "../../../cli/statements/session.js";
import { fileReader } from "../../../cli/terminal/values.js";
import { viewOf } from "../../../cli/terminal/view.js";
import type { ReturningCluster } from "../../../runtime/client.js";
import { readBackup } from "../../../runtime/cluster/maintenance/backup/backup-format.js";

/** `acknowledged` is the last transaction before the read, and `fillers` is the number of other keys in `k/`. */
export type Given = { deadlineMs: number; acknowledged: number; fillers: number };
/** The transactions whose state a result shows, and whether it says that more results exist. */
export type Seen = { steps: number[]; isCut?: boolean };
export type Ways = Record<string, (given: Given) => Promise<Seen>>;

export function markerOf(step: number): string {
  return `k/${step % 2 ? "a" : "z"}/marker-${step}`;
}

function seenIn(result: unknown, isCut = false): Seen {
  const steps = [...JSON.stringify(result).matchAll(/marker-(\d+)/g)].map(([, step]) => Number(step));
  return { steps: [...new Set(steps)], isCut };
}

function seenInPage(page: { entries?: unknown; keys?: unknown; files?: unknown; next?: unknown }): Seen {
  return seenIn(page.entries ?? page.keys ?? page.files, page.next !== undefined);
}

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const item of items) found.push(item);
  return found;
}

/** Follows changes up to a transaction. A gap shows no state at all. */
async function followed(pieces: AsyncIterable<unknown>, last: number): Promise<Seen> {
  let got = "";
  for await (const piece of pieces) {
    got += typeof piece === "string" ? piece : JSON.stringify(piece);
    if (got.includes(`marker-${last}"`)) break;
  }
  const { steps } = seenIn(got);
  return {
    steps: steps.length > last && steps.slice(0, last + 1).every((step, index) => step === index) ? [last] : [],
  };
}

export function listings(app: ReturningCluster): Ways {
  return {
    scan: async ({ deadlineMs }) => seenInPage(await app.scan({ prefix: "k/" }, { deadlineMs })),
    "keys(query)": async ({ deadlineMs }) => seenInPage(await app.keys({ prefix: "k/" }, { deadlineMs })),
    "keys(prefix)": async () => seenIn(await app.keys("k/", 10_000)),
    count: async ({ deadlineMs, fillers }) => ({
      steps: [((await app.count("k/", { deadlineMs })) - fillers - 3) / 2],
    }),
    "files.list": async ({ deadlineMs }) => seenInPage(await app.files.list({ prefix: "k/" }, { deadlineMs })),
  };
}

export function calls(app: ReturningCluster): Ways {
  return {
    ...listings(app),
    get: async ({ deadlineMs }) => seenIn(await app.get("step", { deadlineMs })),
    read: async ({ deadlineMs }) => seenIn(await app.read(["step", "none"], { deadlineMs })),
    snapshot: async ({ deadlineMs }) =>
      seenIn(await app.snapshot({ keys: ["step"], scans: [{ prefix: "k/z" }] }, { deadlineMs })),
    scanAll: async ({ deadlineMs }) =>
      seenIn(await all(app.scanAll({ prefix: "k/" }, { deadlineMs, oneMoment: true }))),
    watch: ({ acknowledged }) => followed(app.watch({ prefix: "step", since: "begin" }), acknowledged),
  };
}

export function routes(url: string): Ways {
  const get = async (path: string): Promise<Response> => {
    const response = await fetch(`${url}/v1/${path}`);
    if (response.ok) return response;
    throw ((await response.json()) as { error: unknown }).error;
  };
  const page =
    (path: string): Ways[string] =>
    async ({ deadlineMs }) =>
      seenInPage((await (await get(`${path}&deadlineMs=${deadlineMs}`)).json()) as object);
  return {
    get: async ({ deadlineMs }) => seenIn(await (await get(`keys/step?deadlineMs=${deadlineMs}`)).json()),
    scan: page("scan?prefix=k/"),
    "keys(query)": page("scan?prefix=k/&values=false"),
    "files.list": page("files?prefix=k/"),
    watch: async ({ acknowledged }) => {
      const { body } = await get("watch?prefix=step&since=begin");
      return followed((body as ReadableStream).pipeThrough(new TextDecoderStream()), acknowledged);
    },
  };
}

/** The statements as a script runs them, which learns only from stderr that a list is cut off. */
export function commands(app: ReturningCluster, flags: { json?: boolean; quiet?: boolean }): Ways {
  const run = async (line: string): Promise<Seen> => {
    const [out, err] = [new PassThrough(), new PassThrough()];
    const printed = Promise.all([text(out), text(err)]);
    const printer = new Printer(viewOf({}, flags, ""), out, err);
    const { code } = await new Runner(new Session(embedded(app), fileReader(undefined)), printer).run({ text: line });
    for (const stream of [out, err]) stream.end();
    const [results, remarks] = await printed;
    if (code !== 0) throw Object.assign(new Error(remarks), { code: `exit ${code}` });
    return seenIn(results, /more \w+ exist/.test(remarks));
  };
  return {
    get: ({ deadlineMs }) => run(`get step --deadline ${deadlineMs}`),
    scan: ({ deadlineMs }) => run(`scan k/ --deadline ${deadlineMs}`),
    keys: () => run("keys k/"),
    ls: () => run("ls k/ --limit 100"),
  };
}

export function exporting(app: ReturningCluster): Ways {
  return { export: async () => seenIn(await all(exported(readBackup(app.backup())))) };
}
