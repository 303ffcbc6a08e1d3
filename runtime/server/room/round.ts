/** One vote of the people in the room: who votes at which node, how long, and whose vote is missing. */

import type { NodeId, TxnId } from "../../../actors/transaction.js";
import { listed } from "../../support/text.js";
import type { CastVote, Choice } from "./scene.js";

/** `leader` is the node that coordinates the transaction. */
export type Question = { txn: TxnId; by: string; text: string; lastsMs: number; leader: NodeId };

export type Voter = { name: string; node: NodeId };

/** Why no more votes count. */
type End = { kind: "refused"; name: string } | { kind: "late" } | { kind: "lost"; says: string };

/** Answers for a node: `true` is yes, a text is the reason of a no. */
type Verdict = true | string;

export class Round {
  readonly question: Question;
  readonly #endsAt: number;
  readonly #votes: Map<string, CastVote>;
  readonly #waiting: { node: NodeId; answer(verdict: Verdict): void }[] = [];
  readonly #timer: NodeJS.Timeout;
  #end: End | undefined;

  /** `onLate` is called when the time is up and a vote is missing. */
  constructor(question: Question, voters: readonly Voter[], onLate: () => void) {
    this.question = question;
    this.#endsAt = performance.now() + question.lastsMs;
    this.#votes = new Map(voters.map(({ name, node }) => [name, { name, node }]));
    // A missing vote counts as no.
    this.#timer = setTimeout(() => this.#stop({ kind: "late" }) && onLate(), question.lastsMs);
  }

  get leftMs(): number {
    return Math.max(0, Math.round(this.#endsAt - performance.now()));
  }

  get votes(): readonly CastVote[] {
    return [...this.#votes.values()];
  }

  /** Whether votes are still taken. */
  get isOpen(): boolean {
    return this.#end === undefined && this.missing.length > 0;
  }

  /** Whether all have voted commit. */
  get isUnanimous(): boolean {
    return this.votes.every(({ choice }) => choice === "commit");
  }

  /** People who have not voted. */
  get missing(): string[] {
    return this.votes.filter(({ choice }) => choice === undefined).map(({ name }) => name);
  }

  /** The vote of a person; undefined for one who does not vote in this round. */
  voteOf(name: string): CastVote | undefined {
    return this.#votes.get(name);
  }

  /** Counts a vote. Returns whether it was taken: the first one of a person counts, as long as the round is open. */
  cast(name: string, choice: Choice): boolean {
    const vote = this.#votes.get(name);
    if (!vote || vote.choice !== undefined || !this.isOpen) return false;
    this.#votes.set(name, { ...vote, choice });
    if (choice === "abort") this.#stop({ kind: "refused", name });
    else this.#answer();
    if (!this.isOpen) clearTimeout(this.#timer);
    return true;
  }

  /** Ends the voting because the coordinator has gone: `says` tells how. Returns whether a vote was missing. */
  lose(says: string): boolean {
    return this.#stop({ kind: "lost", says });
  }

  close(): void {
    clearTimeout(this.#timer);
  }

  /** The vote of a node: yes when all of its people have voted commit, no when one has not. */
  verdictOf(node: NodeId): Promise<Verdict> {
    return new Promise((answer) => {
      this.#waiting.push({ node, answer });
      this.#answer();
    });
  }

  /** Why nothing was committed; undefined when no person is the reason. */
  get objection(): string | undefined {
    const missing = listed(this.missing);
    const votes = this.missing.length === 1 ? "vote" : "votes";
    switch (this.#end?.kind) {
      case "refused":
        return `${this.#end.name} voted abort`;
      case "late":
        return `the ${votes} of ${missing} did not arrive in time`;
      case "lost":
        return `${this.#end.says} before the ${votes} of ${missing} arrived`;
      default:
        return undefined;
    }
  }

  /** What the votes of the others say to a person whose coordinator has left. */
  learnedBy(name: string): string[] {
    const own = this.#votes.get(name);
    const others = this.votes.filter((vote) => vote !== own);
    const voted = others.filter(({ choice }) => choice !== undefined).map((vote) => vote.name);
    const has = voted.length === 1 ? "has" : "have";
    const unvoted = this.votes.filter(({ choice }) => choice === undefined);
    return [
      `The coordinator, ${this.question.by}, left during the vote.`,
      ...(own?.choice ? [`You had voted ${own.choice} and cannot decide alone.`] : []),
      ...(voted.length > 0 ? [`${listed(voted)} ${has} voted, which does not reveal the outcome.`] : []),
      ...unvoted.map((vote) => `${vote === own ? "You" : vote.name} had not voted, so ${vote.node} votes no.`),
      "No node can have committed without all votes, so the transaction is aborted.",
    ];
  }

  #stop(end: End): boolean {
    if (this.#end || this.isUnanimous) return false;
    clearTimeout(this.#timer);
    this.#end = end;
    this.#answer();
    return true;
  }

  #answer(): void {
    for (const { node, answer } of this.#waiting) {
      const own = this.votes.filter((vote) => vote.node === node);
      if (own.every(({ choice }) => choice === "commit")) answer(true);
      else if (this.#end) answer(this.objection ?? "");
    }
  }
}
