/** The explorer finds every broken rule, and the conversation that shows it is short. */

import { conclude } from "../../../../actors/three-phase/conclusion.js";
import { member } from "../../../../actors/three-phase/member.js";
import { exploreCluster, exploreProcesses } from "../../../../cli/prove/exploration/report.js";
import { t } from "../../../tap.js";
import { EXPLORER_MUTANTS } from "./exploration-mutants.js";

for (const { name, roles, violates, register = false } of EXPLORER_MUTANTS) {
  t.test(`found: ${name}`, async (t) => {
    const { violation } = exploreCluster({ participants: 2, crashes: 2, roles, register });
    t.match(violation?.invariant, violates);
    const commands = violation?.conversation.filter((line) => line.startsWith(">")) ?? [];
    t.ok(commands.length >= 3 && commands.length <= 20, `a short conversation: ${commands.length} commands`);
  });
}

t.test("found: a process of three-phase commit gives up after a day", async (t) => {
  const step: typeof member.step = (state, event, env) =>
    state.duty.is === "following" && env.now > 86_400_000
      ? conclude(state, "aborted", undefined)
      : member.step(state, event, env);
  const { violation } = exploreProcesses({ processes: 2, crashes: 0, roles: { member: { ...member, step } } });
  t.match(violation?.conversation.join("\n"), /would decide t1 only because a year has passed/);
});
