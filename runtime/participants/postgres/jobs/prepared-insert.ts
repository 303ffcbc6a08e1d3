/**
 * Inserts plain jobs in the application's transactions with a prepared statement, which costs PostgreSQL less than calling a procedure.
 * A statement that is missing would abort the application's transaction. So a connection uses it only after proving that no pooler is in
 * between, and that the statement outlives a transaction, which it does not where a pool resets its connections.
 */

import { randomBytes } from "node:crypto";
import type { Dialect } from "../../database/adapter.js";
import type { Backend } from "../../database/connections.js";
import type { Insertion } from "../../database/jobs/job-tables.js";
import { JOBS_TABLE, OWNER, STAGE } from "../../database/jobs/layout.js";
import type { Script } from "../../database/jobs/script.js";
import { NOW } from "../dialect.js";
import { isInTransaction } from "../drivers/application-transactions.js";
import { PLAIN_COLUMNS } from "./send-functions.js";

/** The proofs cost round trips, so they are made only once in this many sends of a connection. */
const SENDS_PER_CHECK = 20;

/** A connection is `off` while one of its statements is in flight, and stays so if that statement fails. */
type State = { phase: "new" | "prepared" | "proven" | "off"; sends: number };

type Client = Backend & { query(text: string): Promise<unknown> };

export class PreparedInsert {
  /** Several instances of Ayes can share a connection. */
  readonly #name = `ayes_insert_${randomBytes(6).toString("hex")}`;
  readonly #place: string;
  readonly #dialect: Dialect;
  readonly #states = new WeakMap<Backend, State>();

  constructor(place: string, dialect: Dialect) {
    this.#place = place;
    this.#dialect = dialect;
  }

  /** Returns false, and sends nothing, if this job or this connection needs the procedure. */
  *insert(job: Insertion, backend: Backend): Script<boolean> {
    const state = this.#states.get(backend);
    if (state?.phase !== "proven" || !isPlain(job)) return false;
    state.phase = "off";
    yield [this.#execution(job)];
    state.phase = "proven";
    return true;
  }

  /** Like `insert`, for a transaction that is the client of `pg` itself. It skips the layers that all libraries share, for speed. */
  insertDirectly(job: Insertion, transaction: unknown): Promise<void> | undefined {
    const state = this.#states.get(transaction as Backend);
    if (state?.phase !== "proven" || !isPlain(job) || !isInTransaction(transaction as Client)) return undefined;
    state.phase = "off";
    return (transaction as Client).query(this.#execution(job)).then(() => {
      state.phase = "proven";
    });
  }

  /** Call this when the procedure has inserted a job, which shows that the connection leads to our database. */
  *noteCall(job: Insertion, backend: Backend): Script<void> {
    if (!isPlain(job)) return;
    const state = this.#states.get(backend) ?? { phase: "new", sends: 0 };
    const { phase } = state;
    this.#states.set(backend, state);
    state.sends += 1;
    // A busy connection may be committing already, if the application has not awaited the send.
    if (state.sends < SENDS_PER_CHECK || !backend.readyForQuery || (phase !== "new" && phase !== "prepared")) return;
    Object.assign(state, { phase: "off", sends: 0 });
    const isOlder = `(select (prepare_time < now())::text from pg_prepared_statements where name = '${this.#name}')`;
    const [[pid, hasOutlived] = []] = yield [`select pg_backend_pid()::text as pid, ${isOlder} as older`];
    // A pooler gives its clients process ids of its own.
    if (Number(pid) !== backend.processID) return;
    if (phase === "new" && !backend.readyForQuery) return;
    if (phase === "new") yield [this.#preparation()];
    else if (hasOutlived === null) return;
    state.phase = hasOutlived === "true" ? "proven" : "prepared";
  }

  #execution({ queue, id, data, priority }: Insertion): string {
    const { text } = this.#dialect;
    return `execute ${this.#name}('${queue}', ${text(id)}, ${text(data)}, ${priority})`;
  }

  #preparation(): string {
    return `prepare ${this.#name} (text, text, text, integer) as insert into ${this.#place}${JOBS_TABLE} (${PLAIN_COLUMNS})
      select $1, $2, 'waiting', 0, $4, $3, sent, sent, ${STAGE.ready}, -$4::bigint, sent, ${OWNER} from (select ${NOW} as sent) clock`;
  }
}

function isPlain({ group, delayMs, at, heldKeys, traceparent }: Insertion): boolean {
  return (group ?? delayMs ?? at ?? heldKeys ?? traceparent) === undefined;
}
