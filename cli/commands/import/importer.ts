/**
 * Brings lines into a cluster, in transactions of bounded size, one after the other: so all up to some line is there, and nothing
 * behind it. `JobMerge` decides which lines of jobs are written.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { pauseKey } from "../../../runtime/addons/jobs/keys/layout.js";
import { importRuleFor, pausedText } from "../../../runtime/addons/uploads/copies.js";
import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import { AyesError, explain, isTransient, sentences } from "../../../runtime/api/errors.js";
import type { FileSource, WriteFileOptions } from "../../../runtime/api/files.js";
import { LIMITS } from "../../../runtime/api/limits.js";
import type { Operation, Result, TransactOptions } from "../../../runtime/api/operations.js";
import { newId } from "../../../runtime/encoding/ids.js";
import { retryBackoffMs } from "../../../runtime/engines/retries.js";
import { writesFrom } from "../../../runtime/transactions/store.js";
import { hasField } from "../../../runtime/validation/file-operations.js";
import { counted } from "../../terminal/amounts.js";
import { Problem } from "../../terminal/problem.js";
import { jobLineOf } from "./job-lines.js";
import { JobMerge } from "./job-merge.js";
import { type Asked, askedBy, type LargeFile } from "./line.js";
import type { FoundObject } from "./objects.js";

export type Imported = { lines: number; keys: number; files: number; constraints: number; expired: number };

/** Where lines go: a cluster, or etcd or a database, which have no constraints. */
export type Target = Pick<ReturningCluster, "transact" | "files" | "queue"> &
  Partial<Pick<ReturningCluster, "constrain">>;

/** What one transaction takes. Of a cluster's, the characters are about what is held in memory twice. */
const OF_CLUSTER = { operations: LIMITS.lightOperations, characters: 4 * 1024 * 1024 };
const OF_ETCD = { operations: 100, characters: 1024 * 1024 };
const NO_CONSTRAINTS =
  "constraints cannot be imported into etcd or a database, so your application must check their rules. " +
  `To go on without them, pipe the input through: grep -v '^{"constraint":'`;
const CHANGED =
  "another import is running, or the application has sent a job with one of these ids or groups. Stop it first";
/** Transient failures are retried for this long. */
const PATIENCE_MS = 60_000;

export class Importer {
  readonly imported: Imported = { lines: 0, keys: 0, files: 0, constraints: 0, expired: 0 };
  /** Whether the imported scan was cut off at its limit. */
  isCut = false;
  /** Whether the input had no record, and not even the first line of an export. */
  isEmpty = true;
  /** The queues of uploads that this import has paused, each with its warning. */
  readonly paused: Map<string, string> = new Map();
  readonly #cluster: Target;
  readonly #merge: JobMerge;
  readonly #most: typeof OF_CLUSTER;
  readonly #skipped: number;
  readonly #subjects = new Set<string>();
  #batch: Operation[] = [];
  #characters = 0;
  #weight = 0;
  #reserved = 0;
  /** Up to this line all is in the cluster. */
  #done: number;
  #number = 0;
  #isWhole = true;
  /** Whether the last transaction may have committed without an answer. */
  #isUnknown = false;

  /** Lines up to `skipped` are there already. `scope` is the id of a target that is no cluster. */
  constructor(cluster: Target, skipped: number, scope?: string) {
    this.#merge = new JobMerge(cluster, scope, skipped);
    this.#cluster = cluster;
    this.#most = cluster.constrain ? OF_CLUSTER : OF_ETCD;
    this.#skipped = skipped;
    this.#done = skipped;
  }

  /** `copy` reads the same input, which then needs no temporary file. */
  async run(source: AsyncIterable<FoundObject>, copy?: AsyncIterable<FoundObject>): Promise<Imported> {
    const objects = this.#merge.checked(source, copy);
    try {
      for (let next = await objects.next(); !next.done; next = await objects.next()) {
        const found = next.value;
        this.#number = found.number;
        this.isEmpty &&= found.text?.trim() === "";
        if (found.number <= this.#skipped || found.text?.trim() === "") continue;
        // More than one object may end in a line.
        this.#done = Math.min(this.#done, found.number - 1);
        await this.#take(found, objects);
      }
      await this.#flush(this.#number, true);
      if (!this.#isWhole) throw new Problem("the export is truncated: its final line is missing");
    } catch (error) {
      if (error instanceof Problem) throw new Problem(sentences(error.message, this.progress()));
      if (!(error instanceof AyesError)) throw error;
      const { code, detail = error.message, ...about } = error.why;
      throw new AyesError(code, sentences(detail, this.progress()), about);
    } finally {
      await objects.return(undefined);
    }
    return { ...this.imported, lines: this.#number };
  }

  /** Describes what is in the cluster after a mistake or an interruption, and how to go on. */
  progress(isUnknown: boolean = this.#isUnknown): string {
    const { keys, files, constraints } = this.imported;
    const isNew = keys + files + constraints > 0;
    const all = isNew ? `Imported ${counted(keys, "key")} and ${counted(files, "file")}. ` : "";
    if (this.#done > 0)
      return `${all}Everything up to line ${this.#done} is imported. Resume with --skip ${this.#done}`;
    return isNew || isUnknown ? `${all}It is safe to run the whole import again` : "Nothing was imported";
  }

  async #take(found: FoundObject, objects: AsyncIterator<FoundObject>): Promise<void> {
    const asked = askedBy(found);
    if (asked.kind === "operation") return this.#add(asked, found.text?.length ?? 0);
    if (asked.kind === "begin" || asked.kind === "end") {
      this.#isWhole = asked.kind === "end";
      return;
    }
    if (asked.kind === "page") {
      this.isCut ||= asked.more;
      return;
    }
    await this.#flush();
    if (asked.kind === "more")
      throw new Problem(`line ${this.#number}: this line continues a file, but no file starts before it`);
    if (asked.kind === "file") await this.#writeFile(asked.file, objects);
    else if (asked.kind === "copy") await this.#commitFile(asked.file, await this.#cluster.files.read(asked.source));
    else {
      const { prefix, rules } = asked.constraint;
      const { constrain } = this.#cluster;
      if (!constrain) throw new Problem(`line ${this.#number}: ${NO_CONSTRAINTS}`);
      await this.#commit(() => constrain.call(this.#cluster, prefix, rules));
      this.imported.constraints += 1;
    }
    this.#done = this.#number;
  }

  async #add({ operation, expired }: Extract<Asked, { kind: "operation" }>, characters: number): Promise<void> {
    const rule = importRuleFor(operation);
    const line = expired ? undefined : jobLineOf(operation);
    if (rule === "skip" || (line && !this.#merge.admits(line))) return;
    if (rule && !this.paused.has(rule.pauses)) {
      const pause: Operation = { op: "put", key: pauseKey(rule.pauses), value: Date.now() };
      await this.#commit((how) => this.#writes.transact([pause], how));
      this.paused.set(rule.pauses, `the input has deletions of uploads, so ${pausedText(rule.pauses)}`);
    }
    const subject = "path" in operation ? `file ${operation.path}` : JSON.stringify(operation.key);
    const { operations: most, characters: size } = this.#most;
    const weight = this.#weightOf(operation);
    // A commit with jobs also records its progress.
    this.#reserved ||= Number(line !== undefined);
    const isFull = this.#weight + weight + this.#reserved > most || this.#characters + characters > size;
    // Each may stand in a transaction once, and a copy is made of what is committed.
    if (isFull || this.#subjects.has(subject) || hasField(operation, "source")) await this.#flush(this.#number - 1);
    if (expired) this.imported.expired += 1;
    else {
      if (line) this.#merge.add(line);
      this.#batch.push(operation);
      this.#subjects.add(subject);
      this.#weight += weight;
      this.#characters += characters;
    }
  }

  /** In etcd, a small file needs up to five operations or comparisons, and one more for each of its folders. */
  #weightOf(operation: Operation): number {
    return this.#most === OF_ETCD && "path" in operation ? 4 + operation.path.split("/").length : 1;
  }

  async #flush(upTo = this.#number, isLast = false): Promise<void> {
    const operations = this.#batch;
    const jobs = this.#merge.takeCommit(isLast);
    if (operations.length > 0 || jobs) {
      const [all, checks] = jobs ? [[...operations, jobs.record], { checks: jobs.checks }] : [operations, {}];
      await this.#commit((how) => this.#writes.transact(all, { ...how, ...checks }));
      const files = operations.filter((operation) => "path" in operation).length;
      this.imported.files += files;
      this.imported.keys += operations.length - files;
    }
    [this.#batch, this.#characters, this.#weight, this.#done] = [[], 0, 0, upTo];
    this.#subjects.clear();
  }

  /** The bytes are in the lines that follow. */
  async #writeFile({ size, digest, ...file }: LargeFile, objects: AsyncIterator<FoundObject>): Promise<void> {
    const begun = this.#number;
    const take = async () => {
      const next = await objects.next();
      if (next.done) throw new Problem(`line ${begun}: the input ends before the content of this file is complete`);
      this.#number = next.value.number;
      const asked = askedBy(next.value);
      if (asked.kind === "more") return asked.bytes;
      throw new Problem(`line ${this.#number}: expected more content of the file that starts on line ${begun}`);
    };
    async function* pieces() {
      for (let left = size; left > 0;) {
        const bytes = await take();
        left -= bytes.length;
        yield bytes;
      }
    }
    await this.#commitFile(file, pieces(), { size, digest });
  }

  async #commitFile(
    file: Omit<LargeFile, "size" | "digest">,
    bytes: FileSource,
    declared?: WriteFileOptions,
  ): Promise<void> {
    const content = await this.#cluster.files.stage(bytes, declared).catch((error: unknown) => {
      if (!(error instanceof AyesError) || error.code !== "too-large") throw error;
      const { code, detail, ...about } = error.why;
      throw new AyesError(code, `line ${this.#number}, ${JSON.stringify(file.path)}: ${detail}`, about);
    });
    const operation: Operation = { op: "writeFile", content, ...file };
    await this.#commit((how) => this.#writes.transact([operation], how));
    await this.#cluster.files.release(content);
    this.imported.files += 1;
  }

  get #writes(): Pick<Target, "transact"> {
    return writesFrom(this.#cluster, { isIdGenerated: true });
  }

  /** Asks again under the same id after a lost answer, and tries again after a conflict. */
  async #commit(run: (how: TransactOptions) => Promise<Result>): Promise<void> {
    let id = newId();
    for (const [end, tries] = [performance.now() + PATIENCE_MS, { count: 0 }]; ; tries.count += 1) {
      const result = await run({ id, deadlineMs: PATIENCE_MS });
      this.#isUnknown = result.outcome === "unknown";
      if (result.outcome === "committed") return;
      const { why, outcome } = result;
      if (why.code === "check-failed") throw new Problem(`lines ${this.#done + 1} to ${this.#number}: ${CHANGED}`);
      if (performance.now() > end || (outcome === "aborted" && !isTransient(why, "minutes"))) {
        throw new Problem(`lines ${this.#done + 1} to ${this.#number}: ${explain(why)}`);
      }
      if (outcome === "aborted") id = newId();
      await sleep(retryBackoffMs(tries.count));
    }
  }
}
