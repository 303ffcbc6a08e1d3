/**
 * Decides when a node forgets outcomes (FORGET1 to FORGET3). A replica's data still shows what has committed, so a replica forgets by
 * itself. A coordinator has only its log, so it first asks the replicas what they have in doubt.
 */

import { both, type Env, type Output, SILENCE, say } from "../protocol.js";
import type { RoleName } from "../record.js";
import type { Address, Millis } from "../transaction.js";
import { forgetting, isTimeOrdered } from "./forgotten-ids.js";
import type { Ledger } from "./ledger.js";
import type { ForgetReply, ForgetRequest } from "./messages.js";

type Outcomes = Pick<
  Ledger<unknown, never>,
  "isDue" | "due" | "upTo" | "forgetUpTo" | "knows" | "openIds" | "remembered" | "horizon"
>;

/** The last request of a role: when it was sent, and how many outcomes the role had at the first unanswered one. */
type Asked = { at: Millis; remembered: number };

export type RetentionSnapshot = Partial<Record<RoleName, Asked>>;

const ROLES: readonly RoleName[] = ["coordinator", "participant"];
/** The most ids in one request. */
const AT_ONCE = 4096;
/** FORGET3. How many more outcomes a coordinator logs while no replica answers. A round trip never takes that many. */
export const BACKLOG = 20_000;

export class Retention {
  readonly #ledgers: Readonly<Record<RoleName, Outcomes>>;
  #asked: RetentionSnapshot = {};

  constructor(ledgers: Readonly<Record<RoleName, Outcomes>>) {
    this.#ledgers = ledgers;
  }

  /** FORGET3. Whether new two-phase commits must be refused, because their aborts could not be forgotten. */
  get isFull(): boolean {
    const asked = this.#asked.coordinator;
    return asked !== undefined && this.#ledgers.coordinator.remembered > asked.remembered + BACKLOG;
  }

  /** To be called at the end of each turn. Only a turn adds outcomes, so a lost request needs no alarm. */
  endTurn(env: Env): Output {
    const { retainedOutcomes } = env.settings;
    const roles = ROLES.filter((role) => this.#ledgers[role].isDue(retainedOutcomes, env.lean));
    // A full disk can have room again before any answer. No request would follow then, and the old one would end in refusals.
    for (const role of ROLES) if (this.#asked[role] && !roles.includes(role)) delete this.#asked[role];
    if (roles.length === 0) return SILENCE;
    const hasData = env.isUpSet === true || env.replicas.includes(env.self);
    const alone = roles.filter((role) => hasData && role === "participant");
    const records = alone.map((role) => {
      const ledger = this.#ledgers[role];
      const txns = ledger.due(retainedOutcomes, env.lean);
      return ledger.forgetUpTo(txns, ledger.upTo(txns, env.now));
    });
    const requests = roles.filter((role) => !alone.includes(role)).map((role) => this.#ask(role, env));
    return requests.reduce(both, forgetting(records, env));
  }

  /** A replica that has started has no earlier request, and must get one before the next write is refused. */
  onPeerUp(): void {
    for (const role of ROLES) {
      const asked = this.#asked[role];
      if (asked) this.#asked[role] = { ...asked, at: Number.MIN_SAFE_INTEGER };
    }
  }

  /** FORGET2. The replica refuses these ids from now on, so a late prepare cannot make its answer wrong. */
  onRequest(source: Address, request: ForgetRequest, env: Env): Output {
    const ledger = this.#ledgers.participant;
    const { txns, upTo } = request;
    const beyond = txns.filter((txn) => (!isTimeOrdered(txn) || txn > upTo) && !ledger.knows(txn));
    const records = beyond.length > 0 || upTo > ledger.horizon.ordered ? [ledger.forgetUpTo(beyond, upTo)] : [];
    const body: ForgetReply = { ...request, kind: "forget-reply", open: ledger.openIds() };
    return both(forgetting(records, env), say({ target: source, body, rests: true }));
  }

  /** FORGET2. An answer stays true, however late it arrives. The first one leaves nothing to do for the others, as a rule. */
  onReply({ role, txns, upTo, open }: ForgetReply, env: Env): Output {
    const ledger = this.#ledgers[role];
    const kept = new Set([...open, ...ledger.openIds()]);
    const ended = txns.filter((txn) => ledger.knows(txn) && !kept.has(txn));
    // If all the ids are still in doubt, the next request has to wait.
    if (ended.length > 0 || txns.length === 0) delete this.#asked[role];
    return ended.length > 0 ? forgetting([ledger.forgetUpTo(ended, upTo, kept)], env) : SILENCE;
  }

  snapshot(): RetentionSnapshot | undefined {
    return Object.keys(this.#asked).length > 0 ? { ...this.#asked } : undefined;
  }

  restore(asked: RetentionSnapshot = {}): void {
    this.#asked = { ...asked };
  }

  #ask(role: RoleName, { now, settings, lean, replicas }: Env): Output {
    const ledger = this.#ledgers[role];
    const asked = this.#asked[role];
    if (asked && now < asked.at + settings.resendAfterMs) return SILENCE;
    this.#asked[role] = { at: now, remembered: asked?.remembered ?? ledger.remembered };
    // A repeated request names no ids, because a frozen replica would collect them in its mailbox.
    const txns = asked ? [] : ledger.due(settings.retainedOutcomes, lean).slice(0, AT_ONCE);
    const body: ForgetRequest = { kind: "forget-request", role, txns, upTo: ledger.upTo(txns, now) };
    return say(...replicas.map((target) => ({ target, body })));
  }
}
