/**
 * Transactions that replicas have promised, and that a store decides (`actors/two-phase/variants/by-store.ts`). The program that runs one
 * is told when it may commit there. When it is gone or silent, another program that has the store is asked how the transaction
 * has ended.
 */

import type { Ack, Decide, Inquire } from "../../../actors/message.js";
import type { Millis, NodeId, Position, TxnId } from "../../../actors/transaction.js";
import { type Counted, decisionAt } from "../../../actors/two-phase/variants/vote-count.js";
import type { Claim } from "../../api/cluster/decisions.js";
import { AyesError } from "../../api/errors.js";
import type { Ending } from "../../api/participants.js";
import { TIMED_OUT, within } from "../../async/deadline.js";
import { deferred } from "../../async/deferred.js";
import type { End } from "./vote-counter.js";

/** `store`: its name in the program that has begun. */
export type Awaited = Claim & { store: string };
type Open = Awaited & {
  /** From when on others are asked. */
  dueAt: number;
  /** Where it commits. Undefined if the votes were counted by another life of this program. */
  position?: Position;
  /** Ends the wait of the request that has begun it. */
  end?(ending?: Ending): void;
};
/** The question of a program whether it may commit. `isBegun`: the replicas are asked for their votes. */
type Request = { promised: Promise<Position | undefined>; answer(position?: Position): void; isBegun: boolean };
type Settling = { silent: Set<NodeId>; told: Promise<void>; end(error?: AyesError): void };

/** How long a program is left alone that may commit. The function of others has ended by then. */
const HELD_MS = 15_000;
/** How long the question of a program whether it may commit, and its transaction, may come apart: they have ways of their own. */
const ASKS_WITHIN_MS = 1000;
/** How often replicas are told of a commit that they have not acknowledged, and how many times. */
const AGAIN_MS = 250;
const AGAIN_MOST = 8;

export type StoreClaimsOptions = {
  /** Those of today. */
  replicas: readonly NodeId[];
  tell(node: NodeId, decide: Decide): void;
};

export class StoreClaims {
  readonly #options: StoreClaimsOptions;
  readonly #open = new Map<TxnId, Open>();
  readonly #requests = new Map<TxnId, Request>();
  readonly #settling = new Map<TxnId, Settling>();

  constructor(options: StoreClaimsOptions) {
    this.#options = options;
  }

  /** STORE3, STORE4. A replica is in doubt, or has a commit on disk. */
  hear(body: Inquire | Ack, source: NodeId): void {
    const { txn } = body;
    const settling = this.#settling.get(txn);
    if (body.kind === "ack") {
      settling?.silent.delete(source);
      if (settling?.silent.size === 0) settling.end();
    } else if (!settling && !this.#open.has(txn)) {
      this.#open.set(txn, { txn, ...placeOf(body.decider), dueAt: performance.now() + ASKS_WITHIN_MS });
    }
  }

  /** The replicas are asked for their votes. */
  begin(txn: TxnId): void {
    this.#request(txn).isBegun = true;
  }

  /** The program has heard how it ended, or waits no more. */
  end(txn: TxnId): void {
    this.#requests.get(txn)?.answer();
    this.#requests.delete(txn);
  }

  /** STORE2. What the store says to the promises of all. */
  async decide({ txn, decider = "", deadlineMs }: Counted, end: End): Promise<End> {
    if (end?.standing.state !== "committed") return end;
    const ending = await this.#hold(txn, decider, end.standing.position ?? 0, deadlineMs);
    if (ending === "aborted")
      return {
        standing: {
          state: ending,
          why: { code: "abandoned", detail: "the deciding database did not commit the transaction" },
        },
      };
    return ending && end;
  }

  /** STORE1. All replicas have promised it. Resolves with the decision of the store, if that comes in time. */
  async #hold(txn: TxnId, decider: string, position: Position, withinMs: Millis): Promise<Ending | undefined> {
    const { promise, resolve: end } = deferred<Ending | undefined>();
    this.#open.set(txn, { txn, ...placeOf(decider), dueAt: performance.now() + HELD_MS, position, end });
    this.#requests.get(txn)?.answer(position);
    const ending = await within(withinMs, promise, { ref: false });
    return ending === TIMED_OUT ? undefined : ending;
  }

  /** Resolves with the position of its commit once the replicas have promised it, so that its store may commit. */
  async promised(txn: TxnId): Promise<Position | undefined> {
    const { position } = this.#open.get(txn) ?? {};
    if (position !== undefined) return position;
    const request = this.#request(txn);
    if (!request.isBegun) setTimeout(() => request.isBegun || this.end(txn), ASKS_WITHIN_MS).unref();
    return request.promised;
  }

  #request(txn: TxnId): Request {
    const { promise: promised, resolve: answer } = deferred<Position | undefined>();
    return this.#requests.getOrInsertComputed(txn, () => ({ promised, answer, isBegun: false }));
  }

  /** Its program is gone. */
  letGo(txn: TxnId): void {
    this.end(txn);
    const open = this.#open.get(txn);
    if (open) open.dueAt = 0;
  }

  /** What waits for the word of one of these stores. */
  dueFor(scopes: readonly string[]): Claim[] {
    const now = performance.now();
    const due = [...this.#open.values()].filter(({ scope, dueAt }) => dueAt <= now && scopes.includes(scope));
    return due.map(({ txn, scope }) => ({ txn, scope }));
  }

  /** All that waits for a store, for people. */
  get open(): readonly Awaited[] {
    return [...this.#open.values()];
  }

  /** Tells the replicas how a store has decided. Resolves when all have a commit on disk. */
  async settle(txn: TxnId, ending: Ending, at?: Position): Promise<void> {
    const open = this.#open.get(txn);
    const { replicas, tell } = this.#options;
    const position = at ?? open?.position;
    if (ending === "committed" && position === undefined)
      throw new AyesError("unavailable", `the commit position of transaction ${txn} is not known`);
    this.#open.delete(txn);
    open?.end?.(ending);
    if (ending === "committed") return this.#spread(decisionAt(txn, position));
    // A replica that does not hear it asks.
    for (const node of replicas) tell(node, decisionAt(txn, undefined));
  }

  #spread(decide: Decide): Promise<void> {
    const { txn } = decide;
    const known = this.#settling.get(txn);
    if (known) return known.told;
    const silent = new Set(this.#options.replicas);
    const { promise: told, resolve, reject } = deferred();
    let timer: NodeJS.Timeout | undefined;
    const end = (error?: AyesError) => {
      clearTimeout(timer);
      this.#settling.delete(txn);
      if (error) reject(error);
      else resolve();
    };
    const say = (tries: number) => {
      if (tries > AGAIN_MOST)
        return end(
          new AyesError(
            "unavailable",
            `${[...silent].join(", ")} did not acknowledge the outcome of transaction ${txn}`,
          ),
        );
      for (const node of silent) this.#options.tell(node, decide);
      timer = setTimeout(say, AGAIN_MS, tries + 1).unref();
    };
    say(1);
    this.#settling.set(txn, { silent, told, end });
    return told;
  }
}

function placeOf(decider = ""): Pick<Awaited, "store" | "scope"> {
  const [store = "", scope = ""] = decider.split("/");
  return { store, scope };
}
