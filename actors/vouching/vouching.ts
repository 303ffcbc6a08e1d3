/**
 * Keeps a node from acting until the other nodes have vouched that its storage has not gone back in time (VOUCH1 to VOUCH5).
 *
 * This check stands between the mailbox and the protocols, which see none of its messages. It logs nothing, and a commit does
 * not involve it.
 */

import { decodeView, isChange } from "../membership/view.js";
import type { Node } from "../node.js";
import { Broken, type Event, type Outgoing, type Output, type World } from "../protocol.js";
import type { Prepared } from "../record.js";
import type { Millis, NodeId, Position } from "../transaction.js";
import type { Settings } from "../waits/timeouts.js";
import { HeldEvents } from "./held-events.js";
import type { Commit, Testimony, Vouch, VouchRequest } from "./messages.js";
import {
  claimOf,
  lackedCommit,
  lackedInDoubt,
  testifyForCoordinator,
  testifyForReplica,
  testifyOfThreePhase,
} from "./testimony.js";

/** `remote`: a connection between machines. */
export type Link = "local" | "remote";

export type VouchingOptions = { self: NodeId; epoch: number; coordinators: readonly NodeId[]; settings: Settings };

type Witness = {
  hasVouched: boolean;
  /** The node does not act before this instant, unless the witness answers or is reported down. */
  holdsUntil: Millis;
  /** The question that it has not answered. */
  question?: VouchRequest | undefined;
  resendAt: Millis;
};

const NEVER: Millis = Number.POSITIVE_INFINITY;
/** VOUCH4. A witness that has vouched before delays the node at most this long, so a hung machine cannot stop a healthy one. */
const RECHECK_MS = 2000;

export class Vouching {
  readonly #options: VouchingOptions;
  readonly #node: Node;
  /** The claim after the replay, before any commit could raise the clock. */
  readonly #claim: Pick<VouchRequest, "clock" | "open">;
  readonly #witnesses = new Map<NodeId, Witness>();
  readonly #links = new Map<NodeId, Link | undefined>();
  /** The testimony that cannot be judged yet, or that the testimony of another witness may complete. */
  readonly #testimonies = new Map<NodeId, Testimony>();
  readonly #held = new HeldEvents();
  #awaited: NodeId[] = [];
  #questions = 0;
  #deadline: Millis = NEVER;

  /** To be called after the replay. Storage that has never run cannot be an old copy, so the first epoch waits for no witness. */
  constructor(options: VouchingOptions, node: Node) {
    this.#options = options;
    this.#node = node;
    this.#claim = claimOf(node.recollection);
    this.#enroll(options.epoch === 1 ? 0 : NEVER);
    this.#awaited = this.#awaitedAt(0);
  }

  /** The witnesses that the node waits for. */
  get awaited(): readonly NodeId[] {
    return this.#awaited;
  }

  /** Whether the node must not vote, decide, or answer a linearizable read. */
  get holds(): boolean {
    return this.#awaited.length > 0;
  }

  deadline(): Millis | undefined {
    return this.#deadline === NEVER ? undefined : this.#deadline;
  }

  /** To be called with each report that a node is up, before the report reaches `admit`. */
  introduce(node: NodeId, link: Link | undefined): void {
    this.#links.set(node, link);
  }

  /**
   * Returns the events that the protocols may handle in this turn, and the messages of the check, which can leave at once.
   * Throws `Broken` (`stale-store`) if a witness contradicts the node.
   */
  admit(arrived: Event[], world: World): { events: Event[]; messages: Outgoing[] } {
    const { now } = world;
    if (!this.holds && now < this.#deadline && !arrived.some(concernsCheck)) return { events: arrived, messages: [] };
    const messages: Outgoing[] = [];
    const others = arrived.filter((event) => !this.#take(event, world, messages));
    messages.push(...this.#ask(now));
    this.#awaited = this.#awaitedAt(now);
    this.#judge(this.#node.serves ? this.#node.positions.clock : undefined, world);
    const events = this.holds ? others.filter((event) => !this.#held.hold(event, now)) : others;
    if (this.holds) {
      const { self } = this.#options;
      const detail = `${self} is waiting for ${this.#awaited.join(", ")} to confirm that its data is current`;
      messages.push(...this.#held.expire(now, { code: "unavailable", node: self, detail }));
    }
    const released = this.holds ? [] : this.#held.release(now);
    const instants = [...this.#witnesses.values()].flatMap(({ resendAt, holdsUntil }) => [resendAt, holdsUntil]);
    this.#deadline = Math.min(this.#held.deadline, ...instants.filter((at) => at > now));
    return { events: [...released, ...events], messages };
  }

  /**
   * VOUCH5. To be called with the output of each turn, before it is committed. An in-sync replica that is behind only has to
   * catch up, so its witnesses count once it serves, or votes for a view without having copied the data.
   */
  review({ records }: Output, world: World): void {
    if (this.#testimonies.size === 0) return;
    const founding = records.map(({ record }) => record).find((record) => record.kind === "prepared" && founds(record));
    if (founding?.kind === "prepared") this.#judge(founding.position - 1, world);
    else if (this.#node.serves) this.#judge(this.#node.positions.clock, world);
  }

  /** Returns true for the messages of the check, which the protocols do not get. */
  #take(event: Event, world: World, messages: Outgoing[]): boolean {
    if (event.kind === "peer") this.#onPeer(event.node, event.up, world.now);
    if (event.kind !== "message") return false;
    const { source, body } = event;
    if (body.kind === "enroll") this.#enroll(0, body);
    else if (body.kind === "vouch") this.#onVouch(source, body);
    else if (body.kind === "vouch-request") messages.push(this.#testify(source, body, world));
    return body.kind === "vouch" || body.kind === "vouch-request";
  }

  /** A coordinator without data knows nothing that concerns another coordinator. A new member is a copy of an old one. */
  #enroll(holdsUntil: Millis, { nodes, replicas } = this.#node.members): void {
    const { self } = this.#options;
    const wanted = (replicas.includes(self) ? nodes : replicas).filter((node) => node !== self);
    for (const node of this.#witnesses.keys()) if (!wanted.includes(node)) this.#witnesses.delete(node);
    for (const node of wanted.filter((one) => !this.#witnesses.has(one)))
      this.#witnesses.set(node, { hasVouched: holdsUntil === 0, holdsUntil, resendAt: NEVER });
  }

  /** VOUCH4. A machine can resume with an old memory, so each new connection repeats the question. */
  #onPeer(node: NodeId, isUp: boolean, now: Millis): void {
    const witness = this.#witnesses.get(node);
    if (!witness) return;
    const link = isUp ? this.#links.get(node) : undefined;
    const { hasVouched } = witness;
    if (link === undefined || (hasVouched && link === "local")) {
      this.#witnesses.set(node, { hasVouched, holdsUntil: 0, resendAt: NEVER });
      return;
    }
    this.#questions += 1;
    const claim = hasVouched ? claimOf(this.#node.recollection) : this.#claim;
    const question = { kind: "vouch-request", epoch: this.#options.epoch, request: this.#questions, ...claim } as const;
    this.#witnesses.set(node, {
      hasVouched,
      holdsUntil: hasVouched ? now + RECHECK_MS : NEVER,
      question,
      resendAt: now,
    });
  }

  /** A late answer does not vouch, but the commits that it names are as true as those of a timely one. */
  #onVouch(source: NodeId, { epoch, request, testimony }: Vouch): void {
    this.#testimonies.set(source, { ...this.#testimonies.get(source), ...testimony });
    const { question } = this.#witnesses.get(source) ?? {};
    if (question?.epoch !== epoch || question.request !== request) return;
    this.#witnesses.set(source, { hasVouched: true, holdsUntil: 0, resendAt: NEVER });
  }

  #testify(node: NodeId, question: VouchRequest, world: World): Outgoing {
    const witness = this.#witnesses.get(node);
    // That node drops a question which arrives before the report that this node is up. Its own question shows that it has the report.
    if (witness?.question) witness.resendAt = world.now;
    const { recollection, members } = this.#node;
    const own = members.replicas.includes(node)
      ? testifyForReplica(recollection, world, question)
      : testifyForCoordinator(recollection, { node, coordinators: this.#options.coordinators }, question);
    const testimony = { ...own, ...testifyOfThreePhase(recollection, node, question) };
    return { target: node, body: { kind: "vouch", epoch: question.epoch, request: question.request, testimony } };
  }

  #ask(now: Millis): Outgoing[] {
    return [...this.#witnesses].flatMap(([target, witness]) => {
      if (!witness.question || now < witness.resendAt) return [];
      witness.resendAt = now + this.#options.settings.resendAfterMs;
      return [{ target, body: witness.question }];
    });
  }

  #awaitedAt(now: Millis): NodeId[] {
    return [...this.#witnesses].flatMap(([node, { holdsUntil }]) => (now < holdsUntil ? [node] : []));
  }

  /** `clock` is undefined while the node is an in-sync replica that may be behind. */
  #judge(clock: Position | undefined, world: World): void {
    const { recollection } = this.#node;
    const inDoubt = [...this.#testimonies.values()].flatMap((testimony) => testimony.inDoubt ?? []);
    for (const [witness, testimony] of this.#testimonies) {
      const lacked = clock === undefined ? undefined : lackedCommit(recollection, world, clock, testimony);
      const commit = lacked ?? lackedInDoubt(recollection, world, testimony, inDoubt);
      if (commit) throw stale(this.#options.self, witness, commit);
    }
    if (clock !== undefined && !this.holds) this.#testimonies.clear();
  }
}

function concernsCheck(event: Event): boolean {
  if (event.kind !== "message") return event.kind === "peer";
  return event.body.kind === "vouch" || event.body.kind === "vouch-request" || event.body.kind === "enroll";
}

/** UP3. A view that admits a newcomer says up to where the newcomer was copied. */
function founds({ writes }: Prepared): boolean {
  const view = isChange(writes) ? writes[0]?.value : undefined;
  return view !== undefined && decodeView(view).since === undefined;
}

function stale(node: NodeId, witness: NodeId, { txn }: Commit): Broken {
  const lack = `it lacks transaction ${txn}, which ${witness} has committed`;
  return new Broken("stale-store", `the storage of ${node} has gone back in time: ${lack}`);
}
