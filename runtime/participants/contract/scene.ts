/** A scene of the contract: a store that one or several programs have open, with branches and entries of its own. */

import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert";
import { setTimeout as sleep } from "node:timers/promises";
import type { BranchId, CustomBranch, CustomParticipant, Ending, PreparedBranch } from "../../api/participants.js";
import { within, withinOrThrow } from "../../async/deadline.js";
import { newId } from "../../encoding/ids.js";
import { prepareBranch } from "../vote.js";
import type { OpenedParticipant, ParticipantSetup, PreparedProcess } from "./contract.js";

const PATIENCE_MS = 60_000;
const DEADLINE_MS = 10_000;
const AGAIN_MS = 20;

export type Setup<Handle> = ParticipantSetup<Handle>;
type Opened<Handle> = OpenedParticipant<Handle>;

/** A branch under way, with an entry that it may write. */
export type Part<Handle> = { id: BranchId; branch: CustomBranch<Handle>; name: string };

export class Scene<Handle> {
  readonly setup: Setup<Handle>;
  readonly scope: string;
  readonly store: string;
  readonly patienceMs: number;
  readonly #opened: Opened<Handle>[] = [];
  readonly #begun: BranchId[] = [];
  /** What is under way, to be told when it does not end. */
  #step = "";

  constructor(setup: Setup<Handle>, store = "contract") {
    this.setup = setup;
    this.scope = newId().slice(-16);
    this.store = store;
    this.patienceMs = setup.patienceMs ?? PATIENCE_MS;
  }

  /** Runs a test in it. Rejects when it does not end. */
  async play(test: (scene: this) => Promise<void>): Promise<void> {
    try {
      const timedOut = () => new Error(`timed out after ${this.patienceMs} ms waiting for ${this.#step}`);
      await withinOrThrow(this.patienceMs, test(this), timedOut);
    } finally {
      await within(this.patienceMs / 10, this.#clear()).catch(() => undefined);
    }
  }

  async open(): Promise<Opened<Handle>> {
    const opened = await this.during("open", this.setup.open({ scope: this.scope, store: this.store }));
    this.#opened.push(opened);
    return opened;
  }

  /** The store as another program has it. One that only one program can have is closed first. */
  async openElsewhere(): Promise<CustomParticipant<Handle>> {
    if (this.setup.isExclusive) await this.close();
    return (await this.open()).participant;
  }

  async close(): Promise<void> {
    for (const opened of this.#opened.splice(0)) await this.during("close", opened.close());
  }

  newBranch(): BranchId {
    const id = { scope: this.scope, txn: newId(), store: this.store };
    this.#begun.push(id);
    return id;
  }

  async begin(participant: CustomParticipant<Handle>, deadlineMs = DEADLINE_MS): Promise<Part<Handle>> {
    const id = this.newBranch();
    const branch = await this.during("begin", participant.begin(id, { deadlineMs }));
    return { id, branch, name: newName() };
  }

  /** Another program that has promised an entry. */
  async start(id: BranchId, name: string): Promise<PreparedProcess> {
    const program = await this.during("start", Promise.resolve(this.setup.start?.(id, name, "new")));
    ok(program, "`start` must resolve with a process");
    return program;
  }

  /** A branch that has written its entry. */
  async write(participant: CustomParticipant<Handle>, text = "new"): Promise<Part<Handle>> {
    const part = await this.begin(participant);
    await this.during("write", this.setup.write(part.branch.handle, part.name, text));
    return part;
  }

  /** A branch that has written its entry and promised it. */
  async promise(participant: CustomParticipant<Handle>, text = "new"): Promise<Part<Handle>> {
    const part = await this.write(participant, text);
    strictEqual(
      await this.during("prepare", prepareBranch(part.branch)),
      "prepared",
      'a branch that has written must vote "prepared"',
    );
    return part;
  }

  end(participant: CustomParticipant<Handle>, id: BranchId, ending: Ending): Promise<void> {
    return this.during(`participant.end(id, "${ending}")`, participant.end(id, ending));
  }

  /** Ends the owner's branch. */
  endOwn({ branch }: Part<Handle>, ending: Ending | "unknown"): Promise<void> {
    return this.during(`branch.end("${ending}")`, branch.end(ending));
  }

  /** This branch in the list of promises. */
  async listed(participant: CustomParticipant<Handle>, { txn }: BranchId): Promise<PreparedBranch | undefined> {
    const all = await this.during("prepared", participant.prepared(this.scope));
    const found = all.filter((branch) => branch.txn === txn);
    ok(found.length < 2, "`prepared` lists the same branch more than once");
    return found[0];
  }

  async requireListed(participant: CustomParticipant<Handle>, id: BranchId): Promise<PreparedBranch> {
    const found = await this.listed(participant, id);
    ok(found, "`prepared` does not list a branch that is still prepared");
    const { scope, txn, store } = found;
    deepStrictEqual({ scope, txn, store }, id);
    return found;
  }

  /** Requires that it is listed, and held by no connection: a server needs a moment to see that one was closed. */
  async requireFree(participant: CustomParticipant<Handle>, id: BranchId): Promise<void> {
    while ((await this.requireListed(participant, id)).isHeld) {
      this.#step = "`isHeld` to become false after the connection was closed";
      await sleep(AGAIN_MS);
    }
  }

  async requireEnded(participant: CustomParticipant<Handle>, id: BranchId): Promise<void> {
    strictEqual(
      await this.listed(participant, id),
      undefined,
      "`prepared` lists a branch that has ended or was never prepared",
    );
  }

  /** Requires what other programs find under a name; undefined: nothing. */
  async requireEntry(name: string, text: string | undefined, why: string): Promise<void> {
    strictEqual(await this.during("outside.read", this.setup.outside.read(name)), text, why);
  }

  writeOutside(name: string, text: string): Promise<unknown> {
    return this.during("outside.write", this.setup.outside.write(name, text));
  }

  /** Resolves once this holds; errors until then are taken for a no. */
  async until(what: string, holds: () => Promise<boolean>): Promise<void> {
    this.#step = what;
    while (!(await holds().catch(() => false))) {
      await sleep(AGAIN_MS);
      this.#step = what;
    }
  }

  async requireRefusal(what: string, work: Promise<unknown>): Promise<void> {
    await rejects(this.during(what, work), `\`${what}\` must reject`);
  }

  /** Notes what is under way, to be told if it does not end. */
  during<T>(step: string, work: Promise<T>): Promise<T> {
    this.#step = `\`${step}\``;
    return work;
  }

  /** Leaves no promise behind, also after a test that has failed. */
  async #clear(): Promise<void> {
    try {
      const [opened = await this.open()] = this.#opened;
      for (const id of this.#begun) await opened.participant.end(id, "aborted");
      await this.close();
    } catch {
      // The test has said what is wrong.
    }
  }
}

export function newName(): string {
  return `entry-${newId().toLowerCase()}`;
}
