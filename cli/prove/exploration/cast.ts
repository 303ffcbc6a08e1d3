/** Caches the states and turns of single nodes, so that the state of a cluster is a few small numbers. */

import type { Message } from "../../../actors/message.js";
import { Broken, type Outgoing } from "../../../actors/protocol.js";
import type { Address, NodeId, TxnId } from "../../../actors/transaction.js";
import { once } from "../cached.js";
import {
  type Actor,
  crash,
  type Disk,
  type Happening,
  type Letter,
  type Play,
  start,
  type Turn,
  takeTurn,
} from "./actor.js";
import { Registry, renamed } from "./canonical.js";
import { takeLetter } from "./explored-register.js";

export const CLIENT = "client";

/** Answers to a client about a transaction, as bits: facts that must not change any more. `givenUp`: it has said so itself. */
export const TOLD = { committed: 1, aborted: 2, nothing: 4, givenUp: 8 } as const;
const TOLD_BITS = 4;

/** The result of a turn, in numbers. */
export type Consequence = { actor: number; sent: readonly number[]; told: number; flaw?: string };

export class Cast {
  readonly play: Play;
  /** Happenings that are always possible at each node: its alarm, and the commit of records not yet forced. */
  readonly rings: readonly (readonly number[])[];
  readonly #txns: readonly TxnId[];
  readonly #places: number[] = [];
  readonly #actors: Registry<Actor>;
  readonly #happenings: Registry<Happening>;
  readonly #turns: (Consequence | undefined)[][] = [];
  readonly #crashes: number[] = [];

  /** `essence` leaves out of an actor what cannot make a difference any more. */
  constructor(play: Play, txns: readonly TxnId[], essence?: (actor: Actor) => unknown) {
    this.play = play;
    this.#txns = txns;
    this.#actors = new Registry(essence, play.isPrecise);
    this.#happenings = new Registry(undefined, play.isPrecise);
    const number = (happening: Happening) => this.happeningNumber(happening);
    this.rings = play.nodes.map((target) => [number({ kind: "alarm", target }), number({ kind: "flush", target })]);
  }

  /** How often these actors have crashed: each crash costs an incarnation, sooner or later. */
  crashesOf(actors: readonly number[]): number {
    return actors.reduce((sum, number) => {
      const { disk, running } = this.actor(number);
      return sum + disk.epoch - (running ? 1 : 0);
    }, 0);
  }

  actor(number: number): Actor {
    return this.#actors.value(number);
  }

  happening(number: number): Happening {
    return this.#happenings.value(number);
  }

  /** The index of the node to which it happens. The register comes behind all nodes. */
  place(number: number): number {
    const { nodes, register } = this.play;
    const { target } = this.happening(number);
    this.#places[number] ??= target === register ? nodes.length : nodes.indexOf(target);
    return this.#places[number];
  }

  actorNumber(actor: Actor): number {
    return this.#actors.number(actor);
  }

  happeningNumber(happening: Happening): number {
    return this.#happenings.number(happening);
  }

  isUp(number: number): boolean {
    return this.actor(number).running !== undefined;
  }

  turn(actor: number, happening: number): Consequence {
    this.#turns[actor] ??= [];
    const turns = this.#turns[actor];
    turns[happening] ??= this.#take(actor, this.happening(happening));
    return turns[happening];
  }

  /** A crash leaves one of two disks: without what was unforced, and (`kept`) with it. */
  crash(number: number, kept: boolean): number {
    const place = number * 2 + Number(kept);
    this.#crashes[place] ??= this.actorNumber(crash(this.actor(number), kept));
    return this.#crashes[place];
  }

  readonly restart = once((number) => this.first(this.actor(number).node, this.actor(number).disk));

  first(node: NodeId, disk: Disk): number {
    return this.actorNumber(start(node, disk, this.play));
  }

  /** The same actor or happening under other names. */
  renamedActor(number: number, names: ReadonlyMap<string, string>): number {
    return this.actorNumber(renamed(this.actor(number), names));
  }

  renamedHappening(number: number, names: ReadonlyMap<string, string>): number {
    return this.happeningNumber(renamed(this.happening(number), names));
  }

  /** The bit of this answer about the transaction, among those of all. */
  toldBit(txn: TxnId, bit: number): number {
    return bit << (this.#txns.indexOf(txn) * TOLD_BITS);
  }

  /** Whether the client got this answer about the transaction. */
  wasTold(told: number, txn: TxnId, bit: number): boolean {
    return (told & (bit << (this.#txns.indexOf(txn) * TOLD_BITS))) !== 0;
  }

  /** The final ones among the answers. */
  lasting(told: number): number {
    const finals = this.#txns.reduce(
      (bits, _, index) => bits | ((TOLD.committed | TOLD.aborted) << (index * TOLD_BITS)),
      0,
    );
    return told & finals;
  }

  /** A turn of a node, or of the register. */
  takeTurn(actor: Actor, running: NonNullable<Actor["running"]>, happening: Happening): Turn {
    const isRegister = actor.node === this.play.register;
    return isRegister ? takeLetter(actor, happening, this.play) : takeTurn(actor, running, happening, this.play);
  }

  #take(number: number, happening: Happening): Consequence {
    const actor = this.actor(number);
    if (!actor.running) return { actor: number, sent: [], told: 0 };
    try {
      const turn = this.takeTurn(actor, actor.running, happening);
      const letters = lettersOf(turn.actor, turn.sent, this.play);
      const sent = letters.filter(isUnderway).map((letter) => this.happeningNumber(letter));
      const told = letters.reduce((bits, { body }) => bits | this.#told(body), 0);
      return { actor: this.actorNumber(turn.actor), sent, told, ...(turn.violation && { flaw: turn.violation }) };
    } catch (error) {
      if (!(error instanceof Broken)) throw error;
      return { actor: number, sent: [], told: 0, flaw: `${actor.node}: ${error.message}` };
    }
  }

  #told(body: Message): number {
    if (body.kind !== "outcome" || body.refused || body.tentative) return 0;
    const { state } = body.standing;
    const bit = state === "committed" || state === "aborted" ? TOLD[state] : TOLD.nothing;
    return bit << (this.#txns.indexOf(body.txn) * TOLD_BITS);
  }
}

/** Whether a letter waits for what comes of it. Other answers to clients are only noted. */
export function isUnderway({ target, body }: Letter): boolean {
  return target !== CLIENT || body.kind === "vote";
}

/**
 * Messages of a turn as letters. In two-phase commit an answer without information changes no node and is left out; in
 * three-phase commit it says that its sender does not recover.
 */
export function lettersOf({ node, disk }: Actor, sent: readonly Outgoing[], { exact }: Play): Letter[] {
  if (exact) return sent.map(({ target, body }) => ({ ...letter(node, target, body), epoch: disk.epoch }));
  const telling = sent.filter(({ body }) => (body.kind !== "undecided" || body.forgotten) && body.kind !== "lapsed");
  return telling.map(({ target, body }) => letter(node, target, body));
}

export function letter(source: Address, target: Address, body: Message): Letter {
  return { kind: "letter", source, target, body };
}
