/** The stores of a program, and what each does in transactions: one that can promise promises, any other one decides. */

import { AyesError, asAyesError, because, sentences } from "../api/errors.js";
import type { Log, LogEntry } from "../api/log.js";
import type { CustomParticipant, Decider, Finding, Stores } from "../api/participants.js";
import { Admission } from "../async/admission.js";
import { ServiceTime } from "../async/deadline.js";
import { Lazy } from "../async/lazy.js";
import { type WarningCode, warnOnce } from "../diagnostics/warnings.js";
import { compact } from "../support/defined-properties.js";
import { describe } from "../support/json-shape.js";
import { checkName } from "../validation/names.js";
import { ADAPTERS, type AdapterParts } from "./built-in-adapters.js";
import { MissingTable } from "./decision-rows.js";
import { factsOf, named, namedError } from "./error-labels.js";

const CHECK_SETTINGS = "check its connection settings, credentials and permissions";
/** The requests that may wait in the pool. A pool cannot withdraw a request, so it also serves those that have timed out. */
const POOL_QUEUE_SLOTS = 64;

export type MemberOptions = {
  log: Log | undefined;
  /** Whether the table of decisions is created only by the first write. */
  isLazy: boolean;
  /** The SQL for the other tables that this database will need. */
  migration(member: Member): Promise<string | undefined>;
};

export class Member {
  readonly name: string;
  /** What messages call it, such as `database "orders"`. */
  readonly label: string;
  readonly store: Stores[string];
  /** The store as one that promises, unless it was made to decide. */
  readonly participant: CustomParticipant<unknown> | undefined;
  /** The store as one that decides, if it can. */
  readonly decider: (Decider<unknown> & AdapterParts) | undefined;
  /** The transactions and reads that wait for a connection of its pool. */
  readonly poolQueue = new Admission(POOL_QUEUE_SLOTS, { maxRequests: Number.POSITIVE_INFINITY });
  /** How long the transactions that have waited for a connection then hold it. */
  readonly holdTime = new ServiceTime();
  /** When a transaction has last got a connection. */
  servedAt = 0;
  readonly #options: MemberOptions;
  #scope: string | undefined;
  #unable: Finding | undefined;
  #decides: boolean | undefined;
  /** Resolves with the warnings about the place of the tables, if this release may use them. */
  readonly #layout = new Lazy(() => this.#checkLayout());

  constructor(name: string, store: Stores[string], options: MemberOptions) {
    this.name = checkName(name, "store");
    this.store = store;
    this.participant = "decides" in store ? undefined : store;
    this.decider = "decides" in store ? store : store.decider;
    const kind = this.decider ? "database" : "participant";
    // The command line calls its only database "database".
    this.label = name === kind ? `the ${kind}` : `${kind} ${JSON.stringify(name)}`;
    this.#options = options;
    const open = this.decider?.connections?.openTransactions;
    if (open) open.warn = (says) => this.#warn("store-open-transaction", "AYES_CLIENT", says);
  }

  /** Whether it decides in each transaction that uses it. Undefined until it has answered. */
  get decides(): boolean | undefined {
    return this.#decides;
  }

  /** The scope in its table of decisions. Undefined if it has none, or has not answered yet. */
  get scope(): string | undefined {
    return this.#scope;
  }

  /** What would let it promise. */
  get remedy(): string | undefined {
    return this.participant ? this.#unable?.next : undefined;
  }

  /** Asks it what it can do. Throws `invalid` when it cannot take part, and rejects when it cannot be reached. */
  async examine(): Promise<void> {
    const { isLazy } = this.#options;
    await this.#layout.get();
    // The check of SQLite switches the file to WAL mode, and finds nothing that prevents its use.
    const findings = isLazy && !this.participant ? [] : await this.store.check();
    const unable = findings.find(({ prevents, mayDecide }) => prevents && mayDecide && this.decider);
    const refusal = findings.find((finding) => finding.prevents && !(finding.mayDecide && unable));
    if (refusal) throw new AyesError("invalid", named(this.label, refusal.says), { next: refusal.next });
    this.#unable = unable;
    const decides = !this.participant || unable !== undefined;
    this.#scope = decides && !isLazy ? await this.#madeScope() : await this.#formerScope();
    if (this.#decides !== undefined) return;
    this.#decides = decides;
    this.#tell(findings);
  }

  get asParticipant(): CustomParticipant<unknown> {
    if (this.participant) return this.participant;
    throw new AyesError("invalid", `${this.label} cannot prepare transactions`);
  }

  get asDecider(): Decider<unknown> {
    if (this.decider) return this.decider;
    throw new AyesError("invalid", `${this.label} cannot act as the deciding database`);
  }

  /** Has it decide where no store has to: that takes a table. */
  async makeScope(): Promise<void> {
    await this.#admitTables();
    this.#scope ??= await this.#madeScope();
  }

  /** Follows a table of decisions that was emptied or replaced, so that this process agrees with those that start later. */
  async refreshScope(): Promise<void> {
    if (!this.#options.isLazy) this.#scope = await this.#madeScope();
  }

  /** A role that may not create tables gets the whole migration in one error. */
  async #madeScope(): Promise<string | undefined> {
    await this.#admitTables();
    try {
      return await this.decider?.scope();
    } catch (error) {
      const more = error instanceof MissingTable && (await this.#options.migration(this).catch(() => undefined));
      throw namedError(
        this.label,
        more ? new AyesError("invalid", error.why.detail, { next: `${error.why.next}; ${more}` }) : error,
      );
    }
  }

  async #checkLayout(): Promise<string[]> {
    try {
      return [...((await this.decider?.layout?.check()) ?? [])];
    } catch (error) {
      throw namedError(this.label, error);
    }
  }

  /** Must come before any table is created. A database that only prepares has no tables, so it gets no warnings about them. */
  async #admitTables(): Promise<void> {
    const warnings = (await this.#layout.get()).splice(0);
    for (const warning of this.#options.isLazy ? [] : warnings) this.#warn("store-schema", "AYES_SCHEMA", warning);
  }

  #warn(event: LogEntry["event"], code: WarningCode, warning: string): void {
    const says = named(this.label, warning);
    if (this.#options.log) this.#options.log({ level: "warn", event, says, store: this.name });
    else warnOnce(code, says);
  }

  /** Why it cannot be reached. Throws `invalid` when waiting does not help: for a wrong password. */
  requireAway(error: unknown): string {
    const reason = factsOf(error);
    const isAway = asAyesError(error).code === "unavailable" || this.store.explain?.(error)?.code === "unavailable";
    if (isAway) return reason;
    if (error instanceof AyesError && error.code === "other-version") throw error;
    const next = error instanceof AyesError ? error.why.next : CHECK_SETTINGS;
    throw new AyesError("invalid", named(this.label, reason, " cannot be used: "), compact({ next }));
  }

  /** A table that is not there, or not for this user, is none. */
  #formerScope(): Promise<string | undefined> | undefined {
    return this.decider?.formerScope?.().catch((error: unknown) => {
      if (this.store.explain?.(error)) throw error;
      return undefined;
    });
  }

  #tell(findings: readonly Finding[]): void {
    const { name: store } = this;
    for (const finding of findings.filter(({ prevents }) => !prevents)) {
      const { log } = this.#options;
      const says = this.#told(finding);
      if (log) log({ level: "warn", event: finding.isAboutClient ? "store-client" : "store-weak", says, store });
      else if (finding.isAboutClient) warnOnce("AYES_CLIENT", says);
    }
    if (!this.#unable) return;
    const says = `${named(this.label, this.#unable.says)}. Ayes uses it as the deciding database, which needs no configuration. A transaction can include only one such database`;
    this.#options.log?.({ level: "info", event: "store-decides", says, store });
  }

  #told({ says, next }: Finding): string {
    return sentences(named(this.label, says), next);
  }
}

/** Refuses a pool that was not wrapped, and all else that is no store. */
export function requireStores(stores: Stores): void {
  if (typeof stores.begin === "function") {
    throw new AyesError("invalid", `each database needs a name. Pass an object such as { db: ${ADAPTERS.example} }`);
  }
  for (const [name, store] of Object.entries(stores)) {
    const { begin, check } = Object(store) as Partial<Record<string, unknown>>;
    if (typeof begin !== "function" || typeof check !== "function") {
      const detail = `${JSON.stringify(name)} is ${describe(store)}, not a database adapter. Wrap your pool or file with ${ADAPTERS.calls}`;
      throw new AyesError("invalid", detail);
    }
    const hasOldName = typeof (store as { promised?: unknown }).promised === "function";
    if ("decides" in store || (typeof store.prepared === "function" && !hasOldName)) continue;
    const detail = hasOldName
      ? "has a promised() method, which Ayes does not call. Rename it to prepared(), and promise() of its branches to prepare()"
      : "has no prepared() method. Add one that lists its prepared transactions, so that Ayes can resolve them after a crash";
    throw new AyesError("invalid", `participant ${JSON.stringify(name)} ${detail}`);
  }
}

/** Says why a transaction cannot have both. */
export function eitherOf(one: Member, other: Member): AyesError {
  const able = [one, other].find(({ remedy }) => remedy);
  const asJob =
    "write to one database, and send a job that writes to the other. A read of keys also uses their database";
  const next = able ? `for ${able.label}, ${able.remedy}. Alternatively, ${asJob}` : asJob;
  const detail = `${one.label} and ${other.label} cannot be used in the same transaction, because neither uses prepared transactions and only one database can decide`;
  return new AyesError("invalid", detail, { next, ...because("two-deciders") });
}
