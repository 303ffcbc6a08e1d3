/** Sets the rules for the votes of each node: rules that outlive the program, functions of the program, and people. */

import { join } from "node:path";
import { ALWAYS, succeed, type Validator } from "../../../actors/data/validator.js";
import type { Consider, Lapsed, VerdictReport } from "../../../actors/message.js";
import type { NodeId } from "../../../actors/transaction.js";
import { sealText, unsealText } from "../../../storage/codec.js";
import { readText } from "../../../storage/guard.js";
import type { Shape } from "../../api/cluster/shape.js";
import { AyesError } from "../../api/errors.js";
import { LIMITS } from "../../api/limits.js";
import type { Log } from "../../api/log.js";
import type { ValidatorFunction } from "../../api/operations.js";
import type { Clock } from "../../nodes/clock.js";
import type { NodeSpec } from "../../nodes/node-spec.js";
import type { Supervisor } from "../../nodes/supervisor/supervisor.js";
import { describe } from "../../support/json-shape.js";
import { messageOf, truncate } from "../../support/thrown-values.js";
import { checkRule, checkVoter } from "../../validation/validators.js";
import { writeBeside } from "../data-folder/cluster-file.js";
import { BallotBox } from "./ballot-box.js";
import { proposalOf } from "./proposal.js";

export type ValidatorsOptions = {
  folder: string;
  shape: Shape;
  supervisor: Supervisor;
  clock: Clock;
  log?: Log | undefined;
  tell(node: NodeId, verdict: VerdictReport): void;
};

const FILE = "validators.json";
const FORMAT = 1;
const OUTSIDE: Validator = { rule: "outside" };

/** Reads the rules from a data folder, for each node that has one. */
export function readRules(folder: string): Record<NodeId, Validator> {
  const path = join(folder, FILE);
  const sealed = readText(path);
  if (sealed === undefined) return {};
  const text = unsealText(sealed);
  if (text === undefined) {
    const help = "Restore the file from a copy, or delete it to reset every node's validator to `always`";
    throw new AyesError("damaged-store", `${path} is damaged. ${help}`);
  }
  const { format, rules } = JSON.parse(text) as { format: number; rules: Record<NodeId, Validator> };
  if (format === FORMAT) return rules;
  throw new AyesError("other-version", `${path} has format ${format}, but this version of Ayes reads format ${FORMAT}`);
}

/** Writes the rules. They are on disk when it returns. */
export function writeRules(folder: string, rules: Readonly<Record<NodeId, Validator>>): void {
  writeBeside(folder, FILE, sealText(JSON.stringify({ format: FORMAT, rules })));
}

export class Validators {
  readonly ballots: BallotBox;
  readonly #options: ValidatorsOptions;
  readonly #functions = new Map<NodeId, ValidatorFunction>();

  constructor(options: ValidatorsOptions) {
    this.#options = options;
    this.ballots = new BallotBox({ ...options, ruling: (node) => this.#ruling(node) });
  }

  /** Sets the rule for a node's votes: on disk first, then at the node. Rejects and changes nothing for bad input. */
  async set(node: unknown, validator: unknown): Promise<Validator> {
    const name = checkVoter(node, this.#options.shape);
    const own = typeof validator === "function" ? (validator as ValidatorFunction) : undefined;
    const next = succeed(this.#ruling(name), own ? OUTSIDE : checkRule(validator));
    this.save(name, next);
    if (own) this.#functions.set(name, own);
    await this.#tell(name, next);
    // Deleted last, since the node asks the function until it has the new rule.
    if (this.#ruling(name) === next && lasting(next) === next) this.#functions.delete(name);
    return next;
  }

  /** The rule for a node's votes: what the node says if it answers, else what was set. */
  async of(node: unknown): Promise<Validator> {
    const name = checkVoter(node, this.#options.shape);
    const report = await this.#options.supervisor.ask(name, (control) => control.inspect());
    return report?.validator ?? this.#ruling(name);
  }

  /** Whether any node has a rule other than `always`. */
  get areSet(): boolean {
    return this.#options.supervisor.children().some(({ spec: { validator = ALWAYS } }) => validator.rule !== "always");
  }

  /** Drops the rule of a node that has left: it is not for a new one of its name. */
  forget(node: NodeId): void {
    this.#functions.delete(node);
    if (readRules(this.#options.folder)[node]) this.save(node, ALWAYS);
  }

  /** Logs and returns the rule that no longer holds, because its node has been removed. */
  dropped({ self: node, validator = ALWAYS }: NodeSpec): Validator | undefined {
    if (validator.rule === "always") return undefined;
    const says = `the validator of ${node} (${validator.rule}) no longer applies, because ${node} was removed. To keep the rule, set it on another replica`;
    this.#options.log?.({ level: "warn", event: "validator-dropped", says, node });
    return validator;
  }

  hear(body: Consider | Lapsed, node: NodeId): void {
    if (body.kind === "lapsed") this.#lapse(node);
    else if (this.#ruling(node).rule === "person" && !this.#functions.has(node)) this.ballots.ask(body, node);
    else void this.#consider(body, node).then((verdict) => this.#options.tell(node, verdict));
  }

  /** Ends a `no-next` rule. On a full disk the node goes on all the same, and votes no once more after a restart. */
  #lapse(node: NodeId): void {
    const ruling = this.#ruling(node);
    if (ruling.rule !== "no-next") return;
    try {
      this.save(node, ruling.after);
    } catch {
      // One no too many is better than a node that cannot go on.
    }
    void this.#tell(node, ruling.after).catch(() => undefined);
  }

  #tell(node: NodeId, validator: Validator): Promise<void> {
    return this.#options.supervisor.configure(node, { validator }, (control) => control.validate(validator));
  }

  async #consider(question: Consider, node: NodeId): Promise<VerdictReport> {
    const { txn, attempt } = question;
    const said = (yes: boolean, detail = ""): VerdictReport => {
      return { kind: "verdict", txn, attempt, yes, detail: truncate(detail, LIMITS.reasonCharacters) };
    };
    const vote = this.#functions.get(node);
    if (!vote) return said(false, `the validator function of ${node} is no longer registered`);
    try {
      const answer: unknown = await vote(proposalOf(question, node));
      if (answer === true) return said(true);
      if (typeof answer === "string") return said(false, answer);
      return said(false, `the validator function of ${node} returned ${describe(answer)}`);
    } catch (error) {
      return said(false, messageOf(error));
    }
  }

  #ruling(node: NodeId): Validator {
    const child = this.#options.supervisor.children().find(({ spec }) => spec.self === node);
    return child?.spec.validator ?? ALWAYS;
  }

  /** Writes the rules of all nodes, with a new rule for one of them if it is given. */
  save(node?: NodeId, validator: Validator = ALWAYS): void {
    const { folder, supervisor } = this.#options;
    const names = supervisor.children().map(({ spec }) => spec.self);
    const rulings = names.map((name) => [name, lasting(name === node ? validator : this.#ruling(name))] as const);
    const rules = Object.fromEntries(rulings.filter(([, { rule }]) => rule !== "always"));
    writeRules(folder, rules);
  }
}

/** The part of a rule that outlives the program: no function does. */
export function lasting(validator: Validator): Validator {
  if (validator.rule === "outside") return ALWAYS;
  if (validator.rule !== "no-next") return validator;
  const after = lasting(validator.after);
  return after === validator.after ? validator : { ...validator, after };
}
