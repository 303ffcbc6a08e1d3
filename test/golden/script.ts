/**
 * The language of conversations: `> command` lines, each followed by what is heard.
 *
 * - `nodes c1 n1 n2`, `up-set n1 n2 n3`, `protocol 3pc`, `remember N[/M]`: the scene; `remember` keeps N outcomes and M changes
 * - `witnesses c1 n1 n2`: the same as `nodes`, with the check for restored disks
 * - `begin TXN put a 1, check b absent`: a client's transaction. Operations: `put del add write copy remove put-for expire demand
 *   undo`; `unchanged seat/*` requires what the client read last. `begin-fresh` is the first send of a new id
 * - `join TXN t1 add a 1; t2 add a 1, put b 1`: several transactions as one, whose votes the client counts
 * - `read NODE a seat/* holding b`, `follow NODE since 3`, `ask TXN [settle] [NODE]`: other requests; `seat/*2` is the first two keys
 * - `deliver [KIND [NODE [TXN [SOURCE [PLACE]]]]]`: messages arrive, all until it is quiet, or those that fit
 * - `settle`: the same as `deliver`, and the messages that wait for a flush arrive too
 * - `lose`, `copy`, `keep` with the same words: a message is lost, arrives twice, or waits
 * - `crash NODE [at POINT [targets n1,n2] [hit N]] [unnoticed]`, `restart NODE`: a node dies; `unnoticed`: the others learn of it by
 *   `hear NODE PEER down`
 * - `snapshot NODE`, `restore NODE`: a node's disk is copied, and is put back while the node is down
 * - `wait MS`, `late`, `alarm NODE`, `flush NODE`, `sync NODE` (a flush at once), `hold NODE KEY`: time, and each node's own clock; `date MS`: the client's date
 * - `release NODE KEY`, `age NODE ROLE`, `history NODE short`: a held key is freed; a role forgets all outcomes; the changes are gone
 * - `validator NODE RULE`, `verdict NODE TXN yes`, `force NODE TXN committed WHY`, `forget NODE TXN`: votes and orders from outside
 * - `outlive NODE TXN LOST`: the order to recover a three-phase commit without a lost node
 * - `stage LETTER [NODES]`, `unstage`, `refuse NODE [durable]`: contents of files (a letter each); the next commit of a store fails
 * - `log`, `data`, `locks`, `positions`, `contents`, `members`, `forced`, `doubt` with a node: show its state
 */

import { ALWAYS, type Rule, type Validator, validatorText } from "../../actors/data/validator.js";
import type { Message } from "../../actors/message.js";
import type { RoleName } from "../../actors/record.js";
import {
  type Check,
  homeOf,
  type NodeId,
  type Operation,
  type Outcome,
  type ProtocolName,
  type TxnId,
  type Why,
} from "../../actors/transaction.js";
import type { Roles } from "../../actors/transactions.js";
import { REGISTER } from "../../actors/two-phase/variants/register.js";
import { type Counted, decisionOf, jointOf, requestOf } from "../../actors/two-phase/variants/vote-count.js";
import { parse } from "../../cli/statements/parsing/parse.js";
import { CRASH_POINTS, type CrashPlan, type CrashPoint } from "../../runtime/api/cluster/crash-points.js";
import { keyText, rangeText } from "../../runtime/nodes/instrumentation/journal-text.js";
import { checkIn, digestOf, letterOf, membersText, operationIn, orderText, valueText } from "./clauses.js";
import { Reader } from "./reader.js";
import { type Flight, Stage } from "./stage.js";

/** The most that is listed. */
const LISTING = 100;

/** Plays a script and returns it with what was heard in place of what was expected. `roles` are other rules than ours. */
export function play(script: string, roles: Partial<Roles> = {}): string {
  const player = new Player(roles);
  const lines: string[] = [];
  for (const line of script.split("\n")) {
    if (line.startsWith(">")) lines.push(line, ...player.perform(line.slice(1).trim()));
    else if (line.startsWith("#") || line.trim() === "") lines.push(line);
  }
  return lines.join("\n");
}

const DECIDER = "orders/scope";
const GIVEN_UP: Why = { code: "unavailable", detail: "a vote was late" };

class Player {
  readonly #roles: Partial<Roles>;
  #stage: Stage | undefined;
  #request = 0;
  readonly #reader = new Reader();
  /** VOTE12. For each transaction whose votes the client counts, the epoch of its coordinator when the vote began. */
  readonly #epochs = new Map<TxnId, number>();
  #protocol: ProtocolName = "2pc";
  /** The phases that clients ask for. */
  #phases = "two";
  /** Whom the client asks, if not the home of the transaction. */
  #leader: NodeId | undefined;

  constructor(roles: Partial<Roles>) {
    this.#roles = roles;
  }

  perform(command: string): string[] {
    const [verb = "", ...rest] = command.split(" ");
    if (verb === "date") this.#reader.dated = { date: Number(rest[0]) };
    const said = verb === "date" ? [] : this.#say(verb, rest);
    for (const body of this.#stage?.takeAnswers() ?? []) this.#reader.hear(body);
    return [...(this.#stage?.takeLines() ?? []), ...said].map((line) => `    ${line}`);
  }

  #say(verb: string, rest: string[]): string[] {
    const [first = "", second = ""] = rest;
    switch (verb) {
      case "begin":
      case "begin-fresh":
        return this.#begin(first, rest.slice(1).join(" "), verb === "begin" ? {} : { fresh: true });
      case "join":
        return this.#join(first, rest.slice(1).join(" "));
      case "fill":
        return this.#fill(Number(first));
      case "ask":
        return this.#ask(first, second === "settle", rest[second === "settle" ? 2 : 1]);
      case "read":
        this.#send(first, this.#reader.question(this.#next(), rest.slice(1).join(" ")));
        return [];
      case "follow":
        return this.#follow(first, rest);
      case "validator":
        this.stage.actor(first).core.validate(ruleIn(rest));
        return [validatorText(this.stage.actor(first).core.validator)];
      case "verdict":
        this.#verdict(first, second, rest.slice(2));
        return [];
      case "force":
      case "forget":
        this.#byHand(verb, first, second, rest.slice(2));
        return [];
      case "outlive":
        this.#send(first, { kind: "outlive", txn: second, nodes: rest.slice(2) });
        return [];
      case "enroll":
        return this.#enroll(rest);
      case "deliver":
        return this.#deliver(rest);
      case "wait":
        this.stage.wait(Number(first));
        return [];
      case "commit":
      case "give-up":
      case "abort":
        return this.#decide(verb, first);
      case "late":
        this.stage.late();
        return [];
      default:
        return this.#set(verb, rest) ?? this.#pick(verb, rest) ?? this.#happen(verb, rest) ?? this.#show(verb, first);
    }
  }

  #enroll([node = "", ...rest]: string[]): string[] {
    const hasFloor = rest.at(-2) === "floor";
    const nodes = hasFloor ? rest.slice(0, -2) : rest;
    const replicas = nodes.filter((other) => other.startsWith("n"));
    this.#send(node, { kind: "enroll", nodes, replicas, ...(hasFloor && { floor: Number(rest.at(-1)) }) });
    return [];
  }

  /** The scene, and whom the client asks for what. */
  #set(verb: string, [...rest]: string[]): string[] | undefined {
    const [first = ""] = rest;
    if (verb === "nodes") this.#stage = new Stage(rest, this.#protocol, {}, this.#roles);
    else if (verb === "register") this.#stage = new Stage(rest, this.#protocol, { register: true }, this.#roles);
    else if (verb === "witnesses") this.#stage = new Stage(rest, this.#protocol, { witnesses: true }, this.#roles);
    else if (verb === "store") {
      this.#stage = new Stage(rest, this.#protocol, { store: true }, this.#roles);
      this.#phases = verb;
    } else if (verb === "up-set") this.#stage = new Stage(rest, this.#protocol, { founders: rest }, this.#roles);
    else if (verb === "remember") {
      const [retainedOutcomes = 0, retainedChanges = 1000] = first.split("/").map(Number);
      this.#stage = new Stage(rest.slice(1), this.#protocol, { retainedOutcomes, retainedChanges }, this.#roles);
    } else if (verb === "protocol") this.#protocol = first as ProtocolName;
    else if (verb === "phases") this.#phases = first;
    else if (verb === "ask-at") this.#leader = first || undefined;
    else return undefined;
    return [];
  }

  get stage(): Stage {
    if (!this.#stage) throw new Error("the first command is nodes");
    return this.#stage;
  }

  #asked(text: string): { operations: Operation[]; checks: Check[] } {
    const operations: Operation[] = [];
    const checks: Check[] = [];
    for (const clause of text.split(", ")) {
      const words = clause.split(" ");
      const operation = operationIn(words);
      if (operation) operations.push(operation);
      else checks.push(words[0] === "unchanged" ? this.#reader.check(words[1] ?? "") : checkIn(words));
    }
    return { operations, checks };
  }

  /** Asks all replicas for their votes. */
  #count(asked: Counted): string[] {
    const { coordinators, replicas } = this.stage;
    const settler = homeOf(asked.txn, coordinators);
    const prepare = requestOf(asked, replicas, settler, 0);
    this.#epochs.set(asked.txn, this.stage.epochOf(settler));
    for (const node of replicas) this.stage.send("client", node, prepare);
    return [];
  }

  #join(txn: string, text: string): string[] {
    const joined = text.split("; ").map((one) => {
      const [part = "", ...words] = one.split(" ");
      return { txn: part, ...this.#asked(words.join(" ")) };
    });
    return this.#count(jointOf(txn, joined, 1000));
  }

  #begin(txn: string, text: string, how: { fresh?: true } = {}): string[] {
    const { operations, checks } = this.#asked(text);
    if (this.#phases === "votes" || this.#phases === "store") {
      const at = this.#phases === "store" && { decider: DECIDER };
      return this.#count({ txn, operations, checks, deadlineMs: 1000, ...at, ...this.#reader.dated });
    }
    const request = this.#next();
    return this.#toCoordinator(txn, {
      kind: "begin",
      request,
      txn,
      protocol: this.#protocol,
      operations,
      checks,
      deadlineMs: 1000,
      ...how,
      ...this.#reader.dated,
      ...(this.#phases === "one" && { onePhase: true }),
      ...(this.#phases === "first" && { firstPhase: true }),
    });
  }

  #ask(txn: string, settle: boolean, node: NodeId | undefined): string[] {
    const ask = { kind: "ask", request: this.#next(), txn, protocol: this.#protocol, settle } as const;
    if (node === undefined) return this.#toCoordinator(txn, ask);
    this.#send(node, ask);
    return [];
  }

  /** VOTE1. The client counts the votes itself: `commit t1`, `give-up t1`, and `abort t1` once that is recorded. */
  #decide(verb: "commit" | "give-up" | "abort", txn: TxnId): string[] {
    const settler = homeOf(txn, this.stage.coordinators);
    if (verb === "commit" && this.#phases === "store") {
      const position = this.#reader.proposed(txn);
      const claim = { kind: "claim", txn, attempt: 0, coordinator: settler, outcome: "committed", position } as const;
      this.stage.send("client", REGISTER, claim);
      return [];
    }
    const about = { txn, protocol: "2pc", settle: true, gaveUp: GIVEN_UP, epoch: this.#epochs.get(txn) ?? 0 } as const;
    if (verb === "give-up") {
      this.#send(settler, { kind: "ask", request: this.#next(), ...about });
      return [];
    }
    const position = this.#reader.proposed(txn);
    const decision = decisionOf({ txn, silent: [], yes: [], position }, verb === "abort" ? GIVEN_UP : undefined);
    for (const node of this.stage.replicas) if (node !== settler) this.stage.send("client", node, decision);
    return [];
  }

  /** Commits many transactions with time-ordered ids, which are not worth their lines. */
  #fill(count: number): string[] {
    for (let index = 1; index <= count; index += 1) {
      this.#begin(String(index).padStart(26, "0"), "put filled 1", { fresh: true });
      this.stage.flushAll();
    }
    this.stage.takeLines();
    return [];
  }

  /** `follow n1 since 3`, with a prefix if there is one; or `follow n1`, which asks where it stands. */
  #follow(node: string, [, , since, prefix]: string[]): string[] {
    const about = { ...(since && { since: Number(since) }), ...(prefix && { prefix }) };
    this.#send(node, { kind: "follow", request: this.#next(), ...about, limit: 100, deadlineMs: 1000 });
    return [];
  }

  /** Gives a verdict: `verdict n1 t1 yes`, or `no` and why. It is about the first attempt unless told. */
  #verdict(node: string, txn: string, [word = "", ...detail]: string[]): void {
    const attempt = detail[0] === "attempt" ? Number(detail.splice(0, 2)[1]) : 1;
    this.#send(node, { kind: "verdict", txn, attempt, yes: word === "yes", detail: detail.join(" ") });
  }

  /** A person orders how it ended: `force n1 t1 committed` and why; or has seen that it ended otherwise. */
  #byHand(verb: "force" | "forget", node: string, txn: string, [outcome, ...reason]: string[]): void {
    const { attempt = 1, position = 0 } = this.stage.actor(node).core.evidenceOf(txn).promise ?? {};
    const order = { attempt, outcome: outcome as Outcome, position, reason: reason.join(" "), by: "ann" };
    this.#send(node, verb === "force" ? { kind: verb, txn, ...order } : { kind: verb, txn });
  }

  #toCoordinator(txn: string, body: Message): string[] {
    this.#send(this.#leader ?? homeOf(txn, this.stage.coordinators), body);
    return [];
  }

  /** A client's message arrives at once. */
  #send(target: string, body: Message): void {
    this.stage.send("client", target, body);
    this.stage.deliver(this.stage.flights((flight) => flight.body === body));
  }

  /**
   * Everything until all is quiet; or only messages of one kind, to one node and of one transaction if named.
   * With a source too, it is one message: the oldest, or that in the given place.
   */
  #deliver([kind, ...about]: string[]): string[] {
    if (kind === undefined) this.stage.run();
    else this.stage.deliver(this.#flights(kind, about));
    return [];
  }

  /** What befalls one node. */
  #happen(verb: string, [node = "", ...rest]: string[]): string[] | undefined {
    const unnoticed = rest.includes("unnoticed");
    const [about = "", how] = rest;
    if (verb === "stage" || verb === "unstage") this.#stageContent(verb, node, rest);
    else if (verb === "refuse") this.stage.refuse(node, about === "durable");
    else if (verb === "crash")
      this.stage.crash(node, plan(rest), { unnoticed, flush: rest.includes("flushed"), empty: rest.includes("empty") });
    else if (verb === "restart") this.stage.start(node, unnoticed);
    else if (verb === "snapshot" || verb === "restore") this.stage[verb](node);
    else if (verb === "settle") this.stage.flushAll();
    else if (verb === "hear") this.stage.hear(node, about, how === "up");
    else if (verb === "alarm" || verb === "flush") this.stage.ring(node);
    else if (verb === "sync") this.stage.actor(node).loop.flush();
    else return this.#meddle(verb, [node, about]);
    return [];
  }

  /** What other transactions do to a node in the explorer's conversations. */
  #meddle(verb: string, [node = "", about = ""]: string[]): string[] | undefined {
    if (verb === "hold" || verb === "release") this.stage.hold(node, about, verb === "hold");
    else if (verb === "age") this.stage.age(node, about as RoleName);
    else if (verb === "history") this.stage.history(node, about === "short");
    else return undefined;
    return [];
  }

  /** Puts a content where nodes look for it, or takes it away: at all replicas unless some are named. */
  #stageContent(verb: "stage" | "unstage", letter: string, nodes: string[]): void {
    for (const node of nodes.length > 0 ? nodes : this.stage.replicas) {
      const { staged } = this.stage.contents(node);
      if (verb === "stage") staged.add(digestOf(letter));
      else staged.delete(digestOf(letter));
    }
  }

  #pick(verb: string, [kind = "", ...about]: string[]): string[] | undefined {
    if (verb !== "lose" && verb !== "copy" && verb !== "keep") return undefined;
    for (const flight of this.#flights(kind, about)) this.stage[verb](flight);
    return [];
  }

  #flights(kind: string, [target, txn, source, which = "1"]: string[]): Flight[] {
    // An acknowledgement leaves when the data is durable.
    if (kind === "ack") this.stage.conclude();
    const found = this.stage.flights(
      (flight) =>
        flight.body.kind === kind &&
        (target === undefined || flight.target === target) &&
        (txn === undefined || ("txn" in flight.body ? flight.body.txn : "-") === txn) &&
        (source === undefined || flight.source === source),
    );
    if (found.length === 0) throw new Error(`no ${kind} is on its way ${[target, txn, source].join(" ")}`);
    if (source === undefined) return found;
    const place = Number(which) - 1;
    return found.slice(place, place + 1);
  }

  #show(what: string, node: string): string[] {
    const { storage, core } = this.stage.actor(node);
    switch (what) {
      case "log":
        return [...storage.replay()].map((record) => ("txn" in record ? `${record.kind} ${record.txn}` : record.kind));
      case "data":
        return storage.keys("", LISTING).map((key) => {
          const stored = storage.get(key);
          return `${keyText(key)} = ${valueText(key, stored?.value)}@${stored?.version}`;
        });
      case "locks":
        return core.locks().map(({ txn, writes, reads, ranges }) => {
          const read = [...reads.map(keyText), ...ranges.map(rangeText)];
          return `${txn} writes ${writes.map(keyText).join(" ")} reads ${read.join(" ")}`;
        });
      case "positions": {
        const { clock, frontier } = core.positions;
        return [`has come to ${clock}, complete up to ${frontier}`];
      }
      case "contents": {
        const contents = this.stage.contents(node);
        const kept = [...contents.all()].map(letterOf).sort();
        return [
          `keeps ${kept.join(" ") || "nothing"}, staged ${[...contents.staged].map(letterOf).join(" ") || "nothing"}`,
        ];
      }
      case "members":
        return [membersText(core.membership())];
      case "forced":
        return core.forced().map(orderText);
      case "doubt":
        return core.inDoubt().map(({ txn, phase, waitingFor }) => `${txn} ${phase}, waits for ${waitingFor.join(" ")}`);
      default:
        throw new Error(`no command ${what}`);
    }
  }

  #next(): number {
    this.#request += 1;
    return this.#request;
  }
}

/** A rule as at the prompt, or `outside`. */
function ruleIn([node = "", ...words]: string[]): Validator | Rule {
  if (words[0] === "outside") return { rule: "outside" };
  const [statement] = parse(["validator", node, ...words].join(" "));
  return (statement?.kind === "validator" && statement.rule) || ALWAYS;
}

/** `at POINT [targets n1,n2] [hit N]`. */
function plan(words: string[]): CrashPlan {
  const value = (name: string) => words[words.indexOf(name) + 1];
  if (!words.includes("at")) return {};
  const at = value("at") as CrashPoint;
  if (!(at in CRASH_POINTS)) throw new Error(`no crash point ${at}`);
  const targets = words.includes("targets") ? (value("targets") ?? "").split(",").filter(Boolean) : [];
  return { at, targets, hit: words.includes("hit") ? Number(value("hit")) : 1 };
}
