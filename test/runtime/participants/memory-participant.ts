/** A store for tests of the engine: what it has promised outlives the programs that use it, and it can be made to fail. */

import type {
  BranchId,
  CustomBranch,
  CustomParticipant,
  Decider,
  Decision,
  Ending,
  Finding,
  PreparedBranch,
} from "../../../runtime/api/participants.js";

export type Entries = Map<string, unknown>;
type Promised = PreparedBranch & { writes: Entries };

/** Moments at which a store can be made to fail or to hang. */
export type Moment = "begin" | "promise" | "end" | "promised" | "check";

export class PlainStore implements CustomParticipant<Entries> {
  readonly committed: Entries = new Map();
  readonly promises = new Map<string, Promised>();
  readonly findings: Finding[] = [];
  /** What happens at a moment, in place of an answer at once. */
  readonly trouble = new Map<Moment, () => Promise<void>>();
  /** Branches that were begun, and how they ended for their program. */
  readonly ends: string[] = [];
  begun = 0;

  async begin(id: BranchId): Promise<CustomBranch<Entries>> {
    await this.trouble.get("begin")?.();
    this.begun += 1;
    const writes: Entries = new Map();
    return {
      handle: writes,
      get hasWritten() {
        return writes.size > 0;
      },
      prepare: async () => {
        await this.trouble.get("promise")?.();
        if (writes.size === 0) return "unchanged";
        this.promises.set(id.txn, { ...id, since: Date.now(), isHeld: true, writes });
        return "prepared";
      },
      end: async (ending) => {
        this.ends.push(ending);
        if (ending !== "unknown") return this.end(id, ending);
        const promised = this.promises.get(id.txn);
        if (promised) promised.isHeld = false;
      },
    };
  }

  async prepared(scope?: string): Promise<PreparedBranch[]> {
    await this.trouble.get("promised")?.();
    return [...this.promises.values()]
      .filter((branch) => scope === undefined || branch.scope === scope)
      .map(({ writes: _, ...branch }) => branch);
  }

  async end({ txn }: BranchId, ending: Ending): Promise<void> {
    await this.trouble.get("end")?.();
    const promised = this.promises.get(txn);
    if (promised && ending === "committed") for (const [key, value] of promised.writes) this.committed.set(key, value);
    this.promises.delete(txn);
  }

  async check(): Promise<Finding[]> {
    await this.trouble.get("check")?.();
    return this.findings;
  }

  explain(error: unknown): { code: "conflict"; detail: string } | undefined {
    return error instanceof Deadlock ? { code: "conflict", detail: "deadlock" } : undefined;
  }
}

/** An error that is due to others. */
export class Deadlock extends Error {}

/** A store that decides for others. */
export class DecidingStore implements Decider<Entries> {
  readonly decides = true;
  readonly committed: Entries = new Map();
  readonly rows = new Map<string, Decision>();
  /** Makes the answer to the next commit get lost, after or before it took effect. */
  loses: "after" | "before" | undefined;
  /** Has the next commit refused. */
  refuses = false;
  readonly #scope: string;

  constructor(scope = "group-of-tests") {
    this.#scope = scope;
  }

  async scope(): Promise<string> {
    return this.#scope;
  }

  async begin(txn: string): ReturnType<Decider<Entries>["begin"]> {
    const handle: Entries = new Map();
    return {
      handle,
      commit: async (stores) => {
        const { loses, refuses } = this;
        this.refuses = false;
        if (refuses) throw new Error("duplicate key");
        this.loses = undefined;
        if (loses === "before") return "unknown";
        if (this.rows.has(txn)) throw new Error("it was ruled out");
        this.rows.set(txn, { txn, outcome: "committed", stores });
        for (const [key, value] of handle) this.committed.set(key, value);
        return loses === "after" ? "unknown" : "committed";
      },
      end: async () => undefined,
    };
  }

  async verdict(txn: string): Promise<Ending> {
    const known = this.rows.get(txn) ?? { txn, outcome: "aborted", stores: [] };
    this.rows.set(txn, known);
    return known.outcome;
  }

  async decisions(): Promise<Decision[]> {
    return [...this.rows.values()].filter(({ outcome }) => outcome === "committed");
  }

  async forget(txns: readonly string[]): Promise<void> {
    for (const txn of txns) this.rows.delete(txn);
  }

  async check(): Promise<Finding[]> {
    return [];
  }
}
