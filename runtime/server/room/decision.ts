/** Runs one vote of the room as a transaction of the cluster: a node votes yes when all of its people do. */

import { setTimeout as sleep } from "node:timers/promises";
import type { NodeId, Outcome } from "../../../actors/transaction.js";
import type { ReturningCluster } from "../../api/cluster/cluster.js";
import { asAyesError, explain, type Why } from "../../api/errors.js";
import type { Check, Operation, Proposal } from "../../api/operations.js";
import { Learned } from "./learned.js";
import { type Question, Round, type Voter } from "./round.js";
import type { Person, RoundScene } from "./scene.js";

type DecisionOptions = {
  cluster: ReturningCluster;
  question: Question;
  voters: readonly Voter[];
  /** Called for each change that people see. */
  onNews(): void;
  /** Called once, when the coordinator's node has gone down in the middle. */
  onLost(): void;
  /** Called once, when the outcome is known. */
  onEnd(outcome: Outcome, sentence: string): void;
};

/** How much longer than the people the coordinator waits. */
const SLACK_MS = 10_000;
const ASK_AGAIN_MS = 500;

export class Decision {
  readonly round: Round;
  readonly #options: DecisionOptions;
  readonly #learned: Learned;
  #end: { outcome: Outcome; sentence: string } | undefined;
  #settled: Promise<void> | undefined;
  #stopObserving: () => void = () => undefined;
  #isClosed = false;
  /** Whether the coordinator's person left while a vote was missing. */
  #wasLeft = false;
  #wasLost = false;

  constructor(options: DecisionOptions) {
    this.#options = options;
    const { question, voters, onNews } = options;
    this.round = new Round(question, voters, onNews);
    this.#learned = new Learned(question.txn, question.leader, this.#nodes);
  }

  get isOver(): boolean {
    return this.#end !== undefined;
  }

  /** Resolves when the transaction has ended for the cluster, too, and the nodes vote by their old rules again. */
  get settled(): Promise<void> {
    return this.#settled ?? Promise.resolve();
  }

  begin(operations: readonly Operation[], checks: readonly Check[]): void {
    // People decide until its very end: by the rule `always` a node would say yes to a question that comes late.
    this.#settled = this.#run(operations, checks).finally(() => this.#release());
  }

  async #run(operations: readonly Operation[], checks: readonly Check[]): Promise<void> {
    const { cluster, question } = this.#options;
    this.#stopObserving = cluster.tracing.observe((event) => {
      if (this.#learned.hear(event)) this.#look();
    });
    try {
      await Promise.all(this.#nodes.map((node) => cluster.validate(node, (proposal) => this.#consider(proposal))));
      const deadlineMs = question.lastsMs + SLACK_MS;
      const result = await cluster.transact(operations, { id: question.txn, checks, deadlineMs, retry: false });
      if (result.outcome === "unknown") await this.#awaitOutcome(result.why);
      else this.#finish(result.outcome, result.outcome === "aborted" ? result.why : undefined);
    } catch (thrown) {
      const error = asAyesError(thrown);
      if (error.definite) this.#finish("aborted", error.why);
      else await this.#awaitOutcome(error.why);
    }
  }

  /** Ends the voting because its coordinator has left. */
  lose(name: string): void {
    if (this.round.lose(`${name} left`)) this.#wasLeft = true;
  }

  sceneFor({ name, node, part }: Person, nameOf: (node: NodeId) => string): RoundScene {
    const { txn, by, text, lastsMs } = this.round.question;
    const { leftMs, isOpen, votes } = this.round;
    const own = this.round.voteOf(name);
    const learned = this.#wasLeft ? this.round.learnedBy(name) : this.#learned.sentences(own?.node ?? node, nameOf);
    return {
      ...{ txn, by, text, leftMs, lastsMs, learned },
      state: this.#end?.outcome ?? (isOpen ? "voting" : "waiting"),
      ...(own && { mine: own.choice === undefined ? {} : { choice: own.choice } }),
      ...(part === "coordinator" && { votes: [...votes] }),
      ...(this.#end && { sentence: this.#end.sentence }),
    };
  }

  close(): void {
    this.#isClosed = true;
    // Nodes that still wait for votes need not wait for their deadline.
    this.round.lose("the server was stopped");
    this.round.close();
    this.#stopObserving();
  }

  get #nodes(): NodeId[] {
    return [...new Set(this.round.votes.map(({ node }) => node))];
  }

  /** Other transactions go on while people think. */
  #consider({ txn, node }: Proposal): true | Promise<true | string> {
    return txn === this.round.question.txn ? this.round.verdictOf(node) : true;
  }

  /** Looks at what the nodes have learned: they may know the outcome while their coordinator is down. */
  #look(): void {
    if (this.#learned.wasLost) this.#goOn();
    if (this.#end && this.#learned.isSettled) this.#stopObserving();
    this.#options.onNews();
  }

  /** Goes on without the coordinator's node. */
  #goOn(): void {
    if (!this.#wasLost) this.#options.onLost();
    this.#wasLost = true;
    // The votes that are missing become a no, so nothing can commit any more, even if the coordinator comes back.
    if (this.round.lose(`${this.#options.question.leader} went down`)) this.#finish("aborted");
    else if (this.#learned.outcome) this.#finish(this.#learned.outcome);
  }

  async #awaitOutcome(cause: Why): Promise<void> {
    while (!this.#end && !this.#isClosed) {
      const answer = await this.#options.cluster.outcome(this.round.question.txn).catch(() => undefined);
      if (answer?.outcome === "committed") this.#finish("committed");
      else if (answer?.outcome === "aborted") this.#finish("aborted", answer.why);
      else if (answer?.outcome === "not-found") this.#finish("aborted", cause);
      else await sleep(ASK_AGAIN_MS);
    }
  }

  #finish(outcome: Outcome, why?: Why): void {
    if (this.#end) return;
    const sentence =
      outcome === "committed" ? "Global commit: all voted commit." : `Global abort: ${this.#reason(why)}.`;
    this.#end = { outcome, sentence };
    this.round.close();
    if (this.#learned.isSettled) this.#stopObserving();
    this.#options.onEnd(outcome, sentence);
  }

  #reason(why: Why | undefined): string {
    const { leader } = this.#options.question;
    if (this.round.objection !== undefined) return this.round.objection;
    if (this.#learned.wasLost) return `${leader} went down before it had decided`;
    return why ? explain(why) : "the cluster has no record of the transaction";
  }

  async #release(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => this.#free(node)));
  }

  /** A node that is down gets its rule when it is back. A rule that was set meanwhile stays. */
  async #free(node: NodeId): Promise<void> {
    const { cluster } = this.#options;
    try {
      if ((await cluster.validator(node)).rule === "outside") await cluster.validate(node, { rule: "always" });
    } catch {
      // The cluster is being closed, or the node is down.
    }
  }
}
