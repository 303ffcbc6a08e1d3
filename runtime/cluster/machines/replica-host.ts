/**
 * A participant's machine: connects its parts, and passes each new connection to the part that serves it. Once enrolled, a
 * participant needs no coordinator to start again.
 */

import { join } from "node:path";
import type { NodeId } from "../../../actors/transaction.js";
import type { Copy } from "../../../storage/maintenance/copy.js";
import type { Target } from "../../../storage/maintenance/snapshot.js";
import type { Life } from "../../api/cluster/tracing.js";
import { AyesError, asAyesError } from "../../api/errors.js";
import type { Log } from "../../api/log.js";
import type { Certificates } from "../../network/certificates.js";
import { type Line, readGreeting } from "../../network/connection.js";
import type { Enrolment } from "../../nodes/hosts/machine.js";
import { ROUTER, targetOf } from "../../nodes/node-spec.js";
import type { Supervisor } from "../../nodes/supervisor/supervisor.js";
import { lendExaminer } from "../examiner/distant.js";
import { Examiners } from "../examiner/examiner.js";
import type { TraceBook } from "../tracing/trace-book.js";
import { CoordinatorLink, type Hear } from "./coordinator-link.js";
import { readEnrolment, requireSameMembers, writeEnrolment } from "./enrolment.js";
import { dialForCopy, membershipFor, vacancyIn, type Wish } from "./greetings.js";
import { JournalRelay } from "./journal-relay.js";
import { OwnReads } from "./local-reads.js";
import type { Witnesses } from "./membership-proof.js";
import { Neighbours } from "./neighbours.js";
import { OwnNode } from "./own-node.js";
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
  /** When the scrub last finished checking the node. */
  scrubbedAt(): number;
  log?: Log | undefined;
};

export type Offer = { hear: Hear; end(): void };

export class Post {
  readonly #options: PostOptions;
  readonly #node: OwnNode;
  readonly #switchboard: Switchboard;
  readonly #ending = new AbortController();
  readonly #neighbours: Neighbours;
  readonly #offers = new Map<Line, Offer>();
  readonly supervisor: Supervisor;
  readonly examiners = new Examiners(true);
  /** Of the cluster that it belongs to. */
  reads: OwnReads | undefined;
  #enrolment: Enrolment | undefined;
  readonly #link: CoordinatorLink;
  readonly #journal: JournalRelay;

  constructor(options: PostOptions) {
    this.#options = options;
    this.#switchboard = new Switchboard((life) => options.traces.live(life));
    this.#journal = new JournalRelay({
      ...options,
      coordinator: () => this.#link.line,
      listen: (filter) => this.supervisor.listen(filter),
    });
    this.#neighbours = new Neighbours({
      ...{ id: options.id, certificates: options.certificates, switchboard: this.#switchboard, log: options.log },
      enrolment: () => this.#enrolment,
      node: () => this.#node.child,
    });
    this.#node = new OwnNode({
      ...options,
      reads: () => this.reads as OwnReads,
      changed: (isUp) => (isUp ? this.#onUp() : this.#onDown()),
      report: (report) => this.#journal.take(report),
    });
    this.supervisor = this.#node.supervisor;
    const { id, folder, certificates } = options;
    this.#link = new CoordinatorLink({
      ...{ ...options, node: this.#node, switchboard: this.#switchboard, journal: this.#journal },
      enrolment: () => this.#enrolment,
      keep: (enrolment) => this.#keep(enrolment),
      copy: async (known) => options.fetchCopy(await dialForCopy(known, certificates), join(folder, "nodes", id)),
    });
  }

  /** Starts the node again, if it belongs to a cluster. Throws for a folder that is not its own. */
  begin(): void {
    this.#journal.listen(undefined);
    this.#enrolment = readEnrolment(this.#options.folder, this.#options.id);
    if (!this.#enrolment) return;
    this.#belong(this.#enrolment);
    void this.#node.start(this.#enrolment);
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
    [this.#link.line && [this.#link.line], this.#neighbours.all]
      .filter((lines) => lines !== undefined)
      .map((lines) => lines.map((line) => ({ roundTrip: () => this.#switchboard.confirm(line) })));

  async close(): Promise<void> {
    this.#ending.abort();
    await this.#node.started;
    this.reads?.close();
    await this.examiners.close();
    await this.supervisor.stop();
    this.#neighbours.close();
    for (const line of [this.#link.line, ...this.#offers.keys()]) line?.end("the participant was stopped");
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
    if (enrolment) return this.#link.serve(line, source, enrolment);
    const known = this.#enrolment;
    if (begins) return this.#answer(line, () => vacancyIn(greeting, this.#options, known, this.#node));
    if (asksMembership)
      return this.#answer(line, () => membershipFor(source, known, this.#link.line !== undefined, this.#node));
    if (known?.spec.cluster !== cluster || ((contents || examine) && !known.spec.coordinators.includes(source))) {
      throw new AyesError("unavailable", `${id} is not a member of that cluster, or has not joined it yet`);
    }
    if (contents) return this.#keepOffer(line, this.#options.serveContents(line));
    if (examine && this.#node.child) return this.#keepOffer(line, lendExaminer(line, targetOf(this.#node.child.spec)));
    requireSameMembers(source, greeting, known);
    return copyAfter === undefined ? this.#neighbours.serve(line, source) : this.#offer(line, source, copyAfter);
  }

  /** Answers a greeting that is a question, once the node has started or failed to. */
  #answer(line: Line, answer: () => unknown): Hear {
    void this.#node.started
      .then(async () => line.send(await answer()))
      .catch((error: unknown) => line.refuse(asAyesError(error)));
    return () => undefined;
  }

  #offer(line: Line, node: NodeId, epoch: number): Hear {
    const { state, spec } = this.#node.child ?? {};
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

  #keep(enrolment: Enrolment): void {
    const isFirst = this.#enrolment === undefined;
    writeEnrolment(this.#options.folder, enrolment);
    this.#neighbours.follow(enrolment);
    this.#enrolment = enrolment;
    if (isFirst) this.#belong(enrolment);
    this.#neighbours.dial();
  }

  #lose(line: Line): void {
    this.#offers.get(line)?.end();
    this.#offers.delete(line);
    this.#switchboard.disconnect(line);
    this.#neighbours.forget(line);
    this.#link.forget(line);
  }

  #onUp(): void {
    const { id } = this.#options;
    const { host, epoch } = this.#node.child ?? {};
    const known = this.#enrolment;
    if (!host || !known) return;
    if (known.spec.create) {
      this.#keep({ ...known, spec: { ...known.spec, create: false } });
    }
    const { coordinators, replicas } = known.spec;
    this.#switchboard.attach(host, [...coordinators, ...replicas.filter((node) => node !== id)], ROUTER);
    this.#neighbours.tell({ up: epoch });
  }

  /** The coordinator learns of it by the end of its line. */
  #onDown(): void {
    this.#switchboard.detach();
    this.#neighbours.tell({ down: this.#node.child?.epoch });
    this.#link.line?.end("the participant's node has stopped");
  }
}
