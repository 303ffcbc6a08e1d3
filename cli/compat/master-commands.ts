/** Runs the commands of the master, and answers them. A command can plan a crash at a named step. */

import { type Command, type Flag, parseCommand } from "./command.js";
import type { Answer, Line } from "./lines.js";

type MasterCommandsOptions = {
  id: number;
  /** How many processes there may be at most. */
  n: number;
  player: Player;
  /** Ends this process at once, as a crash does. */
  die(): void;
  /** Says for people what was wrong with a line. */
  complain(why: string): void;
};

type Tell = (answer: Answer) => void;
type Change = Extract<Command, { kind: "add" | "delete" }>;

export class MasterCommands {
  readonly #options: MasterCommandsOptions;

  constructor(options: MasterCommandsOptions) {
    this.#options = options;
  }

  /** Answers for a master that connects now. */
  greeting(): Answer[] {
    const { id } = this.#options;
    return this.#isLeader() ? [{ kind: "coordinator", id }] : [];
  }

  /** Runs a line. A wrong one changes nothing. */
  hear(line: Line, tell: Tell): void {
    if ("flaw" in line) return this.#refuse(line.flaw, "", tell);
    if (line.text.trim() === "") return;
    const command = parseCommand(line.text, this.#options.n);
    if (command.kind === "malformed") return this.#refuse(command.why, command.word, tell);
    this.#run(command, tell);
  }

  #run(command: Exclude<Command, { kind: "malformed" }>, tell: Tell): void {
    const { player, die } = this.#options;
    switch (command.kind) {
      case "add":
      case "delete":
        return this.#change(command, tell);
      case "get":
        return tell({ kind: "resp", url: player.get(command.song) });
      case "crash":
        return die();
      case "vote-no":
        return player.voteNo();
      case "arm":
        if ("targets" in command.flag && !this.#isLeader()) return this.#refuse(this.#leads(), "", tell);
        return player.arm(command.flag);
    }
  }

  #change(command: Change, tell: Tell): void {
    if (!this.#isLeader()) return this.#refuse(this.#leads(), command.kind, tell);
    const { player } = this.#options;
    const outcome = command.kind === "add" ? player.add(command.song, command.url) : player.delete(command.song);
    void outcome.then((came) => tell({ kind: "ack", outcome: came }));
  }

  /** Answers wrong commands too: the master waits for an answer to some, and learns that they changed nothing. */
  #refuse(why: string, word: string, tell: Tell): void {
    this.#options.complain(why);
    tell({ kind: "error", why });
    if (word === "add" || word === "delete") tell({ kind: "ack", outcome: "abort" });
    if (word === "get") tell({ kind: "resp", url: undefined });
  }

  #isLeader(): boolean {
    return this.#options.player.leader() === this.#options.id;
  }

  #leads(): string {
    const leader = this.#options.player.leader();
    const who = leader === undefined ? "no coordinator has been elected yet" : `the coordinator is process ${leader}`;
    return `process ${this.#options.id} is not the coordinator: ${who}`;
  }
}

/**
 * Nothing here waits but the outcome of a change. When a flag strikes, or an assumption breaks, the process dies inside
 * the player; so nothing rejects or throws either.
 */
export interface Player {
  /** The id of the coordinator as this process knows it; undefined while there is none. */
  leader(): number | undefined;
  /** Calls back each time that this process becomes coordinator: first started, elected, or alone after total failure. */
  onLead(listener: () => void): void;
  /** Sets a song's URL, as coordinator. Stays pending while nobody may decide: after total failure, until the last
   *  process to fail is back. Never settles if this process dies. */
  add(song: string, url: string): Promise<"commit" | "abort">;
  /** Removes a song, as coordinator; as good as `add` when there is none. */
  delete(song: string): Promise<"commit" | "abort">;
  /** URL of a song, as this process has committed it. */
  get(song: string): string | undefined;
  /** Vote no on the next change, and only on that one. */
  voteNo(): void;
  /** Die at this point of the next round that comes to it. A later flag for the same point replaces an earlier one. */
  arm(flag: Flag): void;
}
