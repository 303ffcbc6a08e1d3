/** Planted bugs: each one rule switched off by a patch of the compiled code, and what must find it. */

import type { Mix } from "../../cli/prove/simulation/plan.js";
import type { Membership } from "../../runtime/api/cluster/shape.js";
import type { Choice } from "../workload/driver/plan.js";

/** A place in a compiled file, and what stands there instead. The place must be there exactly once. */
export type Patch = { file: string; find: string; put: string };

export type Mutant = {
  /** What is wrong. */
  name: string;
  patches: Patch[];
  /** A test file that must fail, instead of the simulator. */
  test?: string;
  /** The beginning of the name of the one test in that file which must fail. */
  only?: string;
  /** The test reads the manual or runs commands in a checkout, so the mutant's copy gets that layout. */
  needsCheckout?: boolean;
  /** What the simulator runs, if not two-phase commits. */
  protocol?: Mix;
  membership?: Membership;
  /** The faults that the simulator adds to its usual ones. `repairs`: an operator who only repairs. */
  faults?: "restore" | "operator" | "repairs";
  /** Runs the job workload instead of the simulator. Only a violation of one of the `rules` counts. */
  workload?: Pick<Choice, "setup" | "faults" | "operations"> & { rules: string[] };
};

const LOOP = "runtime/nodes/loop.js";
const TRANSACTIONS = "actors/transactions.js";
const LEDGER = "actors/outcomes/ledger.js";
const COORDINATOR = "actors/two-phase/coordinator.js";
const ANSWERS = "actors/two-phase/coordinator-state.js";
const PARTICIPANT = "actors/two-phase/participant.js";
const PROMISES = "actors/two-phase/participant-state.js";
const PENDING_VOTES = "actors/waits/pending-votes.js";
const VERDICTS = "test/actors/pending-votes.test.js";
const GOLDEN = "test/golden/golden.test.js";
const TURNS = "test/runtime/nodes/loop.test.js";
const REFUSALS = "test/storage/lmdb-refusals.test.js";

/** `messages` of one kind leave before the commit of their turn. */
function early(kind: string): Patch {
  const find = "const durable = this.#persist(output);";
  return {
    file: LOOP,
    find,
    put: `this.#send(output.messages.filter(({ body }) => body.kind === "${kind}")); ${find}`,
  };
}

export const MUTANTS: readonly Mutant[] = [
  { name: "vote before flush", patches: [early("vote")] },
  { name: "ack before data", patches: [early("ack")] },
  // The simulator does not reach this crash within 3,000 seeds.
  { name: "decision told before durable", test: TURNS, patches: [early("decide")] },
  { name: "client told before the decision is durable", patches: [early("outcome")] },
  {
    name: "no force on commit",
    patches: [{ file: COORDINATOR, find: "forced = true)", put: "forced = false)" }],
  },
  {
    name: "no force on prepared",
    patches: [
      {
        file: PARTICIPANT,
        find: "return [prepared, { records: [{ record, forced: true }]",
        put: "return [prepared, { records: [{ record, forced: false }]",
      },
    ],
  },
  {
    name: "no force when a participant gives up for all",
    patches: [
      {
        file: PROMISES,
        find: "return [aborted, { records: [{ record, forced: true }]",
        put: "return [aborted, { records: []",
      },
    ],
  },
  {
    name: "an answer does not rest on its record",
    patches: [{ file: ANSWERS, find: 'rests: stage(state) === "finished"', put: "rests: false" }],
  },
  {
    name: "forgotten lock at replay",
    patches: [
      {
        file: TRANSACTIONS,
        find: "        this.#note(record);\n    }\n    /** The transactions of each role",
        put: "    }\n    /** The transactions of each role",
      },
    ],
  },
  {
    name: "lock freed too early",
    patches: [
      {
        file: TRANSACTIONS,
        find: "            this.#note(record);\n    }\n    /** Forgets old",
        put: "            this.#note(record);\n        for (const { body } of output.messages) if (body.kind === 'vote') this.locks.release(body.txn);\n    }\n    /** Forgets old",
      },
    ],
  },
  {
    name: "keys of preconditions are not locked",
    patches: [{ file: PROMISES, find: "...readLocksOf(ballot) }", put: "reads: [] }" }],
  },
  {
    // The simulator meets it once in thousands of seeds.
    name: "forgotten epoch check",
    test: GOLDEN,
    patches: [
      { file: COORDINATOR, find: " && ballot.attempt === env.epoch;", put: ";" },
      { file: "runtime/nodes/mailbox.js", find: "if (epoch < known)\n", put: "if (false)\n" },
    ],
  },
  {
    name: "abort presumed for a live epoch",
    patches: [{ file: COORDINATOR, find: "return isRunning ?", put: "return false ?" }],
  },
  {
    name: "READY counted as commit",
    patches: [
      {
        file: PARTICIPANT,
        find: "const knows = ",
        put: 'if (phase === "prepared") return still(state, say.tell(state, source, "committed"));\n    const knows = ',
      },
    ],
  },
  {
    name: "undecided answered as aborted",
    patches: [
      { file: ANSWERS, find: 'return { state: "undecided" };', put: 'return { state: "aborted", why: PRESUMED };' },
    ],
  },
  {
    name: "a peer that is merely prepared says aborted",
    patches: [
      {
        file: PARTICIPANT,
        find: "const knows = ",
        put: 'if (phase === "prepared") return still(state, say.tell(state, source, "aborted"));\n    const knows = ',
      },
    ],
  },
  {
    name: "decision not re-sent",
    patches: [
      {
        file: COORDINATOR,
        find: "return resend(changed(state, { alarmAt: env.now + env.settings.resendAfterMs }), state.unacked);",
        put: "return still({ ...state, alarmAt: env.now + env.settings.resendAfterMs });",
      },
    ],
  },
  {
    name: "add applied twice on a repeated decision",
    patches: [
      {
        file: PARTICIPANT,
        find: "#onCommit(state, source, decide, env) {\n",
        put: "#onCommit(state, source, decide, env) {\n    const done = globalThis.done?.get(state.txn);\n    if (state.phase === 'committed' && done) return [state, { records: [], writes: done, messages: [say.ack(source, state.txn)] }];\n",
      },
      {
        file: PROMISES,
        find: "why }, counting) {\n",
        put: "why }, counting) {\n    if (outcome === 'committed') (globalThis.done ??= new Map()).set(state.txn, state.writes);\n",
      },
    ],
  },
  {
    name: "stale read during in-doubt",
    patches: [{ file: "actors/reads/readers.js", find: 'read.consistency === "linearizable" ?', put: "false ?" }],
  },
  {
    name: "reader not woken",
    patches: [
      {
        file: "actors/reads/readers.js",
        find: "if (this.#waiting.length === 0)\n            return [];",
        put: "return [];",
      },
    ],
  },
  {
    name: "outcome forgotten too early",
    patches: [{ file: LEDGER, find: "txns, horizon };", put: "txns, horizon: this.#horizon };" }],
  },
  {
    name: "same id executed twice",
    patches: [
      {
        file: COORDINATOR,
        find: 'if (state.phase !== "blank")\n            return this.#onRepeated(',
        put: 'if (state.phase === "working")\n            return this.#onRepeated(',
      },
      {
        file: PARTICIPANT,
        find: 'if (state.phase !== "working")\n            return this.#onRepeated(',
        put: 'if (state.phase === "prepared")\n            return this.#onRepeated(',
      },
    ],
  },
  {
    name: "fsync error ignored",
    patches: [
      {
        file: LOOP,
        find: "this.#time(() => storage.commit({ records: this.#lazy, writes, reach: core.reach }));",
        put: "try { storage.commit({ records: this.#lazy, writes }); } catch { }",
      },
    ],
  },
  {
    name: "one-way partition deadlock",
    patches: [
      {
        file: PARTICIPANT,
        find: "{ ...state, inquireAt: env.now + env.settings.inquireAfterMs },",
        put: "{ ...state, inquireAt: undefined },",
      },
      {
        file: COORDINATOR,
        find: "return resend(changed(state, { alarmAt: env.now + env.settings.resendAfterMs }), state.unacked);",
        put: "return still({ ...state, alarmAt: undefined });",
      },
    ],
  },
  {
    name: "an abort is accepted after a commit",
    patches: [
      {
        file: PARTICIPANT,
        find: 'if (state.phase === "prepared" && decide.attempt === state.attempt)',
        put: "if (true)",
      },
      {
        file: PARTICIPANT,
        find: ' && phase !== "prepared" && state.attempt',
        put: " && state.attempt",
      },
    ],
  },
  {
    name: "a log row of promises comes before the conclusions of its commit",
    patches: [
      {
        file: "storage/log-index.js",
        find: "isPassing(record) ? first + 1 : first",
        put: "isPassing(record) ? first : first + 1",
      },
    ],
  },
  {
    name: "a time-out decides after a yes vote",
    patches: [
      {
        file: PARTICIPANT,
        find: "return isMeant ?",
        put: 'if (isMeant && event.kind === "alarm") return concluded(state, { outcome: "aborted" });\n    return isMeant ?',
      },
    ],
  },
  {
    name: "a peer gives up a request that is merely late",
    test: "test/cli/prove/simulation/merely-late.test.js",
    patches: [{ file: PROMISES, find: "env.now < until &&", put: "false &&" }],
  },
  {
    name: "commit with a vote missing",
    patches: [{ file: COORDINATOR, find: "state.silent.length === 0 && !", put: "state.silent.length <= 1 && !" }],
  },
  {
    name: "commit when only the votes were asked for",
    test: "test/golden/golden.test.js",
    patches: [{ file: COORDINATOR, find: " && !state.isHeld;", put: ";" }],
  },
  {
    name: "a verdict on another attempt counts",
    test: VERDICTS,
    patches: [{ file: PENDING_VOTES, find: "if (held?.prepare.attempt !== attempt)", put: "if (!held)" }],
  },
  {
    name: "no-next is never over",
    test: VERDICTS,
    patches: [{ file: PENDING_VOTES, find: "this.#validator = ruling.after;", put: "" }],
  },
  {
    name: "what waits for a verdict is kept for ever",
    test: VERDICTS,
    patches: [{ file: PENDING_VOTES, find: "now >= until && winner === undefined", put: "false" }],
  },
  {
    name: "checksum ignored",
    test: REFUSALS,
    patches: [
      {
        file: "storage/codec.js",
        find: "return checksum >>> 0 === checksumOf(place, row, CHECKSUM_BYTES);",
        put: "return true;",
      },
    ],
  },
  {
    name: "empty store accepted",
    test: REFUSALS,
    patches: [
      {
        file: "storage/lmdb/options.js",
        find: "    checkFile(folder, fileOf(folder), known !== undefined);\n",
        put: "",
      },
      {
        file: "storage/guard.js",
        find: "    if (!found) {\n        if (known.mark)",
        put: "    if (!found) {\n        if (false)",
      },
    ],
  },
  {
    name: "older store accepted",
    test: REFUSALS,
    patches: [
      { file: "storage/guard.js", find: "if (known.mark && found.commits < known.mark.commits)", put: "if (false)\n" },
    ],
  },
];
