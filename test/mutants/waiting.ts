/** Planted bugs in the rules that make a node wait for another: each node gives up after an hour. */

import type { Mutant, Patch } from "./mutants.js";

const PARTICIPANT = "actors/two-phase/participant.js";
const COORDINATOR = "actors/two-phase/coordinator.js";
const CAREFUL = "actors/two-phase/variants/careful-coordinator.js";
const REGISTER = "actors/two-phase/variants/register.js";
const MEMBER = "actors/three-phase/member.js";
const MEMBERSHIP = "actors/membership/membership.js";

/** The clocks of conversations and of the simulator begin well before this instant. */
const HOUR = "3_600_000";
const IS_LATE = `env.now > ${HOUR}`;

/** Only the conversation `a-day-NAME.txt` may find it. */
function impatient(rule: string, conversation: string, ...patches: Patch[]): Mutant {
  return { name: `gives up: ${rule}`, test: "test/golden/golden.test.js", only: `a-day-${conversation}.txt`, patches };
}

function after(file: string, find: string, code: string): Patch {
  return { file, find, put: `${find} ${code}` };
}

function participantAborts(condition: string): Patch {
  const abort = `concluded(state, { outcome: "aborted" })`;
  return after(PARTICIPANT, "#inquire(state, env) {", `if (${IS_LATE} && ${condition}) return ${abort};`);
}

function coordinatorAborts(file: string, condition: string): Patch {
  const abort = `abort(state, { code: "abandoned" })`;
  return after(file, "    onAlarm(state, env) {", `if (${IS_LATE} && ${condition}) return ${abort};`);
}

function processEnds(duty: string, outcome: "committed" | "aborted"): Patch[] {
  const ending = `if (${IS_LATE} && state.duty.is === "${duty}") return conclude(state, "${outcome}");`;
  return [
    { file: MEMBER, find: "import { onDecide }", put: "import { conclude, onDecide }" },
    after(MEMBER, "function onAlarm(state, env) {", ending),
  ];
}

export const WAITING_MUTANTS: readonly Mutant[] = [
  impatient("FORGET2, a coordinator that wants to forget", "forget-a-coordinator-waits-for-a-replica", {
    file: "actors/outcomes/retention.js",
    find: 'hasData && role === "participant"',
    put: `${IS_LATE} || (hasData && role === "participant")`,
  }),
  impatient(
    "CT4, a prepared participant",
    "2pc-a-prepared-participant-only-asks",
    participantAborts("state.until > 0"),
  ),
  impatient(
    "CT4, a prepared participant after its restart",
    "2pc-a-prepared-participant-only-asks",
    participantAborts("state.until === 0"),
  ),
  { name: "gives up: CT4, in an outage of the simulator", patches: [participantAborts("true")] },
  impatient(
    "PA4, a coordinator that lacks an acknowledgement",
    "2pc-the-coordinator-keeps-its-decision",
    after(COORDINATOR, "    onAlarm(state, env) {", `if (${IS_LATE} && state.unacked.length > 0) return end(state);`),
  ),
  impatient(
    "VOTE3, a coordinator that asks the replicas",
    "by-votes-the-coordinator-waits-for-every-replica",
    coordinatorAborts(CAREFUL, `state.phase === "gathering"`),
  ),
  impatient(
    "VOTE3, a replica whose client has counted",
    "by-votes-the-coordinator-waits-for-every-replica",
    participantAborts(`state.way === "counted"`),
  ),
  impatient(
    "VOTE12, a restarted coordinator whose client has given up",
    "by-votes-a-restarted-coordinator-reports-no-abort",
    coordinatorAborts(CAREFUL, "state.clients.length > 0"),
  ),
  impatient("JOINT4, a part of a batch", "joint-a-part-waits-for-its-batch", {
    file: "actors/transactions.js",
    find: "if (answer)",
    put: `if (answer && turn.now < ${HOUR})`,
  }),
  impatient(
    "REG1, a coordinator that has claimed",
    "register-nobody-decides-without-it",
    coordinatorAborts(REGISTER, `state.phase === "asking"`),
  ),
  impatient(
    "REG3, a participant that has claimed",
    "register-nobody-decides-without-it",
    participantAborts(`state.way === "register"`),
  ),
  impatient(
    "STORE3, a replica that asks the applications",
    "store-a-replica-waits-for-the-row",
    participantAborts(`state.way === "store"`),
  ),
  impatient(
    "ONE3, the coordinator of an only replica",
    "one-phase-the-coordinator-waits-for-the-replica",
    coordinatorAborts(CAREFUL, `state.phase === "asking"`),
  ),
  impatient(
    "3PC5, a coordinator that lacks an acknowledgement",
    "3pc-the-coordinator-waits-for-every-ack",
    ...processEnds("precommitting", "committed"),
  ),
  impatient("3PC7, a participant", "3pc-a-participant-only-asks", ...processEnds("following", "aborted")),
  impatient(
    "3PC9, an elected process",
    "3pc-the-elected-process-waits-for-every-state",
    ...processEnds("polling", "aborted"),
  ),
  impatient(
    "3PC10, a process that recovers",
    "3pc-recovery-waits-for-the-last-to-fail",
    ...processEnds("recovering", "committed"),
  ),
  impatient(
    "3PC11, the leader of a new round",
    "3pc-a-round-waits-for-all-its-members",
    ...processEnds("forming", "aborted"),
  ),
  impatient(
    "UP2, a replica that waits for its copy",
    "up-set-a-replica-waits-for-its-copy",
    after(MEMBERSHIP, "    onAlarm(local, env) {", `this.#serves ||= ${IS_LATE};`),
  ),
  impatient(
    "UP3, a replica that waits for the last group to fail",
    "up-set-the-last-group-is-awaited",
    after(MEMBERSHIP, "#found(local, env) {", `if (${IS_LATE}) return this.#change([env.self], local, env);`),
  ),
  impatient(
    "HEU3, a participant after a heuristic decision",
    "forced-a-participant-keeps-asking",
    after(
      "actors/in-doubt/forced.js",
      "function ask(state, env) {",
      `if (${IS_LATE}) return [{ ...state, inquireAt: undefined }, SILENCE];`,
    ),
  ),
  impatient("READ1, a read that meets an old lock", "reads-and-watches-do-not-pass-a-prepared-write", {
    file: "actors/reads/readers.js",
    find: "return lookAt(env, read, covered, locks);",
    put: `return lookAt(env, read, covered, locks, () => ${IS_LATE});`,
  }),
  impatient("POS4, a watch that meets an old proposal", "reads-and-watches-do-not-pass-a-prepared-write", {
    file: "actors/turn.js",
    find: "this.frontier = transactions.positions.frontier;",
    put: `this.frontier = transactions.positions[world.now > ${HOUR} ? "clock" : "frontier"];`,
  }),
  impatient("VOUCH1, a node that waits for its witnesses", "witnesses-a-restarted-node-waits-for-them", {
    file: "actors/vouching/vouching.js",
    find: "(now < holdsUntil ?",
    put: `(now < Math.min(holdsUntil, ${HOUR}) ?`,
  }),
];
