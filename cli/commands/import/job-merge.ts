/**
 * Keeps an import from overwriting, doubling or reviving a job. It reads the whole input before the first write, and compares its jobs
 * with the target. Each commit also records how many lasting lines of jobs have been written, and no later import writes them again.
 */

import { createHash } from "node:crypto";
import { type Jobs, jobsIn } from "../../../runtime/addons/jobs/jobs.js";
import { BATCH_SIZE, chunksOf, entriesOf, readAll } from "../../../runtime/addons/jobs/key-requests.js";
import { dataKey, sentKey } from "../../../runtime/addons/jobs/keys/layout.js";
import { nameOf } from "../../../runtime/addons/jobs/reports.js";
import type { Check, Operation } from "../../../runtime/api/operations.js";
import type { ReturningStore } from "../../../runtime/api/store.js";
import { hiddenKey } from "../../../runtime/encoding/hidden-keys.js";
import { tryOr } from "../../../runtime/support/thrown-values.js";
import { Problem } from "../../terminal/problem.js";
import { Spool } from "../export/spool.js";
import { IMPORTS, type JobLine, jobLineOf, type Subject } from "./job-lines.js";
import { type Asked, askedBy } from "./line.js";
import type { FoundObject } from "./objects.js";

/**
 * `lines` is one more than the input has when the import is complete. `latest` is when the last unfinished job of each queue was sent.
 * `kept` lists the settings of which the target has kept its own version.
 */
type Progress = { lines: number; isComplete: boolean; latest: [queue: string, sentAt: number][]; kept: string[] };
/** `position` is the number of lasting lines before the subject's first line. */
type Seen = Subject & { position: number; isLasting: boolean };

/** The objects of one write to the temporary file. */
const SPOOLED = 32;
const HIDDEN = "\\u0000hidden";
const FRAME = /^\s*\{\s*"(?:export|end)"/;

export class JobMerge {
  readonly #target: Pick<ReturningStore, "queue">;
  readonly #scope: string | undefined;
  readonly #skipped: number;
  readonly #digest = createHash("sha256");
  readonly #subjects = new Map<string, Seen>();
  /** When the unfinished jobs of each queue were sent. */
  readonly #sent = new Map<string, { first: number; last: number }>();
  /** The subjects of which the target keeps its own version. */
  readonly #kept = new Set<string>();
  readonly #keptSettings: string[] = [];
  readonly #groups = new Set<string>();
  #source = { cluster: "", takenAt: "" };
  #flaw: unknown;
  #isOpen = false;
  #hasJobs = false;
  #total = 0;
  #position = 0;
  #key = "";
  #stored: Progress | undefined;
  #checks: Check[] | undefined;

  /** `scope` is the id of a target that is no cluster. Lines up to `skipped` are there already. */
  constructor(target: Pick<ReturningStore, "queue">, scope: string | undefined, skipped: number) {
    this.#target = target;
    this.#scope = scope;
    this.#skipped = skipped;
  }

  /**
   * Yields the objects once their jobs are known to fit into the target. `copy` reads the same input. Without it, the objects wait in a
   * temporary file, from the first line of an export or of a job on.
   */
  async *checked(objects: AsyncIterable<FoundObject>, copy?: AsyncIterable<FoundObject>): AsyncGenerator<FoundObject> {
    const batch: FoundObject[] = [];
    let spool: Spool<FoundObject> | undefined;
    try {
      for await (const found of copy ?? objects) {
        this.#survey(found);
        if (copy) continue;
        if (this.#isOpen || this.#hasJobs) spool ??= await Spool.create();
        if (!spool) yield found;
        else if (batch.push(found) === SPOOLED) await spool.add(batch.splice(0));
      }
      if (this.#hasJobs) await this.#compare();
      yield* copy ? objects : (spool?.items() ?? []);
      yield* batch;
    } finally {
      await spool?.close();
    }
  }

  /** Whether the line is to be written. Call this for the lines in their order, and then `add` for each line that is written. */
  admits(line: JobLine): boolean {
    const isNew = this.#position >= (this.#stored?.lines ?? 0);
    if (isNew && !(line.subject && this.#kept.has(idOf(line.subject)))) return true;
    this.#position += Number(line.isLasting);
    return false;
  }

  /** The checks fail the commit if the application has sent a job with the same id or group since the comparison. */
  add({ key, kind, isLasting }: JobLine): void {
    this.#position += Number(isLasting);
    this.#checks ??= [];
    const isExclusive = kind === "data" || kind === "line" || (kind === "group" && !this.#groups.has(key));
    if (isExclusive) this.#checks.push({ key, is: "absent" });
    if (kind === "group") this.#groups.add(key);
  }

  /** What the next commit needs besides its lines, if it has jobs or ends their import. */
  takeCommit(isLast: boolean): { record: Operation; checks: Check[] } | undefined {
    const [key, stored, checks] = [this.#key, this.#stored, this.#checks];
    if (!checks && !(isLast && this.#hasJobs && !stored?.isComplete)) return undefined;
    const latest = [...this.#sent].map(([queue, { last }]): [string, number] => [queue, last]);
    this.#stored = {
      lines: isLast ? this.#total + 1 : this.#position,
      isComplete: isLast,
      latest,
      kept: this.#keptSettings,
    };
    this.#checks = undefined;
    const unchanged: Check = stored ? { key, is: "equals", value: stored } : { key, is: "absent" };
    return { record: { op: "put", key, value: this.#stored }, checks: [unchanged, ...(checks ?? [])] };
  }

  get #jobs(): Jobs {
    return jobsIn(this.#target);
  }

  #survey(found: FoundObject): void {
    const asked = this.#parse(found);
    if (asked?.kind === "begin") this.#source = { ...this.#source, ...JSON.parse(found.text ?? "").export };
    if (asked?.kind === "begin" || asked?.kind === "end") this.#isOpen = asked.kind === "begin";
    const line = asked?.kind === "operation" && !asked.expired && jobLineOf(asked.operation);
    if (!line) return;
    this.#hasJobs = true;
    this.#note(line);
    if (!line.isLasting) return;
    // The history is left out, because it changes between two exports of a source that has been stopped.
    this.#digest.update(JSON.stringify(asked.operation));
    this.#total += 1;
    if (found.number <= this.#skipped) this.#position = this.#total;
  }

  /** A mistake in a line of a job would change the digest when it is corrected. The import reports other mistakes when it reaches them. */
  #parse(found: FoundObject): Asked | undefined {
    if (found.text !== undefined && !found.text.includes(HIDDEN))
      return FRAME.test(found.text) ? tryOr(undefined, () => askedBy(found)) : undefined;
    try {
      return askedBy(found);
    } catch (error) {
      if (found.number > this.#skipped) this.#flaw ??= error;
      return undefined;
    }
  }

  #note({ subject, sentAt, isLasting }: JobLine): void {
    if (!subject) return;
    const seen = this.#subjects.getOrInsert(idOf(subject), { ...subject, position: this.#total, isLasting });
    seen.isLasting ||= isLasting;
    if (sentAt === undefined) return;
    const { first = sentAt, last = sentAt } = this.#sent.get(subject.queue) ?? {};
    this.#sent.set(subject.queue, { first: Math.min(first, sentAt), last: Math.max(last, sentAt) });
  }

  async #compare(): Promise<void> {
    if (this.#flaw) throw this.#flaw;
    if (this.#isOpen) throw new Problem("the export is truncated: its final line is missing");
    const { cluster, takenAt } = this.#source;
    this.#key = hiddenKey([IMPORTS, cluster, this.#total > 0 ? this.#digest.digest("hex") : takenAt]);
    const others: Progress[] = [];
    for await (const { key, value } of entriesOf<Progress>(this.#jobs.keys, {
      prefix: hiddenKey([IMPORTS, cluster]),
    })) {
      if (key === this.#key) this.#stored = value;
      else others.push(value);
    }
    if (this.#stored?.isComplete) return;
    if (!this.#stored) await this.#requireUnseen(others);
    const written = Math.max(this.#position, this.#stored?.lines ?? 0);
    const earlier = this.#stored?.kept ?? [];
    const isOpen = (one: Seen): boolean => one.position >= written || !one.isLasting || earlier.includes(idOf(one));
    const open = [...this.#subjects.values()].filter(isOpen);
    for (const [queue, some] of Map.groupBy(open, (one) => one.queue))
      for (const chunk of chunksOf(some, BATCH_SIZE)) await this.#compareSubjects(queue, chunk);
  }

  /** A job that has finished may have left no trace, so only its origin shows that the target has had it. */
  async #requireUnseen(others: readonly Progress[]): Promise<void> {
    // A position begins with the id of the cluster.
    const target = this.#scope ?? (await this.#jobs.keys.snapshot({ keys: [this.#key] })).position?.split(".")[0];
    if (this.#sent.size > 0 && this.#source.cluster === target)
      throw refusal(
        "the export was taken from this target, where its jobs still exist or have ended",
        "Import it into a new target",
      );
    for (const { latest, isComplete } of others) {
      const [queue] = latest.find(([queue, sentAt]) => (this.#sent.get(queue)?.first ?? Number.NaN) <= sentAt) ?? [];
      const next = isComplete ? "Import it into a new target" : "Finish that import with its own input";
      if (queue !== undefined)
        throw refusal(
          `another export of the same source has brought jobs of queue ${queue} here, and this export could run them again`,
          next,
        );
    }
  }

  async #compareSubjects(queue: string, subjects: readonly Seen[]): Promise<void> {
    const { keys, store } = this.#jobs;
    const ids = subjects.flatMap(({ type, name }) => (type === "job" ? name : []));
    const records = ids.length > 0 ? await store.reader.get(queue, ids) : [];
    const taken = new Set(records.flatMap((job) => job?.id ?? []));
    const keysOf = ({ type, name }: Seen): string[] =>
      type === "job" ? [sentKey(queue, name), dataKey(queue, name)] : [name];
    const entries = await readAll(keys, subjects.flatMap(keysOf));
    const found = new Set(entries.flatMap(({ key, value }) => (value === undefined ? [] : key)));
    // An earlier run can have written the `sentKey` before the first line of its job.
    if (this.#stored || this.#position > 0) for (const id of ids) found.delete(sentKey(queue, id));
    for (const subject of subjects.filter((one) => taken.has(one.name) || keysOf(one).some((key) => found.has(key)))) {
      requireMergeable(subject);
      this.#kept.add(idOf(subject));
      if (subject.type === "setting") this.#keptSettings.push(idOf(subject));
    }
  }
}

/** For a subject that the target has too. The target keeps its own schedule, and its own job instead of a finished one. */
function requireMergeable({ type, queue, name, group, isLasting }: Seen): void {
  if (type === "group")
    throw refusal(
      `the target has unfinished jobs in the group ${JSON.stringify(group)} of queue ${queue}, so the order of the group is unclear`,
      "Let those jobs finish and import again",
    );
  if (type === "job" && isLasting)
    throw refusal(
      `the target already has ${nameOf({ queue, id: name })}, or has had it`,
      "Remove that job from the source and export again, or import into a new target",
    );
}

function idOf({ type, queue, name }: Subject): string {
  return JSON.stringify([type, queue, name]);
}

function refusal(reason: string, next: string): Problem {
  return new Problem(
    `${reason}. ${next}. To import only keys and files, pipe the input through: grep -vF '"\\u0000hidden/'`,
  );
}
