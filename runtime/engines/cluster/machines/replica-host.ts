/**
 * The post of a participant: keeps the one node of this machine running, and serves the lines of its coordinator and of
 * the other participants. Once enrolled it needs no coordinator to start again.
 */

import { join } from "node:path";
import type { NodeId } from "../../../../actors/transaction.js";
import { ALWAYS } from "../../../../actors/validator.js";
import type { Copy } from "../../../../storage/maintenance/copy.js";
import type { Target } from "../../../../storage/maintenance/snapshot.js";
import type { Life } from "../../../api/cluster/tracing.js";
import { AyesError, asAyesError } from "../../../api/errors.js";
import type { Log } from "../../../api/log.js";
import type { Certificates } from "../../../network/certificates.js";
import { type Line, readGreeting } from "../../../network/connection.js";
import { exposeControl, type NodeControl, type RemoteControl } from "../../../nodes/control.js";
import { type Enrolment, olderRun, type Roster } from "../../../nodes/hosts/machine.js";
import { startThread } from "../../../nodes/hosts/thread.js";
import { ROUTER, targetOf } from "../../../nodes/node-spec.js";
import type { Child } from "../../../nodes/supervisor/child.js";
import { Supervisor } from "../../../nodes/supervisor/supervisor.js";
import { tryOr } from "../../../support/thrown-values.js";
import { Epochs } from "../data-folder/epochs.js";
import { lendExaminer } from "../examiner/distant.js";
import { Examiners } from "../examiner/examiner.js";
import type { TraceBook } from "../tracing/trace-book.js";
import {
  readEnrolment,
  refusalOfMembers,
  refusalOfStart,
  requireFit,
  requireGeneration,
  requireSameMembers,
  specOf,
  withEpochOf,
  withValidator,
  writeEnrolment,
} from "./enrolment.js";
import { dialForCopy, membershipFor, vacancyIn, type Wish } from "./greetings.js";
import { JournalRelay } from "./journal-relay.js";
import { OwnReads, READER } from "./local-reads.js";
import type { Witnesses } from "./membership-proof.js";
import { Neighbours } from "./neighbours.js";
import { relayedControl } from "./relayed-control.js";
import { Switchboard } from "./switchboard.js";

export type PostOptions = {
  id: NodeId;
  folder: string;
  certificates: Certificates | undefined;
  /** Called when it belongs to a cluster: at once when it starts again, else when its coordinator has greeted it. */
  enrolled(enrolment: Enrolment): void;
  life(life: Life): void;
  /** Keeps what this participant has seen of transactions. */
  traces: TraceBook;
  /** Sends a copy of the data to a participant that has lost its own, and takes one. */
  offerCopy(line: Line, target: Target, copy: Copy): Offer;
  fetchCopy(line: Line, folder: string): Promise<void>;
  /** Serves the contents of files to the coordinator. */
  serveContents(line: Line): Offer;
  log?: Log | undefined;
};

type Hear = (frame: unknown) => void;
export type Offer = { hear: Hear; end(): void };

export class Post {
  readonly #options: PostOptions;
  readonly #epochs: Epochs;
  readonly #switchboard: Switchboard;
  readonly #ending = new AbortController();
  readonly #neighbours: Neighbours;
  readonly #offers = new Map<Line, Offer>();
  readonly supervisor: Supervisor;
  readonly examiners = new Examiners();
  /** Of the cluster that it belongs to. */
  reads: OwnReads | undefined;
  #enrolment: Enrolment | undefined;
  #coordinator: Line | undefined;
  readonly #journal: JournalRelay;
  /** The start that is under way, or was the last. */
  #started: Promise<void> | undefined;

  constructor(options: PostOptions) {
    this.#options = options;
    this.#epochs = new Epochs(options.folder);
    this.#switchboard = new Switchboard((life) => options.traces.live(life));
    this.#journal = new JournalRelay({
      ...options,
      coordinator: () => this.#coordinator,
      listen: (filter) => this.supervisor.listen(filter),
    });
    this.#neighbours = new Neighbours({
      ...{ id: options.id, certificates: options.certificates, switchboard: this.#switchboard, log: options.log },
      enrolment: () => this.#enrolment,
      node: () => this.#child,
    });
    this.supervisor = new Supervisor({
      start: (...asked) => (this.reads?.sharing.announcing(startThread) ?? startThread)(...asked),
      router: READER,
      linkRouter: (node) => (this.reads as OwnReads).ports.newLink(node),
      peer: (node, up) => {
        this.reads?.router.peer(node, up);
        if (up) this.#onUp();
        else this.#onDown();
      },
      epoch: (node, epoch) => this.#epochs.remember(node, epoch),
      report: (report) => this.#journal.take(report),
      life: options.life,
    });
  }

  /** Starts the node again, if it belongs to a cluster. Throws for a folder that is not its own. */
  begin(): void {
    this.#journal.listen(undefined);
    this.#enrolment = readEnrolment(this.#options.folder, this.#options.id);
    if (!this.#enrolment) return;
    this.#belong(this.#enrolment);
    void this.#start(this.#enrolment);
    this.#neighbours.dial();
  }

  /** Serves a line that another machine has dialled. `bearer`: the node that its certificate names, if it had to show one. */
  accept(line: Line, bearer: NodeId | undefined): void {
    let hear: Hear = (frame) => {
      try {
        // A line that comes after the others were ended would never end.
        if (this.#ending.signal.aborted) throw new AyesError("unavailable", `${this.#options.id} is shutting down`);
        const greeting: Wish = readGreeting(frame);
        const { spec, generations } = this.#enrolment ?? {};
        if (greeting.asksName) line.send({ name: this.#options.id, cluster: spec?.cluster, generations });
        else hear = this.#greet(line, bearer, greeting);
      } catch (error) {
        line.refuse(asAyesError(error));
      }
    };
    line.open({ hear: (frame) => hear(frame), end: () => this.#lose(line) });
  }

  /** Whether the machine of another node is connected, and the node up. */
  sees(node: NodeId): boolean {
    return this.#switchboard.isUp(node);
  }

  get replicas(): readonly NodeId[] {
    return this.#enrolment?.spec.replicas ?? [];
  }

  readonly witnesses: Witnesses = () =>
    [this.#coordinator && [this.#coordinator], this.#neighbours.all]
      .filter((lines) => lines !== undefined)
      .map((lines) => lines.map((line) => ({ roundTrip: () => this.#switchboard.confirm(line) })));

  async close(): Promise<void> {
    this.#ending.abort();
    await this.#started;
    this.reads?.close();
    await this.examiners.close();
    await this.supervisor.stop();
    this.#neighbours.close();
    for (const line of [this.#coordinator, ...this.#offers.keys()]) line?.end("the participant was stopped");
    this.#switchboard.detach();
  }

  #belong(enrolment: Enrolment): void {
    this.reads = new OwnReads(enrolment.spec, this.witnesses);
    this.#options.enrolled(enrolment);
  }

  #greet(line: Line, bearer: NodeId | undefined, greeting: Wish): Hear {
    const { source, target, cluster } = greeting;
    const { id } = this.#options;
    if (bearer !== undefined && bearer !== source) {
      throw new AyesError("invalid", `${source} presented the certificate of ${bearer}`);
    }
    if (target !== id) throw new AyesError("foreign-store", `the participant at this address is ${id}, not ${target}`);
    const { enrolment, begins, asksMembership, contents, examine, copyAfter } = greeting;
    if (enrolment) return this.#serveCoordinator(line, source, enrolment);
    const known = this.#enrolment;
    if (begins) return this.#answer(line, () => vacancyIn(cluster, this.#options, known, this.#hasData));
    if (asksMembership) return this.#answer(line, () => membershipFor(source, known, this.#coordinator !== undefined));
    if (known?.spec.cluster !== cluster || ((contents || examine) && !known.spec.coordinators.includes(source))) {
      throw new AyesError("unavailable", `${id} is not a member of that cluster, or has not joined it yet`);
    }
    if (contents) return this.#keepOffer(line, this.#options.serveContents(line));
    if (examine && this.#child) return this.#keepOffer(line, lendExaminer(line, targetOf(this.#child.spec)));
    requireSameMembers(source, greeting, known);
    return copyAfter === undefined ? this.#neighbours.serve(line, source) : this.#offer(line, source, copyAfter);
  }

  /** Answers a greeting that is a question, once the node has started or failed to. */
  #answer(line: Line, answer: () => unknown): Hear {
    void Promise.resolve(this.#started)
      .then(() => line.send(answer()))
      .catch((error: unknown) => line.refuse(asAyesError(error)));
    return () => undefined;
  }

  /** Whether its node runs, or could. */
  get #hasData(): boolean {
    return this.#child !== undefined && this.#child.state !== "gave-up";
  }

  #offer(line: Line, node: NodeId, epoch: number): Hear {
    const { state, spec } = this.#child ?? {};
    if (!spec || state !== "up")
      throw new AyesError("unavailable", `${this.#options.id} cannot be copied, because it is not up`);
    const copy = {
      folder: join(this.#options.folder, "copies", node),
      identity: { cluster: spec.cluster, node },
      epoch,
    };
    return this.#keepOffer(line, this.#options.offerCopy(line, targetOf(spec), copy));
  }

  #keepOffer(line: Line, offer: Offer): Hear {
    this.#offers.set(line, offer);
    return (frame) => offer.hear(frame);
  }

  /** Fetches the data of another participant, if ours are gone and the coordinator says which one to take. */
  async #mend(enrolment: Enrolment): Promise<void> {
    await this.#started;
    if (enrolment.spec.copyFrom === undefined || this.#hasData) return;
    const { id, certificates, folder } = this.#options;
    await this.#options.fetchCopy(await dialForCopy(enrolment, certificates), join(folder, "nodes", id));
  }

  #serveCoordinator(line: Line, source: NodeId, enrolment: Enrolment): Hear {
    requireFit(enrolment, source, { ...this.#options, known: this.#enrolment?.spec });
    const refusal = this.#enrolment && refusalOfMembers(enrolment, this.#enrolment);
    if (refusal) {
      line.refuse(refusal, "members");
      return () => undefined;
    }
    if (this.#enrolment) requireGeneration(enrolment, this.#enrolment, !this.#hasData);
    const spec = { ...enrolment.spec, create: enrolment.spec.create && this.#enrolment?.spec.create !== false };
    const isNews = this.#enrolment === undefined;
    const { generations = this.#enrolment?.generations } = enrolment;
    this.#enrolment = this.#keep({ ...enrolment, spec, generations, seen: this.#enrolment?.seen });
    if (isNews) this.#belong(this.#enrolment);
    // A coordinator that is being rebuilt cannot report its predecessor as down, because it does not know that epoch.
    if (this.#coordinator) this.#switchboard.disconnect(this.#coordinator);
    this.#coordinator?.end("a newer connection replaced this one");
    this.#coordinator = line;
    this.#switchboard.connect([source, ROUTER], line);
    this.#switchboard.awaitIntroduction(line);
    const says = `coordinator ${source} is connected`;
    this.#options.log?.({ level: "info", event: "coordinator-connected", says, node: source });
    let control: Hear = () => undefined;
    exposeControl(this.#controlFor(line), {
      post: (message) => line.send({ control: message }),
      listen: (listener) => {
        control = listener;
      },
    });
    const begin = async (known: Enrolment) => {
      await this.#mend(known);
      await this.#start(known);
      await this.#requireEpoch(spec);
      await this.#enrollNode();
      await this.#present(line, spec);
    };
    void begin(this.#enrolment).catch((error: unknown) => line.refuse(asAyesError(error)));
    this.#neighbours.dial();
    return (frame) => {
      if ("control" in (frame as object)) return control((frame as { control: unknown }).control);
      const { envelope = {} } = frame as { envelope?: unknown };
      if (line === this.#coordinator) this.#noteEpoch(source, envelope);
      this.#switchboard.receive(envelope, line);
    };
  }

  #keep(enrolment: Enrolment): Enrolment {
    writeEnrolment(this.#options.folder, enrolment);
    this.#neighbours.follow(enrolment);
    this.#enrolment = enrolment;
    return enrolment;
  }

  async #follow({ replicas, ...roster }: Roster): Promise<void> {
    const known = this.#enrolment as Enrolment;
    this.#keep({ ...known, ...roster, spec: { ...known.spec, replicas } });
    this.#neighbours.dial();
    await this.#enrollNode();
  }

  /** Tells the node of this machine the members, if they have changed since its start. */
  async #enrollNode(): Promise<void> {
    const { self, coordinators, replicas } = (this.#enrolment as Enrolment).spec;
    if (this.#child?.spec.replicas.join() === replicas.join()) return;
    this.#switchboard.link(replicas.filter((node) => node !== self));
    const order = { kind: "enroll" as const, nodes: [...coordinators, ...replicas], replicas };
    await this.supervisor.configure(self, { replicas }, (control) => control.obey(order));
  }

  /** An epoch never goes back. The node has started by itself, before the coordinator could say which epoch it had reached. */
  async #requireEpoch({ self, sinceEpoch = 0 }: Enrolment["spec"]): Promise<void> {
    const { state, epoch = sinceEpoch } = this.#child ?? {};
    if (state !== "up" || epoch >= sinceEpoch) return;
    const reason = olderRun(self, epoch, sinceEpoch);
    await this.#own((node) => node.call((control) => control.condemn(reason))).catch(() => undefined);
    throw new AyesError("stale-store", reason);
  }

  #noteEpoch(source: NodeId, envelope: unknown): void {
    const known = withEpochOf(this.#enrolment as Enrolment, source, envelope);
    if (known !== this.#enrolment) this.#keep(known);
  }

  /** Shows the coordinator that its node is up, or says why not. */
  async #present(line: Line, { validator = ALWAYS, traceFilter, coordinators }: Enrolment["spec"]): Promise<void> {
    const { state, epoch, code = "unavailable", reason = "the participant's node is not running" } = this.#child ?? {};
    if (line !== this.#coordinator) return;
    if (state !== "up" || epoch === undefined) return line.refuse({ code, message: reason });
    this.#journal.listen(traceFilter);
    await this.#own((node) => node.call((control) => control.validate(validator))).catch(() => undefined);
    const seen = Math.max(this.#enrolment?.seen?.epoch ?? 0, this.#switchboard.epochOf(coordinators.join()));
    line.send({ notice: "ready", epoch, vouches: true, seen });
    this.#journal.sendMissed(line);
  }

  #lose(line: Line): void {
    this.#offers.get(line)?.end();
    this.#offers.delete(line);
    this.#switchboard.disconnect(line);
    this.#neighbours.forget(line);
    if (line !== this.#coordinator) return;
    this.#coordinator = undefined;
    this.#journal.onCoordinatorLost();
    const fate = this.#enrolment?.spec.register
      ? "will be resolved from the external decision log (register)"
      : "keep their locks until it is back";
    const says = `the coordinator is unreachable. Transactions that are prepared here ${fate}`;
    this.#options.log?.({ level: "warn", event: "coordinator-away", says });
  }

  /** Starts the node, unless it runs. */
  #start(enrolment: Enrolment): Promise<void> {
    this.#started = (this.#started ?? Promise.resolve()).then(async () => {
      const known = this.#child;
      const { id, folder } = this.#options;
      if (!known) await this.supervisor.start([specOf(enrolment, folder, this.#epochs.recall()[id])], () => true);
      else if (known.state !== "up") await this.supervisor.restart(known.spec.self).catch(() => undefined);
    });
    return this.#started;
  }

  #onUp(): void {
    const { id } = this.#options;
    const { host, epoch } = this.#child ?? {};
    const known = this.#enrolment;
    if (!host || !known) return;
    if (known.spec.create) {
      this.#keep({ ...known, spec: { ...known.spec, create: false } });
    }
    const { coordinators, replicas } = known.spec;
    this.#switchboard.attach(host, [...coordinators, ...replicas.filter((node) => node !== id)], ROUTER);
    this.#neighbours.tell({ up: epoch, vouches: true });
  }

  /** The coordinator learns of it by the end of its line. */
  #onDown(): void {
    this.#switchboard.detach();
    this.#neighbours.tell({ down: this.#child?.epoch });
    this.#coordinator?.end("the participant's node has stopped");
  }

  /** The node of this machine, once it was started. */
  get #child(): Child | undefined {
    return this.supervisor.children()[0];
  }

  async #own<T>(ask: (node: RemoteControl) => Promise<T>): Promise<T> {
    const { state, host } = this.#child ?? {};
    if (state !== "up" || !host) throw new AyesError("unavailable", `${this.#options.id} is down`);
    return ask(host.control);
  }

  /** The coordinator must not stop the node, and knows only the nodes of its own machine. */
  #controlFor(line: Line): NodeControl {
    return relayedControl((ask) => this.#own(ask), line, {
      stop: () => line.end("the coordinator closed the connection"),
      listen: (filter) => this.#journal.listen(filter),
      follow: (roster) => this.#follow(roster),
      validate: (rule) => {
        // On a full disk, the coordinator's copy of the rule has to do until the next connection.
        tryOr(undefined, () => this.#keep(withValidator(this.#enrolment as Enrolment, rule)));
        return this.#own((node) => node.call((control) => control.validate(rule)));
      },
      peer: async (node, up, epoch, link) => {
        if (!this.#enrolment?.spec.coordinators.includes(node)) return;
        const refusal = up ? refusalOfStart(this.#enrolment, node, epoch) : undefined;
        if (refusal) return line.refuse(refusal, "log");
        this.#switchboard.peer(node, up, epoch, { link });
        await this.#switchboard.introduced(line);
      },
    });
  }
}
