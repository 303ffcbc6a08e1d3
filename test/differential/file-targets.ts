/** Runs the steps of a program in Ayes: on the files of any engine, on an attached folder, and as statements of the prompt. */

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { embedded } from "../../cli/statements/link.js";
import { Printer } from "../../cli/statements/printer.js";
import { Runner } from "../../cli/statements/runner.js";
import { Session } from "../../cli/statements/session.js";
import { fileReader } from "../../cli/terminal/values.js";
import { viewOf } from "../../cli/terminal/view.js";
import type {
  FileSource,
  ReturningCluster,
  ReturningStore,
  Transaction,
  TransactionFiles,
  TransactionFolder,
} from "../../runtime/client.js";
import { bufferedText } from "../buffered-text.js";
import { GENEROUS, meanwhile } from "../fixture.js";
import { answerOf } from "./answers.js";
import { summary, type Tree, treeOf } from "./file-judge.js";
import type { Call, SourcePlan, Step } from "./file-programs.js";
import { contentOf, SOURCE_FAILED, Sources } from "./file-sources.js";

export type Observed = { answers: string[]; ending?: string };

/** The files of one program, which all lie under `prefix`. */
export type Target = { run(step: Step): Promise<Observed>; tree(): Promise<Tree> };

type Make = (call: Call, source: (plan: SourcePlan) => FileSource) => Promise<unknown>;
type Listing = { files: { path: string }[] };

export function clusterFiles(cluster: ReturningStore, prefix: string): Target {
  const alone = (call: Call, sources: Sources): Promise<unknown> => {
    const stalled = new AbortController();
    const source = (plan: SourcePlan) => sources.make(plan, () => stalled.abort());
    return filesCall(cluster.files, prefix, call, source, { signal: stalled.signal });
  };
  return {
    async run(step) {
      if (step.transaction) return transaction(cluster, step, (t) => filesCall.bind(null, t.files, prefix));
      const sources = new Sources();
      const answers = await makeCalls(step, sources, (call) => alone(call, sources));
      await sources.close();
      return { answers };
    },
    tree: () => storedTree(cluster, prefix),
  };
}

/** `dir` is attached as the folder "site". A folder has no calls outside of a transaction. */
export function attachedFolder(cluster: ReturningCluster, dir: string, prefix: string): Target {
  return {
    run: (step) => transaction(cluster, step, (t) => folderCall.bind(null, t.folder("site"), prefix)),
    tree: () => treeOf(join(dir, prefix)),
  };
}

async function filesCall(
  files: ReturningCluster["files"] | TransactionFiles,
  prefix: string,
  call: Call,
  source: (plan: SourcePlan) => FileSource,
  options?: object,
): Promise<unknown> {
  const path = prefix + call.path;
  switch (call.call) {
    case "write": {
      const declared = call.source.declaresSize && call.source.kind !== "piped" ? { size: call.source.size } : {};
      return files.write(path, source(call.source), { ...options, ...declared });
    }
    case "read":
      return summary(await (await files.read(path)).bytes());
    case "list":
      return listed(pathsOf(await files.list({ prefix: path })), prefix);
    case "delete":
      return files.delete(path, options);
    default:
      return files[call.call](path, prefix + call.target, options);
  }
}

async function folderCall(
  folder: TransactionFolder,
  prefix: string,
  call: Call,
  source: (plan: SourcePlan) => FileSource,
): Promise<unknown> {
  const path = prefix + call.path;
  if (call.call === "write") return folder.write(path, source(call.source));
  if (call.call === "list") return listed(await folder.list(path), prefix);
  return call.call === "read" ? summary(await folder.read(path)) : folder.delete(path);
}

/** The caller overwrites its buffers as soon as a call has returned its promise. */
async function makeCalls(step: Step, sources: Sources, make: (call: Call) => Promise<unknown>): Promise<string[]> {
  const answers: Promise<string>[] = [];
  await sources.fetchFor(step.calls);
  for (const call of step.calls) {
    answers.push(answerOf(make(call)));
    sources.scribble();
    if (!step.together) await answers.at(-1);
  }
  return Promise.all(answers);
}

async function transaction(cluster: ReturningStore, step: Step, callsOf: (t: Transaction) => Make): Promise<Observed> {
  const sources = new Sources();
  const stalled = new AbortController();
  // A stream fills its buffer even if its call was refused. Only a call that waits for it is a reason to cancel.
  const makeOne = (make: Make, call: Call): Promise<unknown> => {
    let isPending = true;
    const source = (plan: SourcePlan) => sources.make(plan, () => isPending && stalled.abort());
    return make(call, source).finally(() => {
      isPending = false;
    });
  };
  let answers: string[] = [];
  let attempts = 0;
  const work = async (t: Transaction): Promise<void> => {
    attempts += 1;
    const make = callsOf(t);
    if (step.transaction === "retry") await t.get("rival");
    answers = await makeCalls(step, sources, (call) => makeOne(make, call));
    if (step.transaction === "abort") t.abort("the program says so");
    if (step.transaction !== "retry") return;
    if (attempts === 1) await meanwhile(() => cluster.put("rival", 1));
    t.put("bystander", 1);
  };
  const ending = await answerOf(cluster.transaction((t) => work(t as Transaction), { signal: stalled.signal }));
  await sources.close();
  return { answers, ending: ending === "ok" ? "committed" : ending };
}

async function storedTree({ files }: ReturningStore, prefix: string): Promise<Tree> {
  const tree: Tree = {};
  for (const path of pathsOf(await files.list({ prefix })))
    tree[path.slice(prefix.length)] = summary(await (await files.read(path)).bytes());
  return tree;
}

function pathsOf({ files }: Listing): string[] {
  return files.map(({ path }) => path);
}

function listed(paths: readonly string[], prefix: string): string {
  return JSON.stringify(paths.map((path) => path.slice(prefix.length)));
}

/** Local files are created in `dir`. */
export function prompt(cluster: ReturningCluster, dir: string, prefix: string): Target {
  const output = new PassThrough();
  const printer = new Printer(viewOf({}, { json: true }, ""), output, output);
  const runner = new Runner(new Session(embedded(cluster), fileReader(undefined)), printer);
  const type = async (text: string): Promise<Printed[]> => {
    await runner.run({ text });
    const lines = bufferedText(output).split("\n");
    return lines.filter(Boolean).map((line) => JSON.parse(line));
  };
  mkdirSync(dir, { recursive: true });
  return {
    async run({ calls, transaction }) {
      if (transaction) await type(`begin --deadline ${GENEROUS.deadlineMs}`);
      const answers: string[] = [];
      for (const call of calls) {
        const printed = await type(statementOf(call, prefix, join(dir, "local"), transaction === undefined));
        answers.push(answerIn(call, printed, prefix));
      }
      if (!transaction) return { answers };
      const [ended] = await type(transaction === "abort" ? "rollback" : "commit");
      if (transaction === "abort") return { answers, ending: "declined" };
      return { answers, ending: ended?.why?.code ?? "committed" };
    },
    tree: () => storedTree(cluster, prefix),
  };
}

type Printed = { error?: { code: string; message: string }; why?: { code: string } } & Record<string, unknown>;

function statementOf(call: Call, prefix: string, local: string, isAlone: boolean): string {
  const path = prefix + call.path;
  if ("target" in call) return `${call.call === "copy" ? "cp" : "mv"} ${path} ${prefix}${call.target}`;
  if (call.call !== "write") return `${{ read: "read", list: "ls", delete: "rm" }[call.call]} ${path}`;
  const { source } = call;
  const tx = isAlone && source.isShared ? "tx " : "";
  if (source.kind === "string") {
    const text = contentOf(source).toString();
    return tx + (source.declaresSize ? `writeFile(${path}, ${text})` : `write ${path} --text "${text}"`);
  }
  writeFileSync(local, contentOf(source));
  return `${tx}write ${path} --file ${JSON.stringify(source.defect ? `${local}-missing` : local)}`;
}

function answerIn({ call }: Call, printed: Printed[], prefix: string): string {
  const [first = {}] = printed;
  if (/no local file .*-missing/.test(first.error?.message ?? "")) return SOURCE_FAILED;
  const code = first.error?.code ?? first.why?.code;
  if (code !== undefined) return code;
  if (call === "list") return listed(pathsOf({ files: printed as Listing["files"] }), prefix);
  return call === "read" ? `${first.size} bytes ${String(first.digest).slice(0, 12)}` : "ok";
}
