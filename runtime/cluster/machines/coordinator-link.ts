/** A participant's connection to its coordinator: checks the coordinator, presents the node, and relays calls and messages. */

import { ALWAYS, type Validator } from "../../../actors/data/validator.js";
import type { NodeId } from "../../../actors/transaction.js";
import { AyesError, asAyesError } from "../../api/errors.js";
import type { Log } from "../../api/log.js";
import { handled } from "../../async/handled-promises.js";
import type { Line } from "../../network/connection.js";
import { exposeControl, type NodeControl } from "../../nodes/control.js";
import type { Enrolment, Roster } from "../../nodes/hosts/machine.js";
import { ROUTER } from "../../nodes/node-spec.js";
import { tryOr } from "../../support/thrown-values.js";
import {
  hasPassed,
  merged,
  refusalOfMembers,
  refusalOfStart,
  refusalOfStorage,
  requireFit,
  withEpoch,
  withValidator,
} from "./enrolment.js";
import type { JournalRelay } from "./journal-relay.js";
import type { OwnNode } from "./own-node.js";
import { relayedControl } from "./relayed-control.js";
import type { Switchboard } from "./switchboard.js";

export type Hear = (frame: unknown) => void;

type LinkOptions = {
  id: NodeId;
  folder: string;
  node: OwnNode;
  switchboard: Switchboard;
  journal: JournalRelay;
  enrolment(): Enrolment | undefined;
  /** Writes the enrolment to disk, and connects to its members. */
  keep(enrolment: Enrolment): void;
  /** Replaces the node's storage with a copy from the participant that the enrolment names. */
  copy(enrolment: Enrolment): Promise<void>;
  scrubbedAt(): number;
  log?: Log | undefined;
};

export class CoordinatorLink {
  line: Line | undefined;
  readonly #options: LinkOptions;
  /** The coordinator's validator for this node, until the coordinator has passed its check. An outdated folder has old rules. */
  #proposed: Validator | undefined;

  constructor(options: LinkOptions) {
    this.#options = options;
  }

  /** Answers the greeting of a coordinator. Throws if this participant cannot belong to that cluster. */
  serve(line: Line, source: NodeId, told: Enrolment): Hear {
    const { node, enrolment } = this.#options;
    const known = enrolment();
    requireFit(told, source, { ...this.#options, known: known?.spec });
    const outdated = known && refusalOfMembers(told, known);
    const retired = known && refusalOfStorage(told, known, !node.hasData);
    if (outdated) line.refuse(outdated, "members");
    else if (retired) line.refuse(retired);
    else return this.#accept(line, source, told);
    return () => undefined;
  }

  /** To be called with every connection that has ended. */
  forget(line: Line): void {
    if (line !== this.line) return;
    this.line = undefined;
    this.#options.journal.onCoordinatorLost();
    const fate = this.#known.spec.register
      ? "will be resolved from the external decision log (register)"
      : "keep their locks until it is back";
    const says = `the coordinator is unreachable. Transactions that are prepared here ${fate}`;
    this.#options.log?.({ level: "warn", event: "coordinator-away", says });
  }

  get #known(): Enrolment {
    return this.#options.enrolment() as Enrolment;
  }

  #accept(line: Line, source: NodeId, told: Enrolment): Hear {
    const { switchboard, enrolment, keep, log } = this.#options;
    keep(merged(told, enrolment()));
    this.#proposed = told.spec.validator ?? ALWAYS;
    // A coordinator that is being rebuilt cannot report its predecessor as down, because it does not know that epoch.
    if (this.line) switchboard.disconnect(this.line);
    this.line?.end("a newer connection replaced this one");
    this.line = line;
    switchboard.connect([source, ROUTER], line);
    switchboard.awaitIntroduction(line);
    log?.({ level: "info", event: "coordinator-connected", says: `coordinator ${source} is connected`, node: source });
    let control: Hear = () => undefined;
    exposeControl(this.#controlFor(line), {
      post: (message) => line.send({ control: message }),
      listen: (listener) => {
        control = listener;
      },
    });
    void this.#startNode(this.#known)
      .then(() => this.#present(line, told.spec))
      .catch((error: unknown) => line.refuse(asAyesError(error)));
    return (frame) => {
      if ("control" in (frame as object)) return control((frame as { control: unknown }).control);
      const { envelope = {} } = frame as { envelope?: unknown };
      if (line === this.line) this.#notePass(source, envelope);
      switchboard.receive(envelope, line);
    };
  }

  /** Stores the coordinator's epoch and validator before the node acts on its first request. */
  #notePass(source: NodeId, envelope: unknown): void {
    const isNews = this.#proposed !== undefined || Object(envelope).epoch > (this.#known.seen?.epoch ?? 0);
    if (!isNews || !hasPassed(source, envelope)) return;
    const known = withEpoch(this.#known, envelope.epoch);
    this.#options.keep(this.#proposed ? withValidator(known, this.#proposed) : known);
    this.#proposed = undefined;
  }

  async #startNode(known: Enrolment): Promise<void> {
    const { id, node, copy } = this.#options;
    const { copyFrom, sinceEpoch = 0 } = known.spec;
    await node.started;
    if (copyFrom !== undefined && !node.hasData) await copy(known);
    await node.start(known);
    // An epoch never goes back. The node has started by itself, before the coordinator could say which epoch it had reached.
    const { state, epoch = sinceEpoch } = node.child ?? {};
    if (state !== "up" || epoch >= sinceEpoch) return this.#enrollNode();
    const reason = `the storage of ${id} has gone back in time: it is in run ${epoch} of the node, but the node had reached run ${sinceEpoch}`;
    // The end of the node closes this connection, so the refusal does not wait for it.
    void handled(node.condemn(reason));
    throw new AyesError("stale-store", reason);
  }

  /** Sends the members to the node of this machine, if they have changed since its start. */
  async #enrollNode(): Promise<void> {
    const { node, switchboard } = this.#options;
    const { self, coordinators, replicas } = this.#known.spec;
    if (node.child?.spec.replicas.join() === replicas.join()) return;
    switchboard.link(replicas.filter((other) => other !== self));
    const order = { kind: "enroll" as const, nodes: [...coordinators, ...replicas], replicas };
    await node.supervisor.configure(self, { replicas }, (control) => control.obey(order));
  }

  /** Shows the coordinator that the node is up, or says why not. */
  async #present(line: Line, { validator = ALWAYS, traceFilter, coordinators }: Enrolment["spec"]): Promise<void> {
    const { id, node, journal } = this.#options;
    const { state, epoch, code = "unavailable", reason = "the participant's node is not running" } = node.child ?? {};
    if (line !== this.line) return;
    if (state !== "up" || epoch === undefined) return line.refuse({ code, message: reason });
    journal.listen(traceFilter);
    await node.supervisor.ask(id, (control) => control.validate(validator));
    const seen = Math.max(this.#known.seen?.epoch ?? 0, this.#options.switchboard.epochOf(coordinators.join()));
    line.send({ notice: "ready", epoch, seen });
    journal.sendMissed(line);
  }

  /** An outdated folder may be from before the first token, so only a coordinator that has passed its check can lift the setting. */
  #noteTokens(requiresTokens: boolean): boolean {
    if (requiresTokens === (this.#known.requiresTokens === true)) return true;
    if (!requiresTokens && this.#proposed) return false;
    try {
      this.#options.keep({ ...this.#known, requiresTokens });
      return true;
    } catch (error) {
      const says = `cannot record whether a rebuilt coordinator must require tokens: ${asAyesError(error).message}`;
      this.#options.log?.({ level: "warn", event: "access", says, requires: "token" });
      return false;
    }
  }

  /** The coordinator must not stop the node, and knows only the nodes of its own machine. */
  #controlFor(line: Line): NodeControl {
    const { node, journal, switchboard, keep, scrubbedAt } = this.#options;
    return relayedControl((question) => node.ask(question), line, {
      stop: () => line.end("the coordinator closed the connection"),
      listen: (filter) => journal.listen(filter),
      measured: () =>
        node.ask(async (own) => ({ ...(await own.call((it) => it.measured())), scrubbedAt: scrubbedAt() })),
      epochOf: (other) => switchboard.epochOf(other),
      noteTokens: (areRequired) => this.#noteTokens(areRequired),
      follow: async ({ replicas, ...roster }: Roster) => {
        keep({ ...this.#known, ...roster, spec: { ...this.#known.spec, replicas } });
        await this.#enrollNode();
      },
      validate: (rule) => {
        if (rule.rule !== "no-next") this.#proposed = undefined;
        // On a full disk, the coordinator's copy of the rule has to do until the next connection.
        tryOr(undefined, () => keep(withValidator(this.#known, rule)));
        return node.ask((own) => own.call((control) => control.validate(rule)));
      },
      peer: async (other, up, epoch, link) => {
        if (!this.#known.spec.coordinators.includes(other)) return;
        const refusal = up ? refusalOfStart(this.#known, other, epoch, switchboard.epochOf(other)) : undefined;
        if (refusal) return line.refuse(refusal, "log");
        switchboard.peer(other, up, epoch, { link });
        await switchboard.introduced(line);
      },
    });
  }
}
