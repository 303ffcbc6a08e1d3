/** Knows who is in the room. A person whose page has closed stays for a moment, since it may only be loading again. */

import type { NodeId } from "../../../actors/transaction.js";
import { AyesError } from "../../api/errors.js";
import { digestOf, newSecret } from "../access/secret.js";
import type { Part, Person } from "./scene.js";

export type Resident = Person & {
  /** When they logged in. */
  readonly since: number;
  /** The text of their file; undefined until it was read. */
  file: string | undefined;
  /** Pages that are open. */
  pages: number;
  away: NodeJS.Timeout | undefined;
  /** Until when the messages of this person would take at a calm pace. */
  busyUntil: number;
};

type PeopleOptions = {
  /** How long a person without an open page stays. */
  graceMs: number;
  onGone(person: Resident): void;
};

const PEOPLE_MOST = 100;
/** A person may send so many messages at once, and then one in each pace. */
const BURST = 20;
const PACE_MS = 500;

export class People {
  readonly #options: PeopleOptions;
  /** By the digests of their seats: a seat is the secret by which a page acts for its person. */
  readonly #seats = new Map<string, Resident>();

  constructor(options: PeopleOptions) {
    this.#options = options;
  }

  get all(): readonly Resident[] {
    return [...this.#seats.values()];
  }

  get coordinator(): Resident | undefined {
    return this.all.find(({ part }) => part === "coordinator");
  }

  get participants(): readonly Resident[] {
    return this.all.filter(({ part }) => part === "participant");
  }

  /** Throws `invalid` for a name or a part that is taken, and `overloaded` when the room is full. */
  requireFree(name: string, part: Part): void {
    const before = this.all.find((one) => one.name === name);
    if (before && before.pages > 0)
      throw new AyesError("invalid", `the name ${name} is already taken`, { next: "choose another name" });
    // Their page has closed, and they log in again.
    if (before) this.#remove(before);
    if (part === "coordinator") this.requireNoLeader();
    if (this.#seats.size >= PEOPLE_MOST)
      throw new AyesError("overloaded", `the room is full: it holds at most ${PEOPLE_MOST} people`);
  }

  /** Throws `invalid` when somebody coordinates. */
  requireNoLeader(): void {
    const leader = this.coordinator;
    if (leader)
      throw new AyesError("invalid", `${leader.name} is already the coordinator`, { next: "join as a participant" });
  }

  /** Returns the person, and the seat for their page. */
  enter(name: string, part: Part, node: NodeId): { person: Resident; seat: string } {
    this.requireFree(name, part);
    const seat = newSecret();
    const since = performance.now();
    const person: Resident = { name, part, node, since, file: undefined, pages: 0, away: undefined, busyUntil: since };
    this.#seats.set(nameOf(seat), person);
    this.#expect(person);
    return { person, seat };
  }

  /** Throws `not-found` for a seat whose person has gone. */
  at(seat: string): Resident {
    const person = this.#seats.get(nameOf(seat));
    if (person) return person;
    throw new AyesError("not-found", "you are not logged in, or your page was closed for too long", {
      next: "log in again",
    });
  }

  /** Counts a message. Throws `overloaded` for one who floods the others. */
  speak(person: Resident): void {
    const now = performance.now();
    const until = Math.max(now, person.busyUntil) + PACE_MS;
    if (until - now > BURST * PACE_MS) throw new AyesError("overloaded", "you are sending messages too quickly");
    person.busyUntil = until;
  }

  has(person: Resident): boolean {
    return this.all.includes(person);
  }

  /** A page is open from now on, until the returned function is called. */
  open(person: Resident): () => void {
    clearTimeout(person.away);
    person.pages += 1;
    return () => {
      person.pages -= 1;
      if (person.pages === 0 && this.has(person)) this.#expect(person);
    };
  }

  close(): void {
    for (const { away } of this.all) clearTimeout(away);
    this.#seats.clear();
  }

  #expect(person: Resident): void {
    person.away = setTimeout(() => this.#remove(person), this.#options.graceMs).unref();
  }

  #remove(person: Resident): void {
    clearTimeout(person.away);
    for (const [name, one] of this.#seats) if (one === person) this.#seats.delete(name);
    this.#options.onGone(person);
  }
}

function nameOf(seat: string): string {
  return digestOf(seat).toString("hex");
}
