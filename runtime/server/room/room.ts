/** The room: people who log in under their own names, talk, and decide together what the cluster commits. */

import { homeOf, type NodeId, type Outcome } from "../../../actors/transaction.js";
import type { ReturningCluster } from "../../api/cluster/cluster.js";
import type { CrashPoint } from "../../api/cluster/crash-points.js";
import type { Status } from "../../api/cluster/status.js";
import { AyesError, asAyesError } from "../../api/errors.js";
import type { Log } from "../../api/log.js";
import { TIMED_OUT, within } from "../../async/deadline.js";
import { Waiters } from "../../async/wake-up.js";
import { newId } from "../../encoding/ids.js";
import { Decision } from "./decision.js";
import { checkChoice, checkMessage, checkName, checkPart, checkProposal, checkSeconds } from "./input.js";
import { appendTo, readOwnFile } from "./own-file.js";
import { People, type Resident } from "./people.js";
import type { Line, News, Scene } from "./scene.js";

export type RoomOptions = {
  /** How long a person stays whose page has closed: loading it again takes a moment. */
  graceMs?: number;
  /** How long the coordinator's node stays down when it was killed from here. */
  downMs?: number;
  /** Gets each request of the room as text. */
  onRequest?: ((text: string) => void) | undefined;
  /** Hears who comes and goes. */
  log?: Log | undefined;
};

/** Moments at which the coordinator's node can be killed from the room. */
export const MOMENTS = ["now", "before-decision", "after-decision", "partial-decision"] as const;

/** What is in the log of the server. What people say is not. */
const LOGGED: Partial<Record<Line["kind"], string>> = { came: "person-came", went: "person-went" };
const GRACE_MS = 3000;
const DOWN_MS = 10_000;
/** How long the next vote waits for the end of the last one. */
const SETTLING_MS = 5000;
const LINES_MOST = 200;

export class Room {
  readonly #cluster: ReturningCluster;
  readonly #options: RoomOptions;
  readonly #people: People;
  readonly #waiters = new Waiters();
  #lines: Line[] = [];
  #count = 0;
  #revision = 0;
  #decision: Decision | undefined;
  #isAsking = false;
  /** The vote whose coordinator was killed from here, or will be. */
  #struck: Decision | undefined;
  #chaos = false;

  constructor(cluster: ReturningCluster, options: RoomOptions = {}) {
    this.#cluster = cluster;
    this.#options = options;
    this.#people = new People({ graceMs: options.graceMs ?? GRACE_MS, onGone: (person) => this.#onGone(person) });
  }

  /** Logs a person in. Returns the seat: the secret by which a page acts for them. */
  async enter({ name: given, part: wanted }: Record<string, unknown>, request: string): Promise<string> {
    const [name, part] = [checkName(given), checkPart(wanted)];
    this.#people.requireFree(name, part);
    const status = await this.#cluster.status();
    this.#chaos = status.chaos;
    const node = part === "coordinator" ? leaderIn(status) : this.#nodeFor(name, status);
    const { person, seat } = this.#people.enter(name, part, node);
    this.#note({ kind: "came", text: `Client (${name}) connected`, request });
    void this.#loadFile(person);
    return seat;
  }

  /** Makes a participant the coordinator, while there is none. */
  async lead(seat: string): Promise<void> {
    const person = this.#people.at(seat);
    if (this.#decision?.isOver === false) throw new AyesError("overloaded", "a vote is in progress");
    const node = leaderIn(await this.#cluster.status());
    this.#people.requireNoLeader();
    Object.assign(person, { part: "coordinator", node } satisfies Partial<Resident>);
    this.#note({ kind: "came", text: `${person.name} is the coordinator` });
  }

  say(seat: string, text: unknown, request: string): void {
    const person = this.#people.at(seat);
    const message = checkMessage(text);
    this.#people.speak(person);
    this.#note({ ...by(person), kind: "said", text: message, request });
  }

  /** Asks all participants to vote on a text. Resolves with the id of the transaction when they are asked. */
  async ask(seat: string, { text: given, seconds }: Record<string, unknown>, request: string): Promise<string> {
    const person = this.#people.at(seat);
    const [text, lastsMs] = [checkProposal(given), checkSeconds(seconds) * 1000];
    if (person.part !== "coordinator") throw new AyesError("forbidden", "only the coordinator can start a vote");
    if (this.#isAsking || this.#decision?.isOver === false)
      throw new AyesError("overloaded", "a vote is already in progress");
    if (this.#people.participants.length === 0)
      throw new AyesError("invalid", "there are no participants in the room to vote", {
        next: "wait until a participant joins",
      });
    this.#isAsking = true;
    try {
      await this.#settle();
      return await this.#begin(person, text, lastsMs, request);
    } finally {
      this.#isAsking = false;
    }
  }

  vote(seat: string, { vote, txn }: Record<string, unknown>, request: string): void {
    const person = this.#people.at(seat);
    const choice = checkChoice(vote);
    const round = this.#decision?.round;
    const isMeant = round !== undefined && (txn === undefined || txn === round.question.txn);
    if (!isMeant || !round.cast(person.name, choice)) {
      throw new AyesError("not-waiting", "your vote was not counted: the vote has ended, or you have already voted");
    }
    this.#note({ ...by(person), kind: "voted", text: choice, request });
  }

  /** Kills the coordinator's node, now or at a moment of the vote under way. It comes back by itself. */
  async kill(seat: string, at: unknown): Promise<void> {
    const person = this.#people.at(seat);
    const moment = MOMENTS.find((known) => known === at);
    if (!moment) throw new AyesError("invalid", `at must be one of ${MOMENTS.join(", ")}`);
    if (person.part !== "coordinator") throw new AyesError("forbidden", "only the coordinator can kill its node");
    const round = this.#decision?.round;
    if (!round || this.#decision?.isOver) throw new AyesError("not-waiting", "no vote is in progress");
    const targets = round.votes.slice(0, 1).map(({ node }) => node);
    const plan = moment === "now" ? {} : { at: moment satisfies CrashPoint, txn: round.question.txn };
    this.#struck = this.#decision;
    await this.#cluster.crash(person.node, {
      ...plan,
      ...(moment === "partial-decision" && { targets }),
      restart: false,
    });
  }

  /** Tells a page what happens, from the line after `since` on, until its person has gone or the signal comes. */
  async *news(seat: string, since: number, signal: AbortSignal): AsyncGenerator<News> {
    const person = this.#people.at(seat);
    const leave = this.#people.open(person);
    signal.addEventListener("abort", () => this.#waiters.wakeAll(), { once: true });
    try {
      for (let seen = since; !signal.aborted && this.#people.has(person);) {
        const revision = this.#revision;
        const lines = this.#lines.filter(({ number }) => number > seen).filter((line) => isFor(line, person));
        seen = this.#count;
        yield { scene: this.#sceneFor(person), lines };
        if (revision === this.#revision && !signal.aborted) await this.#waiters.wait();
      }
    } finally {
      leave();
    }
  }

  /** Passes a request on to the operator of the server, who may want to see all. */
  show(request: string): void {
    this.#options.onRequest?.(request);
  }

  close(): void {
    this.#people.close();
    this.#changed();
    this.#decision?.close();
  }

  /** Waits for the end of the last transaction. Its people may know the outcome before their coordinator does. */
  async #settle(): Promise<void> {
    const settled = await within(SETTLING_MS, this.#decision?.settled ?? Promise.resolve(), { ref: false });
    if (settled !== TIMED_OUT) return this.#decision?.close();
    const detail = "the coordinator's node has not finished the previous vote yet";
    const next = "try again when the node is up";
    throw new AyesError("overloaded", detail, { next });
  }

  async #begin(person: Resident, text: string, lastsMs: number, request: string): Promise<string> {
    const status = await this.#cluster.status();
    // In an up-set another node may lead by now.
    person.node = status.leader ?? person.node;
    const voters = this.#people.participants.map(({ name, node }) => ({ name, node }));
    requireFreeNodes(
      status,
      voters.map(({ node }) => node),
    );
    const names = this.#people.all.map(({ name }) => name);
    const files = await Promise.all(names.map((name) => appendTo(this.#cluster, name, text)));
    const txn = idFor(person.node, status);
    const decision = new Decision({
      cluster: this.#cluster,
      question: { txn, by: person.name, text, lastsMs, leader: person.node },
      voters,
      onNews: () => this.#changed(),
      onLost: () => this.#struck === decision && this.#bringBack(person.node),
      onEnd: (outcome, sentence) => {
        const written = new Map(files.map((file, index) => [names[index], file.text]));
        this.#onEnd(outcome, sentence, written);
        for (const file of files) void file.release();
      },
    });
    this.#decision = decision;
    this.#note({ ...by(person), kind: "asked", text, request });
    decision.begin(
      files.map(({ operation }) => operation),
      files.map(({ check }) => check),
    );
    return txn;
  }

  #onEnd(outcome: Outcome, sentence: string, written: ReadonlyMap<string | undefined, string>): void {
    if (outcome === "committed") {
      for (const person of this.#people.all) person.file = written.get(person.name) ?? person.file;
    }
    this.#note({ kind: "ended", text: sentence });
  }

  #onGone(person: Resident): void {
    if (person.part === "coordinator") this.#decision?.lose(person.name);
    this.#note({ kind: "went", text: `Client (${person.name}) disconnected` });
  }

  async #loadFile(person: Resident): Promise<void> {
    const text = await readOwnFile(this.#cluster, person.name).then(
      ({ bytes }) => Buffer.from(bytes).toString("utf8"),
      (error: unknown) => `(${asAyesError(error).message})`,
    );
    person.file ??= text;
    this.#changed();
  }

  /** The node with the fewest people. One who comes back in the middle of a vote gets the same one. */
  #nodeFor(name: string, { nodes }: Status): NodeId {
    const before = this.#decision?.round.voteOf(name);
    if (before) return before.node;
    const voting = nodes.filter(({ role }) => role !== "coordinator");
    const free = voting.filter(({ validator }) => validator === undefined || validator.rule === "outside");
    const crowd = (node: NodeId) => this.#people.participants.filter((person) => person.node === node).length;
    const [least] = (free.length > 0 ? free : voting)
      .map(({ id }) => id)
      .sort((one, other) => crowd(one) - crowd(other));
    return least ?? "";
  }

  /** Starts a node that was killed from here, unless that was done meanwhile. */
  #bringBack(node: NodeId): void {
    const restart = async () => {
      const { nodes } = await this.#cluster.status();
      if (nodes.some(({ id, state }) => id === node && state === "held")) await this.#cluster.restart(node);
    };
    // A cluster that is being closed restarts nothing.
    setTimeout(() => void restart().catch(() => undefined), this.#options.downMs ?? DOWN_MS).unref();
  }

  #sceneFor(person: Resident): Scene {
    const nameOf = (node: NodeId) => {
      const names = this.#people.all.filter((one) => one.node === node).map(({ name }) => name);
      return names.length === 0 ? node : `${node} (${names.join(", ")})`;
    };
    return {
      me: seen(person),
      people: this.#people.all.map(seen),
      chaos: this.#chaos,
      ...(this.#decision && { round: this.#decision.sceneFor(person, nameOf) }),
      ...(person.file !== undefined && { file: person.file }),
    };
  }

  #note(line: Omit<Line, "number" | "at">): void {
    const event = LOGGED[line.kind];
    if (event !== undefined) this.#options.log?.({ level: "info", event, says: line.text });
    this.#count += 1;
    this.#lines = [...this.#lines, { number: this.#count, at: Date.now(), ...line }].slice(-LINES_MOST);
    this.#changed();
  }

  #changed(): void {
    this.#revision += 1;
    this.#waiters.wakeAll();
  }
}

function by({ name, since }: Resident): Pick<Line, "name" | "sinceMs"> {
  return { name, sinceMs: Math.round(performance.now() - since) };
}

function seen({ name, part, node }: Resident): Scene["me"] {
  return { name, part, node };
}

/** Participants do not see the votes of others: they would know what only the coordinator may tell them. */
function isFor({ kind, name }: Line, person: Resident): boolean {
  return kind !== "voted" || name === person.name || person.part === "coordinator";
}

function leaderIn({ leader, nodes }: Status): NodeId {
  return leader ?? nodes.find(({ role }) => role !== "replica")?.id ?? "";
}

/** An id that the coordinator's own node coordinates, where there are several. */
function idFor(node: NodeId, { nodes, leader }: Status): string {
  const coordinators = nodes.filter(({ role }) => role !== "replica").map(({ id }) => id);
  let id = newId();
  while (leader === undefined && coordinators.includes(node) && homeOf(id, coordinators) !== node) id = newId();
  return id;
}

/** People replace no rule of a node: it may protect data. */
function requireFreeNodes({ nodes }: Status, used: readonly NodeId[]): void {
  const ruled = nodes.find(({ id, validator }) => used.includes(id) && validator && validator.rule !== "always");
  if (!ruled) return;
  const detail = `${ruled.id} has the validator ${ruled.validator?.rule}, so people cannot vote for it`;
  const next = `remove the validator with \`ayes validator ${ruled.id} always\``;
  throw new AyesError("invalid", detail, { next });
}
