/**
 * Runs programs with `node:fs/promises` on a plain folder, one call after the other. Ayes must agree with the answers and the tree,
 * except for these differences, which the manual describes:
 *
 * 1. Folders are implicit. They come with their first file and go with their last one, and a folder is no file to read or move.
 *    In an attached folder, a subfolder stays on disk until the commit, and reading or deleting it fails with `path-taken`.
 * 2. A write is atomic. If its source fails, is cancelled or is used up, the old file stays.
 * 3. A name means the same in every Unicode form. A name with an empty segment, `.` or `..` is refused.
 * 4. Outside of a transaction, a copy or rename of a file onto itself is refused.
 * 5. A transaction lists the committed files, and may refuse to read a file that it has changed.
 * 6. If a path would be both a file and a folder, the whole transaction fails.
 * 7. At the prompt, any failed statement fails its whole transaction.
 */

import { createHash } from "node:crypto";
import * as fs from "node:fs/promises";
import { dirname, join, relative } from "node:path";
import { type Call, isChange, LIBRARY_KINDS, type SourcePlan, type Step } from "./file-programs.js";
import { Sources } from "./file-sources.js";

/** The size and digest of each file, by path. */
export type Tree = Record<string, string>;

/** What a step must do. */
export type Verdict = {
  /** The calls to make. They end with a call that fails the whole transaction. */
  calls: Call[];
  /** The acceptable answers to each call: `ok`, an error code, or what was read. */
  answers: string[][];
  /** How the transaction ends: `committed`, or an error code. */
  ending?: string;
  tree: Tree;
};

export type Place = "cluster" | "folder" | "prompt";

export function summary(bytes: Uint8Array): string {
  return `${bytes.length} bytes ${createHash("sha256").update(bytes).digest("hex").slice(0, 12)}`;
}

export async function treeOf(dir: string): Promise<Tree> {
  const tree: Tree = {};
  for (const path of await pathsIn(dir)) tree[path] = summary(await fs.readFile(join(dir, path)));
  return tree;
}

async function pathsIn(dir: string): Promise<string[]> {
  const entries = await fs.readdir(dir, { recursive: true, withFileTypes: true }).catch(() => []);
  const files = entries.filter((entry) => entry.isFile());
  return files.map((entry) => relative(dir, join(entry.parentPath, entry.name)).replaceAll("\\", "/")).sort();
}

export class FileJudge {
  readonly #place: Place;
  readonly #files: string;
  readonly #committed: string;
  readonly #scratch: string;

  /** `dir` is a folder that does not exist yet. */
  constructor(dir: string, place: Place) {
    this.#place = place;
    this.#files = join(dir, "files");
    this.#committed = join(dir, "committed");
    this.#scratch = join(dir, "scratch");
  }

  async run(step: Step): Promise<Verdict> {
    await fs.mkdir(this.#files, { recursive: true });
    if (step.transaction) return { ...(await this.#transaction(step)), tree: await treeOf(this.#files) };
    const answers: string[][] = [];
    for (const call of step.calls) answers.push([await this.#answer(call, step)]);
    return { calls: step.calls, answers, tree: await treeOf(this.#files) };
  }

  async #transaction(step: Step): Promise<Omit<Verdict, "tree">> {
    await fs.cp(this.#files, this.#committed, { recursive: true });
    const calls: Call[] = [];
    const answers: string[][] = [];
    const changed = new Set<string>();
    let failure = step.transaction === "abort" ? "declined" : undefined;
    const isAtPrompt = this.#place === "prompt";
    for (const call of step.calls) {
      const mayRefuse = call.call === "read" && changed.has(call.path.normalize());
      if (mayRefuse && isAtPrompt) continue;
      const answer = await this.#answer(call, step);
      calls.push(call);
      answers.push(acceptable(answer, mayRefuse));
      for (const path of changedBy(call, answer)) changed.add(path);
      failure = failureAfter(failure, answer, isAtPrompt && hasFailed(call, answer));
      // After a clash, later calls could clear the way, so the transaction stops there too.
      if (answer === "cancelled" || answer === "path-taken") break;
    }
    return this.#end(calls, answers, failure ?? "committed");
  }

  async #end(calls: Call[], answers: string[][], ending: string): Promise<Omit<Verdict, "tree">> {
    await fs.rm(ending === "committed" ? this.#committed : this.#files, { recursive: true });
    if (ending !== "committed") await fs.rename(this.#committed, this.#files);
    return { calls, answers, ending };
  }

  async #answer(call: Call, step: Step): Promise<string> {
    if (call.call === "list") {
      const paths = await pathsIn(step.transaction ? this.#committed : this.#files);
      return JSON.stringify(paths.filter((path) => path.startsWith(call.path.normalize())));
    }
    const paths = ("target" in call ? [call.path, call.target] : [call.path]).map((path) => path.normalize());
    if (paths.some((path) => path.split("/").some((part) => /^\.{0,2}$/.test(part)))) return "invalid";
    const [file = "", target = ""] = paths.map((path) => join(this.#files, path));
    if (file === target && !step.transaction) return "invalid";
    try {
      return await this.#call(call, file, target, step);
    } catch (error) {
      const { code = String(error) } = error as NodeJS.ErrnoException;
      if (!["ENOENT", "ENOTDIR", "EISDIR"].includes(code)) return code;
      return (await this.#isFolderOnDisk(file)) ? "folder" : "not-found";
    } finally {
      await prune(this.#files);
    }
  }

  async #isFolderOnDisk(file: string): Promise<boolean> {
    const found = await fs.stat(join(this.#committed, relative(this.#files, file))).catch(() => undefined);
    return this.#place === "folder" && found?.isDirectory() === true;
  }

  async #call(call: Call, file: string, target: string, step: Step): Promise<string> {
    if (call.call === "write") return this.#write(file, call.source, step);
    const bytes = await fs.readFile(file);
    if (call.call === "read") return summary(bytes);
    if (call.call === "copy") return this.#copy(file, target);
    if (call.call === "rename") return this.#rename(file, target);
    await fs.unlink(file);
    return "ok";
  }

  async #write(file: string, plan: SourcePlan, { transaction }: Step): Promise<string> {
    if (plan.defect === "stalls") return "cancelled";
    if (plan.kind === "piped" && plan.size > 0 && transaction === "retry") return "invalid";
    // `node:fs` loses the bytes of some libraries' streams, so the judge takes the same chunks from a generator.
    const kind = LIBRARY_KINDS.some((kind) => kind === plan.kind) ? "generator" : plan.kind;
    const source = new Sources().make({ ...plan, kind }, () => undefined);
    // Like Ayes, the judge has to listen before it opens a file.
    if (typeof source === "object" && "on" in source) (source as NodeJS.ReadableStream).on("error", () => undefined);
    await fs.writeFile(this.#scratch, source);
    return this.#putInPlace(file);
  }

  async #copy(file: string, target: string): Promise<string> {
    await fs.copyFile(file, this.#scratch);
    return this.#putInPlace(target);
  }

  async #rename(file: string, target: string): Promise<string> {
    await fs.rename(file, this.#scratch);
    await prune(this.#files);
    const answer = await this.#putInPlace(target);
    if (answer !== "ok") await this.#putInPlace(file);
    return answer;
  }

  async #putInPlace(file: string): Promise<string> {
    try {
      await fs.mkdir(dirname(file), { recursive: true });
      await fs.rename(this.#scratch, file);
      return "ok";
    } catch (error) {
      if (["EEXIST", "ENOTDIR", "EISDIR"].includes((error as NodeJS.ErrnoException).code ?? "")) return "path-taken";
      throw error;
    }
  }
}

function changedBy(call: Call, answer: string): string[] {
  if (answer !== "ok") return [];
  const paths = [...(call.call === "copy" ? [] : [call.path]), ...("target" in call ? [call.target] : [])];
  return paths.map((path) => path.normalize());
}

function failureAfter(before: string | undefined, answer: string, isFailedStatement: boolean): string | undefined {
  if (answer === "cancelled") return answer;
  if (answer === "path-taken") return before ?? answer;
  return before ?? (isFailedStatement ? "abandoned" : undefined);
}

/** A read that finds no file has not failed. */
function hasFailed(call: Call, answer: string): boolean {
  return isChange(call) ? answer !== "ok" : answer === "invalid";
}

function acceptable(answer: string, mayRefuse: boolean): string[] {
  if (answer === "path-taken") return ["ok"];
  const answers = answer === "folder" ? ["not-found", "path-taken"] : [answer];
  return mayRefuse ? [...answers, "invalid"] : answers;
}

/** Removes the empty folders below `dir`. */
async function prune(dir: string): Promise<void> {
  for (const entry of await fs.readdir(dir, { withFileTypes: true })) {
    if (!entry.isDirectory()) continue;
    const folder = join(dir, entry.name);
    await prune(folder);
    if ((await fs.readdir(folder)).length === 0) await fs.rmdir(folder);
  }
}
