/** Writes the operator's log: what happens to nodes and transactions, once each, by events whose names stay the same. */

import type { NodeState, Status } from "../../api/cluster/status.js";
import type { Life } from "../../api/cluster/tracing.js";
import { DAMAGES } from "../../api/error-codes.js";
import type { Log, LogLevel } from "../../api/log.js";
import type { InDoubtStatus } from "../../api/operations.js";
import { withAdvice } from "../../support/text.js";

/** A transaction in doubt for so long waits for a node that is missing. */
const LONG_IN_DOUBT_MS = 10_000;
const LOOK_EVERY_MS = 5000;
const NOT_UP = "it is not up";

/** How loud the log is about a state, and what it says. */
const STATES: Readonly<Record<NodeState, { level: LogLevel; says: string }>> = {
  starting: { level: "debug", says: "is starting" },
  "catching-up": { level: "info", says: "is catching up" },
  up: { level: "info", says: "is up" },
  silent: { level: "warn", says: "is not responding" },
  down: { level: "warn", says: "is down" },
  held: { level: "warn", says: "is down and will not be restarted automatically" },
  "gave-up": { level: "error", says: "has failed and will not be restarted" },
  stopped: { level: "debug", says: "has stopped" },
};

/** What it looks at, of the status. */
type Seen = Pick<Status, "nodes" | "inDoubt" | "forced">;

export class OperatorLog {
  readonly #log: Log;
  readonly #look: () => Promise<Seen>;
  readonly #known = new Map<string, NodeState>();
  /** Transactions that were logged as in doubt for long. */
  #doubts = new Set<string>();
  #wrong = new Set<string>();
  #silent = new Set<string>();
  /** The diagnosis that was last logged for each failing node. */
  #advised = new Map<string, string>();
  #timer: NodeJS.Timeout | undefined;

  constructor(log: Log, look: () => Promise<Seen>) {
    this.#log = log;
    this.#look = look;
  }

  /** Begins to look for transactions that are in doubt for long. */
  begin(): void {
    this.#timer = setInterval(() => void this.#look().then((status) => this.note(status), ignore), LOOK_EVERY_MS);
    this.#timer.unref();
  }

  close(): void {
    clearInterval(this.#timer);
  }

  life({ node, state, epoch, reason, code }: Life): void {
    const isBack = state === "up" && this.#known.has(node);
    if (state !== "starting") this.#known.set(node, state);
    const isDamaged = state !== "up" && DAMAGES.has(code);
    // One that is up with a reason has only been cut off.
    const hasRestarted = isBack && reason === undefined;
    const event = isDamaged ? "node-damaged" : hasRestarted ? "node-restarted" : `node-${state}`;
    const says = `${node} ${isBack ? "is up again" : STATES[state].says}${reason === undefined ? "" : `: ${reason}`}`;
    const about = { ...(epoch !== undefined && { epoch }), ...(code !== undefined && { code }) };
    this.#log({ level: isDamaged ? "error" : STATES[state].level, event, says, node, ...about });
  }

  /** Logs what has changed since the last look. */
  note({ nodes, inDoubt, forced = [] }: Seen): void {
    this.#noteFailures(nodes);
    const long = inDoubt.filter(({ ageMs }) => ageMs >= LONG_IN_DOUBT_MS);
    for (const doubt of long) if (!this.#doubts.has(doubt.txn)) this.#tellDoubt(doubt);
    const left = new Set(long.map(({ txn }) => txn));
    for (const txn of this.#doubts) {
      if (!left.has(txn))
        this.#log({ level: "info", event: "in-doubt-over", says: `transaction ${txn} is no longer in doubt`, txn });
    }
    this.#doubts = left;
    const wrong = forced.filter(({ real }) => real !== undefined);
    for (const { txn, node, outcome } of wrong) {
      if (this.#wrong.has(txn)) continue;
      const says = `transaction ${txn} was ${outcome} at ${node} by a heuristic decision, but its real outcome differs. Run \`ayes doubt\` for details`;
      this.#log({ level: "error", event: "forced-wrong", says, txn, node });
    }
    this.#wrong = new Set(wrong.map(({ txn }) => txn));
  }

  /** Logs each node that needs an operator, with its reason and advice, and again when either changes. */
  #noteFailures(nodes: Status["nodes"]): void {
    for (const { id: node, state, reason = NOT_UP, next } of nodes) {
      const why = withAdvice(reason, next);
      const wasSilent = this.#silent.has(node);
      if (state === "silent" && !wasSilent) {
        const says = `${node} is not responding, so transactions that need it will abort: ${why}`;
        this.#log({ level: STATES.silent.level, event: "node-silent", says, node });
      } else if (next !== undefined && this.#advised.get(node) !== diagnosisOf(reason, next)) {
        this.#log({ level: "warn", event: "node-failing", says: `${node} is failing: ${why}`, node });
      }
      if (wasSilent && (state === "up" || state === "catching-up"))
        this.#log({ level: "info", event: "node-silent-over", says: `${node} is responding again`, node });
      else if (state === "up" && next === undefined && this.#advised.has(node))
        this.#log({ level: "info", event: "node-failing-over", says: `${node} has recovered`, node });
    }
    this.#silent = new Set(nodes.filter(({ state }) => state === "silent").map(({ id }) => id));
    this.#advised = new Map(
      nodes.flatMap(({ id, reason = NOT_UP, next }) => (next === undefined ? [] : [[id, diagnosisOf(reason, next)]])),
    );
  }

  #tellDoubt({ txn, ageMs, waitingFor }: InDoubtStatus): void {
    const seconds = Math.round(ageMs / 1000);
    const says = `transaction ${txn} has been in doubt for ${seconds} s and is waiting for ${waitingFor.join(", ")}. Run \`ayes doubt\` for details`;
    this.#log({ level: "warn", event: "in-doubt", says, txn, ageMs, waitingFor });
  }
}

/** A reason can count seconds or bytes, and a new count is no new reason. */
function diagnosisOf(reason: string, next: string): string {
  return `${reason.replace(/\d[\d.,]*(?: ?\w+)?/g, "")} ${next}`;
}

function ignore(): void {
  // The cluster is being closed.
}
