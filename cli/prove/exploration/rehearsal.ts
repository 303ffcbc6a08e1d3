/** Replays the way to a state of two-phase commit, and writes it as a conversation. */

import { Broken } from "../../../actors/protocol.js";
import { type Actor, crash, type Happening, start, VETO } from "./actor.js";
import { CLIENT, isUnderway, lettersOf } from "./cast.js";
import type { Cluster, ClusterState, Deed } from "./cluster.js";
import { type Act, act, commandOf, heardOf, textOf, toldOf } from "./conversation.js";
import type { Transition } from "./transition-system.js";
import { type ClientDeed, deedsOf } from "./voting-client.js";

type Path = readonly Transition<ClusterState, Deed>[];

/** The lines of the conversation that leads to a state. */
export function conversation(cluster: Cluster, begin: ClusterState, path: Path): string[] {
  return [...opening(cluster, begin), ...actsOf(cluster, begin, path).flatMap(textOf)];
}

/** The acts that lead to a state. */
export function actsOf(cluster: Cluster, begin: ClusterState, path: Path): Act[] {
  const rehearsal = new Rehearsal(cluster, begin);
  for (const { label } of path) {
    rehearsal.whisper();
    rehearsal.perform(label);
  }
  rehearsal.whisper();
  const flawed = path.at(-1)?.state.flaw !== undefined;
  return toldOf(rehearsal.acts, flawed, (letter) => commandOf(cluster.cast.happening(letter)));
}

/** The nodes, and those that hold the key which makes them vote no. */
function opening({ cast, nodes }: Cluster, { actors }: ClusterState): string[] {
  const refusing = nodes.filter((_, index) => cast.actor(actors[index] ?? 0).disk.data.length > 0);
  return [
    `> ${cast.play.decides ? "store" : (cast.play.register ?? "nodes")} ${nodes.join(" ")}`,
    ...refusing.map((node) => `> hold ${node} ${VETO}`),
  ];
}

/** Plays a path again with actors of its own, since those of the cast stand for several that differ a little. */
class Rehearsal {
  readonly acts: Act[] = [];
  readonly #cluster: Cluster;
  readonly #actors: Actor[];
  readonly #possible: Map<number, Happening>;

  constructor(cluster: Cluster, { actors, possible }: ClusterState) {
    this.#cluster = cluster;
    this.#actors = actors.map((number) => cluster.cast.actor(number));
    this.#possible = new Map(possible.map((number) => [number, cluster.cast.happening(number)]));
  }

  perform(deed: Deed): void {
    if ("txn" in deed) return this.#say(deed);
    const { cast, nodes } = this.#cluster;
    const node = nodes[deed.on] ?? "";
    const actor = this.#actors[deed.on];
    if (!actor) return;
    if (deed.does === "turn") return this.#turn(deed.happening, false);
    const after = deed.does === "crash" ? crash(actor, deed.kept) : start(node, actor.disk, cast.play);
    this.#actors[deed.on] = after;
    const words = this.#cluster.wordsAfter(
      deed.does,
      deed.on,
      this.#actors.map((other) => other.running !== undefined),
    );
    const gives = words.map((word) => this.#give(word));
    const how = deed.does === "crash" && deed.kept ? "unnoticed flushed" : "unnoticed";
    const life = { node, state: deed.does === "crash" ? "down" : "up" } as const;
    this.acts.push(act({ command: `${deed.does} ${node} ${how}`, gives, life }));
    if (deed.does === "restart") this.#ring(node);
  }

  /** The client does something by itself. */
  #say({ does, txn }: ClientDeed): void {
    const { cast, nodes } = this.#cluster;
    const possible = [...this.#possible.keys()];
    const said = deedsOf(cast, { told: 0, possible }, txn, nodes[0] ?? "").find(({ deed }) => deed.does === does);
    this.acts.push(
      act({ command: `${does} ${txn}`, gives: (said?.letters ?? []).map((letter) => this.#give(letter)) }),
    );
  }

  /** Takes all turns that change no node and make something new possible. */
  whisper(): void {
    const { cast } = this.#cluster;
    // A map that grows while it is walked through is walked to its new end.
    for (const number of this.#possible.keys()) {
      const on = cast.place(number);
      if (on < 0) continue;
      const actor = cast.actorNumber(this.#actors[on] as Actor);
      const { actor: after, sent, told, flaw } = cast.turn(actor, number);
      const fresh = told !== 0 || sent.some((letter) => !this.#possible.has(letter));
      if (after === actor && fresh && !flaw) this.#turn(number, true);
    }
  }

  /** Rings the alarm of a restarted node at once if something is overdue there. */
  #ring(node: string): void {
    const { cast } = this.#cluster;
    const alarm = cast.happeningNumber({ kind: "alarm", target: node });
    const actor = this.#actors[cast.place(alarm)];
    if (actor && cast.turn(cast.actorNumber(actor), alarm).sent.length > 0) {
      this.#turn(alarm, false);
      // The restart itself is the command.
      const ring = this.acts.pop();
      const restart = this.acts.at(-1);
      if (ring && restart)
        Object.assign(restart, { ...ring, ...restart, heard: ring.heard, gives: [...restart.gives, ...ring.gives] });
    }
  }

  #turn(number: number, silent: boolean): void {
    const { cast } = this.#cluster;
    const on = cast.place(number);
    const actor = this.#actors[on];
    const happening = this.#possible.get(number);
    if (!actor?.running || !happening) return;
    const command = commandOf(happening);
    try {
      const turn = cast.takeTurn(actor, actor.running, happening);
      this.#actors[on] = turn.actor;
      const letters = lettersOf(turn.actor, turn.sent, cast.play);
      const gives = letters.filter(isUnderway).map((letter) => this.#give(letter));
      const tells = letters.filter(({ target }) => target === CLIENT);
      this.acts.push(act({ command, uses: number, ...heardOf(turn), gives, tells, silent }));
    } catch (error) {
      if (!(error instanceof Broken)) throw error;
      this.acts.push(act({ command, uses: number, heard: [`${actor.node} is broken: ${error.message}`] }));
    }
  }

  #give(happening: Happening): number {
    const number = this.#cluster.cast.happeningNumber(happening);
    if (!this.#possible.has(number)) this.#possible.set(number, happening);
    return number;
  }
}
