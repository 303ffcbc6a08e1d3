/** Planted bugs that the table of requirements names. The test of that row must find each, without the other rows. */

import { ROWS, testsOf } from "../scenarios/rows.js";
import type { Mutant, Patch } from "./mutants.js";

const COORDINATOR = "actors/two-phase/coordinator.js";
const PARTICIPANT = "actors/two-phase/participant.js";
const THREE_PHASE = "actors/three-phase/coordinator.js";
const ELECTION = "actors/three-phase/election.js";
const ROUND = "runtime/server/room/round.js";
const FLAGS = "cli/compat/flags.js";
const PRECOMMIT = "targets.length > 0 ? sendPrecommit(waiting) : commit(waiting, env)";
const ALL_AGREE = `own.every(({ choice }) => choice === "commit")`;

function instead(file: string, find: string, put: string): Patch[] {
  return [{ file, find, put }];
}

function before(file: string, find: string, code: string): Patch[] {
  return instead(file, find, `${code} ${find}`);
}

function unlocked(condition: string): Patch[] {
  return before("actors/locks.js", "const winner = this.#holder(key);", `if (${condition}) continue;`);
}

/** The keys are the words of the table's last column. */
export const BUGS: Readonly<Record<string, Patch[]>> = {
  "a mailbox keeps only the newest message": before(
    "runtime/nodes/mailbox.js",
    "for (const body of bodies) {",
    "this.#events = this.#events.filter((waiting) => waiting.source !== source);",
  ),
  "the journal is not replayed": instead(
    "storage/journal.js",
    "return framesIn(bytes, number, mayLackFrames);",
    "return { bodies: [], last: number, isOvertaken: false };",
  ),
  "the log is not replayed": instead("runtime/nodes/hosts/start-and-replay.js", "core.replay(record);", ""),
  "every host is a thread": before(
    "runtime/cluster/open.js",
    "const sockets = options.hosts",
    `options.hosts = "threads";`,
  ),
  "a node answers before it flushes": before(
    "runtime/nodes/loop.js",
    "const durable = this.#persist(output);",
    "if (!strike) this.#send(output.messages.splice(0));",
  ),
  "a timeout commits": instead(
    COORDINATOR,
    "return this.giveUp(state, say.lateIn(state), env);",
    "return state.yes.length > 0 ? this.commit(state, env) : this.giveUp(state, say.lateIn(state), env);",
  ),
  "a majority commits": instead(
    COORDINATOR,
    "state.silent.length === 0 &&",
    "(state.silent.length === 0 || state.yes.length > state.silent.length) &&",
  ),
  "the first replica answers every read": instead("runtime/cluster/routing/reads.js", "Math.random()", "0"),
  "keys are not locked": unlocked("true"),
  "the clients share one connection": before(
    "cli/commands/clients.js",
    "await links[0]?.cluster();",
    "links.fill(links[0]);",
  ),
  "a participant never asks": before(PARTICIPANT, "const peers = state.participants", "return [];"),
  "files are not locked": unlocked("key.charCodeAt(0) === 0"),
  "a missing file can be deleted": instead(
    "runtime/transactions/files/files.js",
    `write.checks.push({ key: rowKey(path).key, is: "exists" });`,
    "",
  ),
  "a participant listens only on 127.0.0.1": instead(
    "cli/commands/server/participant.js",
    "await certifiedHost(cert, id)",
    `"127.0.0.1"`,
  ),
  "a participant aborts without its coordinator": before(
    PARTICIPANT,
    "const isMeant =",
    `if (event.kind === "peer" && !event.up && event.node === state.coordinator && state.phase === "prepared")
      return concluded(state, { outcome: "aborted" });`,
  ),
  "a restart sends nothing": [
    ...instead("actors/two-phase/coordinator-state.js", "participants, at, alarmAt: 0 }", "participants, at }"),
    ...instead(COORDINATOR, "return state.unacked.includes(node) ?", "return false ?"),
  ],
  "the pre-commit is skipped": instead(THREE_PHASE, PRECOMMIT, "commit(waiting, env)"),
  "the commit waits for no ACK": instead(
    THREE_PHASE,
    PRECOMMIT,
    "andThen(sendPrecommit(waiting), () => commit(waiting, env))",
  ),
  "the minimum is ignored": instead("actors/data/validator.js", "limit: rule.least", "limit: -Number.MAX_VALUE"),
  "every node is shown as up": instead(
    "cli/statements/families/status.js",
    "const painted = stateText(view, state);",
    `const painted = stateText(view, "up");`,
  ),
  "one person's yes is enough": instead(
    ROUND,
    ALL_AGREE,
    `${ALL_AGREE} || own.some(({ choice }) => choice === "commit")`,
  ),
  "silence counts as yes": instead(ROUND, ALL_AGREE, `${ALL_AGREE} || this.#end?.kind === "late"`),
  "a participant asks no peer": instead(PARTICIPANT, "(node) => node !== env.self", "() => false"),
  "a text replaces the file": instead("runtime/server/room/own-file.js", "Buffer.concat([bytes, ", "Buffer.concat(["),
  "nothing crashes": instead(FLAGS, "this.#armed.set(at, targets);", ""),
  "the crash comes at another step": before(
    FLAGS,
    "this.#armed.set(at, targets);",
    `if (at === "partial-precommit") at = "partial-decision";`,
  ),
  "no process is elected": before(ELECTION, "const leader = env.nodes", "return still(state);"),
  "the highest process leads": instead(ELECTION, "env.nodes.find(", "env.nodes.findLast("),
  "any process decides after a total failure": instead(
    "actors/three-phase/recovery.js",
    "lastGroup(reports)",
    "[self]",
  ),
};

export const SCENARIO_MUTANTS: readonly Mutant[] = ROWS.flatMap((row) =>
  row.bugs.map((bug) => ({
    name: `scenario: ${bug}`,
    patches: BUGS[bug] ?? [],
    test: String(testsOf(row)[0]).replace(/ts$/, "js"),
    only: `requirement: ${row.words}`,
    needsCheckout: true,
  })),
);
