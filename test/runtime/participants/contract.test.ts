/** A store that keeps the contract of participants passes it, and each rule fails for a store that breaks it. */

import { type ParticipantSetup, participantContract } from "../../../runtime/client.js";
import { skipOnWindows } from "../../requirements.js";
import { t } from "../../tap.js";
import { type Fault, FaultyStore, type Handle } from "./faulty-store.js";

/** Faults, and the rule by which each is found, in a few words of its name. */
const FAULTS: Record<Fault, RegExp> = {
  "hides promises": /branch is listed/,
  "shows promises": /changes are not visible/,
  "forgets to commit": /the owner can commit/,
  "only the owner ends": /another process can commit/,
  "commits twice": /commits are idempotent/,
  "drops what is unknown": /after `end\("unknown"\)`/,
  "keeps locks": /leaves no changes or locks/,
  "loses the first half": /failed statement/,
  "keeps what was only read": /read-only branch/,
  "leaks connections": /read-only branch/,
  "complains of what has ended": /unknown branch does nothing/,
  "dies with its program": /SIGKILL of its process/,
  "dies with the store": /SIGKILL of the participant's server/,
  "waits for a stopped owner": /does not block a rollback/,
  "obeys who wakes": /cannot commit afterwards/,
  "fails on a second recovery": /concurrent recoveries/,
  "cuts names": /name of 64 characters/,
  "lists others": /are not listed/,
  "ends others": /affects only the given branch/,
  "needs a setting": /accepts a correct configuration/,
  "is vague": /names the setting/,
  "gives connections back": /returns to the pool/,
  "waits for ever": /ends by the deadline/,
};

const NO_PAUSES = skipOnWindows("signal that pauses a process");

/** The tests that fail, with why, and all. */
async function prove(setup: ParticipantSetup<Handle>): Promise<{ names: string[]; failed: Map<string, string> }> {
  const tests = new Map<string, () => Promise<void>>();
  participantContract((name, work) => tests.set(name, work), setup);
  const failed = new Map<string, string>();
  for (const [name, work] of tests) await work().catch((error: Error) => failed.set(name, error.message));
  return { names: [...tests.keys()], failed };
}

t.test("a store that keeps it passes", async (t) => {
  const { names, failed } = await prove(new FaultyStore().setup);
  t.same([...failed], []);
  t.equal(names.filter((name) => name.includes("skipped")).length, NO_PAUSES ? 1 : 0);
  for (const fault of Object.values(FAULTS)) t.ok(names.some((name) => fault.test(name)));
  t.ok(
    names.every((name) => Object.values(FAULTS).some((fault) => fault.test(name))),
    "each rule is known to fail",
  );
});

for (const [fault, rule] of Object.entries(FAULTS) as [Fault, RegExp][]) {
  t.test(`it finds a store that ${fault}`, { skip: /stopped|wakes/.test(fault) && NO_PAUSES }, async (t) => {
    const { failed } = await prove(new FaultyStore(fault).setup);
    t.match([...failed.keys()].join("\n"), rule);
  });
}

t.test("rules that the setup or the store does not allow are skipped, and say why", async (t) => {
  const { fail: _fail, start: _start, restart: _restart, unfit: _unfit, ...least } = new FaultyStore().setup;
  const { names, failed } = await prove({ ...least, isExclusive: true });
  t.same([...failed], []);
  t.same(names.map((name) => /\(skipped: (.*)\)/.exec(name)?.[1]).filter(Boolean), [
    "only one process at a time can open the participant",
    "the setup has no `fail`",
    "the setup has no `start`",
    "the setup has no `restart`",
    "only one process at a time can open the participant",
    "the setup has no `unfit`",
  ]);
});
