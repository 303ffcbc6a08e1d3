/** Tells what the nodes of a transaction learned from each other after their coordinator went down. */

import type { Message } from "../../../actors/message.js";
import type { NodeId, Outcome, TxnId } from "../../../actors/transaction.js";
import type { Step, TraceEvent } from "../../api/cluster/tracing.js";
import { listed } from "../../support/text.js";

/** What one node told another one. `voted`: it has merely voted yes. `unvoted`: it had not voted, and so votes no. */
type Told = { from: NodeId; to: NodeId; says: "voted" | "unvoted" | Outcome; when: "before" | "meanwhile" | "after" };

/** Names a node together with its people. */
type Naming = (node: NodeId) => string;

export class Learned {
  readonly #txn: TxnId;
  readonly #coordinator: NodeId;
  /** The nodes that have people. */
  readonly #peopled: ReadonlySet<NodeId>;
  /** The latest message of each node to each other one. */
  readonly #told = new Map<string, Told>();
  readonly #promised = new Set<NodeId>();
  readonly #ended = new Map<NodeId, Outcome>();
  #wasLost = false;
  /** Whether the coordinator's node is up. */
  #isBack = true;

  constructor(txn: TxnId, coordinator: NodeId, peopled: readonly NodeId[]) {
    this.#txn = txn;
    this.#coordinator = coordinator;
    this.#peopled = new Set(peopled);
  }

  /** Whether the coordinator's node has been down since the transaction began. */
  get wasLost(): boolean {
    return this.#wasLost;
  }

  /** The outcome, as soon as one participant knows it. */
  get outcome(): Outcome | undefined {
    return [...this.#ended.values()][0];
  }

  /** Whether all that promised know the outcome, and the coordinator is up: nothing more will be learned. */
  get isSettled(): boolean {
    return this.#isBack && [...this.#promised].every((node) => this.#ended.has(node));
  }

  /** Returns whether there is news. */
  hear(event: TraceEvent): boolean {
    if (event.kind === "life" && event.life.node === this.#coordinator) {
      this.#isBack = event.life.state === "up";
      this.#wasLost ||= !this.#isBack;
      return true;
    }
    if (event.kind !== "step" || event.txn !== this.#txn) return false;
    this.#note(event.step);
    return true;
  }

  /** For the people at a node: what it was told. For the coordinator: what all were told. */
  sentences(node: NodeId, nameOf: Naming): string[] {
    if (!this.#wasLost) return [];
    const isCoordinator = node === this.#coordinator;
    const hearers = isCoordinator ? [...this.#peopled] : [node];
    return [
      `${nameOf(this.#coordinator)} went down during the vote.`,
      ...(isCoordinator ? [] : this.#position(node, nameOf)),
      ...hearers.flatMap((to) => this.#toldTo(to, nameOf)),
      ...this.#rest(node, nameOf),
    ];
  }

  #position(node: NodeId, nameOf: Naming): string[] {
    if (this.#told.get(nameFor(this.#coordinator, node))?.when === "before") return [];
    if (this.#promised.has(node)) {
      return [`${nameOf(node)} had voted yes and cannot decide alone, so it asked the other participants.`];
    }
    return [`${nameOf(node)} had not voted yet, so it votes no. The transaction cannot commit without its yes.`];
  }

  /** Begins with what is no information. */
  #toldTo(node: NodeId, nameOf: Naming): string[] {
    const told = [...this.#told.values()].filter(({ to }) => to === node);
    // A node that was still asking its people when the coordinator was up did not know either.
    const merelyVoted = told.filter(({ says, from }) => says === "voted" && this.#promised.has(from));
    const voted = merelyVoted.map(({ from }) => nameOf(from));
    const have = voted.length === 1 ? "it has" : "they have";
    const merely = `${listed(voted)} told ${nameOf(node)} that ${have} also voted yes, which does not reveal the outcome.`;
    const others = told.filter(({ says }) => says !== "voted").map((one) => this.#sentenceOf(one, nameOf));
    const outcome = this.#promised.has(node) ? this.#ended.get(node) : undefined;
    const led =
      outcome && others.length === 0 ? [`${nameOf(node)} took over as coordinator and decided: ${outcome}.`] : others;
    return voted.length === 0 ? led : [merely, ...led];
  }

  #sentenceOf({ from, to, says, when }: Told, nameOf: Naming): string {
    const verb = { before: "had told", meanwhile: "told", after: "is back, and told" }[when];
    const begin = `${nameOf(from)} ${verb} ${nameOf(to)}`;
    if (says === "unvoted")
      return `${begin} that it had not voted. No node can have committed, so the transaction is aborted.`;
    const source = [...this.#told.values()].find((told) => told.to === from && told.says === "unvoted");
    const because = source && says === "aborted" ? `, because ${nameOf(source.from)} had not voted` : "";
    return `${begin} that the transaction is ${says}${because}.`;
  }

  #rest(node: NodeId, nameOf: Naming): string[] {
    const isOpen = this.#promised.has(node) ? !this.#ended.has(node) : this.#promised.size > 0 && !this.outcome;
    if (!isOpen || this.#isBack) return [];
    return [`No reachable node knows the decision, so all participants wait for ${nameOf(this.#coordinator)}.`];
  }

  #note({ node, inputs, records }: Step): void {
    for (const input of inputs) if (input.kind === "message") this.#noteMessage(input.body, input.source, node);
    for (const { record } of records) {
      if (node === this.#coordinator) continue;
      if (record.kind === "prepared") this.#promised.add(node);
      if (record.kind === "concluded") this.#ended.set(node, record.outcome);
    }
  }

  #noteMessage(body: Message, from: NodeId, to: NodeId): void {
    const isLeader = from === this.#coordinator;
    if (body.kind === "undecided" && !isLeader) this.#tell({ from, to, says: "voted", when: "meanwhile" });
    if (body.kind !== "decide" || this.#ended.has(to)) return;
    if (isLeader) {
      const when = this.#wasLost && this.#isBack ? "after" : "before";
      return this.#tell({ from, to, says: body.outcome, when });
    }
    const isFirst = body.why?.code === "abandoned" && !this.#promised.has(from);
    this.#tell({ from, to, says: isFirst ? "unvoted" : body.outcome, when: "meanwhile" });
  }

  #tell(told: Told): void {
    this.#told.set(nameFor(told.from, told.to), told);
  }
}

function nameFor(from: NodeId, to: NodeId): string {
  return `${from} ${to}`;
}
