/** The explorer finds every broken rule, and the conversation that shows it is short. */

import { exploreCluster } from "../../../../cli/prove/exploration/report.js";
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
