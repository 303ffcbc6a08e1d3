/** Session of a person or script: runs statements on a cluster, and keeps the open transaction. */

import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import { AyesError, asAyesError } from "../../runtime/api/errors.js";
import type { Check, Key, Operation } from "../../runtime/api/operations.js";
import type { Watch, WatchOptions } from "../../runtime/api/watches.js";
import { compact } from "../../runtime/support/defined-properties.js";
import { textbookOn } from "../../runtime/transactions/textbook.js";
import type { Confirm } from "../terminal/confirm.js";
import { type Failure, failureOf } from "../terminal/exit.js";
import { Problem } from "../terminal/problem.js";
import type { FileReader } from "../terminal/values.js";
import type { FileStep } from "./families/files.js";
import { type RepeatCheck, type Repeated, watchForRepeat } from "./families/repeated-ids.js";
import { type Postponed, STEPPING } from "./families/stepping.js";
import type { Ending, TxnOptions } from "./families/transaction.js";
import type { Link } from "./link.js";
import { lastWriterOf, OpenTransaction, type Size, sizeText } from "./open-transaction.js";
import { helpText } from "./parsing/grammar.js";
import type { Reply } from "./reply.js";
import { HANDLERS, type Statement, type Step } from "./statement.js";
import {
  Bodies,
  changeFile,
  type Interruptible,
  isFileStep,
  loadCheck,
  loadOperation,
  operationsOf,
  SentContents,
} from "./steps.js";

/** A statement for the cluster or the open transaction; the runner carries out the others. */
export type Request = Exclude<Statement, { kind: "watch" | "follow" | "timing" | "quit" }>;

/** Ids that are remembered for completion. */
const TXNS_MOST = 100;

export class Session {
  readonly readFile: FileReader;
  readonly confirm: Confirm;
  /** Statements that wait for a person to take the steps of the protocol. */
  postponed: Postponed | undefined;
  /** Is aborted by Ctrl-C. A write that has been sent then ends with the outcome `unknown`. */
  interrupted: AbortSignal | undefined;
  /** Whether a person reads the answers. Only then do statements look up what would explain them. */
  isAtTerminal = false;
  /** Whether `keys`, `scan` and `ls` without `--limit` go on to the end. The caller then runs the `sequel` of each reply. */
  listsAll = false;
  /** Whether the prompt prints what a restarted node finds in its log. Only the process that hosts the cluster can. */
  showsReplays = false;
  readonly #link: Link;
  readonly #bodies: Bodies;
  #open: OpenTransaction | undefined;
  #txns: string[] = [];

  constructor(
    link: Link,
    readFile: FileReader,
    bodies: Bodies = new Bodies(),
    confirm: Confirm = () => Promise.resolve(false),
  ) {
    this.#link = link;
    this.readFile = readFile;
    this.#bodies = bodies;
    this.confirm = confirm;
  }

  /** The open transaction, which answers reads in place of the cluster. */
  get open(): OpenTransaction | undefined {
    return this.#open;
  }

  /** Size of the open transaction; undefined without one. */
  get pending(): Size | undefined {
    return this.#open?.size;
  }

  /** Ids of transactions seen here, newest first. */
  get txns(): readonly string[] {
    return this.#txns;
  }

  cluster(): Promise<ReturningCluster> {
    return this.#link.cluster();
  }

  get url(): string | undefined {
    return this.#link.url;
  }

  /** Committed changes as they come. */
  async watch(options: WatchOptions): Promise<Watch> {
    return (await this.cluster()).watch(options);
  }

  help(topic: string | undefined): string {
    return helpText(topic);
  }

  /** Runs one statement. Never rejects: a failure is a reply. */
  run(statement: Request): Promise<Reply> {
    const reply = this.#run(statement);
    const takesSteps = Object.hasOwn(STEPPING.handlers, statement.kind);
    return this.postponed && !takesSteps ? this.postponed.first(reply) : reply;
  }

  async #run(statement: Request): Promise<Reply> {
    try {
      const handle = HANDLERS[statement.kind] as (statement: Request, session: Session) => Promise<Reply>;
      return await handle(statement, this);
    } catch (error) {
      const failure = failureOf(error);
      if (failure instanceof AyesError) this.#link.failed(failure);
      if (spoilsTransaction(statement, failure)) this.#open?.fail();
      return { kind: "failed", error: failure, command: statement.kind };
    }
  }

  /**
   * Notes that statements were not run, so that the open transaction cannot commit without them. If one of them was `begin`, the
   * statements that follow belong to a failed transaction, and must not commit one by one.
   */
  skip(opensTransaction: boolean): void {
    if (opensTransaction && !this.#open) this.begin({});
    this.#open?.fail();
  }

  begin(options: TxnOptions): Reply {
    this.requireNone();
    this.#open = new OpenTransaction(options, () => this.cluster(), this.#bodies);
    return note("transaction open: nothing is locked or written until you commit", { transaction: "open" });
  }

  rollback(): Reply {
    const forgotten = sizeText(this.#requireOpen().size) || "empty";
    this.#end();
    return note(`rolled back (${forgotten}). Nothing was written`, { transaction: "rolled-back" });
  }

  async commit(): Promise<Reply> {
    const open = this.#requireOpen();
    const cluster = await this.cluster();
    try {
      const repeatedIn = await this.#watchForRepeat(cluster, open.id);
      const { result, account } = await open.commit(cluster, this.#interruptible);
      this.#end();
      const repeated = await repeatedIn?.(result);
      if (repeated) return this.concluded(result, repeated);
      const changedBy = await lastWriterOf(result, account, cluster);
      return { ...this.concluded(result), account, ...(changedBy !== undefined && { changedBy }) };
    } catch (error) {
      // Refused before it became a transaction: the person may correct it. Otherwise it may have happened.
      if (!asAyesError(error).definite) this.#end();
      throw error;
    }
  }

  /** Adds steps to the open transaction, or runs them as a transaction of their own. */
  async take(steps: readonly Step[]): Promise<Reply> {
    const open = this.#open;
    if (open) {
      for (const step of steps) await this.#collect(open, step);
      return note(sizeText(open.size), { transaction: "open", ...open.size });
    }
    const [first] = steps;
    if (first && steps.length === 1 && isFileStep(first)) return this.#changeFile(first);
    const deleted = steps.flatMap((step) => (step.kind === "del" ? [step.key] : []));
    const [reply, files] = await Promise.all([this.transact(steps, {}), this.filesNamed(deleted)]);
    return files.length > 0 ? { ...reply, files } : reply;
  }

  /** The files that are called like these keys: `del` and `get` are about keys, and their user may mean a file. */
  async filesNamed(keys: readonly Key[]): Promise<string[]> {
    const { files } = await this.cluster();
    const found = keys.map(async (key) => {
      // Without waiting for writers. A key that is no path has no file, nor is there any in etcd.
      const stat = typeof key === "string" && (await files.stat(key, { read: "committed" }).catch(() => undefined));
      return stat ? [stat.path] : [];
    });
    return (await Promise.all(found)).flat();
  }

  /** Rejects with `not-found`, where a transaction would be aborted by a check. */
  async #changeFile(step: FileStep): Promise<Reply> {
    const contents = this.#newContents();
    try {
      const cluster = await this.cluster();
      const how = { ...textbookOn(cluster), ...this.#interruptible };
      return this.concluded(await changeFile(cluster.files, step, contents, how));
    } finally {
      await contents.release();
    }
  }

  /** Runs steps as one transaction. */
  async transact(steps: readonly Step[], options: TxnOptions): Promise<Extract<Reply, { kind: "result" }>> {
    const contents = this.#newContents();
    try {
      const { operations, checks } = await this.#listOf(steps, contents);
      const cluster = await this.cluster();
      // People see what becomes of each transaction, also when a second one would fare better.
      const how = { ...options, ...this.#interruptible, retry: false, ...(checks.length > 0 && { checks }) };
      const repeatedIn = await this.#watchForRepeat(cluster, options.id);
      const result = await cluster.transact(operations, { ...textbookOn(cluster), ...how });
      return this.concluded(result, await repeatedIn?.(result));
    } finally {
      await contents.release();
    }
  }

  /** While a person steps through the protocol, the request must be held before they ask for the next step. */
  #watchForRepeat(cluster: ReturningCluster, id: string | undefined): Promise<RepeatCheck> | undefined {
    return id !== undefined && this.isAtTerminal && !this.postponed ? watchForRepeat(cluster, id) : undefined;
  }

  get #interruptible(): Interruptible {
    return compact({ signal: this.interrupted });
  }

  #newContents(): SentContents {
    return new SentContents(this.#bodies, () => this.cluster());
  }

  /** Makes the reply about a transaction that has ended. */
  concluded(result: Ending, repeated?: Repeated): Extract<Reply, { kind: "result" }> {
    if (result.txn !== undefined) this.remember(result.txn);
    if (result.outcome === "unknown") this.#link.failed(new AyesError(result.why.code));
    // The library's reason speaks of an AbortSignal.
    if ("why" in result && result.why.code === "cancelled") {
      return { kind: "result", result: { ...result, why: { ...result.why, detail: "Ctrl-C ended the wait" } } };
    }
    return { kind: "result", result, ...(repeated && { repeated }) };
  }

  remember(txn: string): void {
    this.#txns = [txn, ...this.#txns.filter((known) => known !== txn)].slice(0, TXNS_MOST);
  }

  requireNone(): void {
    if (this.#open) throw new Problem("a transaction is already open. Type `commit` or `rollback` first");
  }

  #requireOpen(): OpenTransaction {
    if (!this.#open) throw new Problem("no transaction is open. Type `begin` first");
    return this.#open;
  }

  #end(): void {
    void this.#open?.release();
    this.#open = undefined;
  }

  async #collect(open: OpenTransaction, step: Step): Promise<void> {
    if (isFileStep(step)) await open.collect(step);
    else if (step.kind === "check") open.require(await loadCheck(step, this.readFile));
    else open.write(await loadOperation(step, this.readFile));
  }

  async #listOf(steps: readonly Step[], contents: SentContents): Promise<{ operations: Operation[]; checks: Check[] }> {
    const operations: Operation[] = [];
    const checks: Check[] = [];
    for (const step of steps) {
      if (isFileStep(step)) {
        const file = await operationsOf(step, contents);
        operations.push(...file.operations);
        checks.push(...file.checks);
      } else if (step.kind === "check") checks.push(await loadCheck(step, this.readFile));
      else operations.push(await loadOperation(step, this.readFile));
    }
    return { operations, checks };
  }
}

/** A read that finds nothing has its answer. A `commit` that was refused has lost no statement, and can be repeated. */
function spoilsTransaction({ kind }: Request, failure: Failure): boolean {
  const isMissing = failure instanceof AyesError && failure.code === "not-found";
  return kind !== "commit" && !(isMissing && kind !== "step" && kind !== "steps");
}

function note(text: string, facts: object): Reply {
  return { kind: "note", text, facts };
}
