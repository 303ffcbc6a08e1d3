/** The simulator with restored disks, and with an operator who changes the members while disks fill up. */

import { planOf } from "../../../../cli/prove/simulation/plan.js";
import { Restore } from "../../../../cli/prove/simulation/restore.js";
import { simulate } from "../../../../cli/prove/simulation/run.js";
import { gateRounds, rounds } from "../../../sample.js";
import { t } from "../../../tap.js";

const SEEDS = gateRounds(4, rounds(12, 60));
const KINDS = [
  ["2pc", {}],
  ["3pc", {}],
  ["3pc", { membership: "up-set" }],
] as const;

function runsOf(faults: { restore: true } | { operator: true }) {
  return KINDS.flatMap(([protocol, variant]) =>
    Array.from({ length: SEEDS }, (_, index) => {
      const run = simulate(planOf(index + 1, protocol, { ...variant, ...faults }));
      return { ...run, name: `${protocol} ${JSON.stringify(variant)}, seed ${index + 1}` };
    }),
  );
}

t.test("a restored disk is refused, is harmless, or falls under a stated limit", async (t) => {
  const runs = runsOf({ restore: true });
  for (const { violations, name } of runs) t.same(violations, [], name);
  t.ok(runs.filter(({ restore }) => restore === "refused").length > SEEDS / 4, "restored nodes are refused");
});

t.test("an operator breaks no guarantee", async (t) => {
  const runs = runsOf({ operator: true });
  for (const { violations, name } of runs) t.same(violations, [], name);
  const succeeded = new Set(runs.flatMap(({ changes = {} }) => Object.keys(changes)));
  t.same([...succeeded].sort(), ["add", "rebuild", "remove", "repair", "replace"]);
});

t.test("POS9: transactions in doubt keep their order across a raise", async (t) => {
  const lines: string[] = [];
  const { violations } = simulate(planOf(40056, "2pc", { operator: true }), (line) => lines.push(line));
  t.match(
    lines.join("\n"),
    /step raise[\s\S]*! decided \w+ committed, decided \w+ committed/,
    "this seed still has two",
  );
  t.same(violations, []);
});

t.test("POS9: a crash between the floor and the raise keeps the positions in order", async (t) => {
  const lines: string[] = [];
  const { violations } = simulate(planOf(30162, "2pc", { operator: true }), (line) => lines.push(line));
  const steps = lines.filter((line) => / step |the server crashes/.test(line)).join("\n");
  t.match(steps, /step saveFloor.*\n.*the server crashes/, "this seed still has that crash");
  t.same(violations, []);
});

t.test("EXP7: a read that has waited for a catch-up shows no expired key next to a later write", async (t) => {
  t.same(simulate(planOf(304063, "3pc", { membership: "up-set", operator: true })).violations, []);
});

t.test("MEM9: an id whose abort has left with a storage takes its position when it commits", async (t) => {
  const lines: string[] = [];
  const { violations } = simulate(planOf(900059, "mixed", { operator: true }), (line) => lines.push(line));
  t.match(lines.join("\n"), /outcome r2 aborted[\s\S]*concluded r2 committed/, "this seed still has that id");
  t.same(violations, []);
});

t.test("VOTE2: a server reports no abort that a full disk has kept from being logged", async (t) => {
  t.same(simulate(planOf(736, "2pc", { operator: true })).violations, []);
});

t.test("VOTE12: a coordinator that has lost its commit does not report it as aborted", async (t) => {
  t.match(simulate(planOf(27, "2pc", { restore: true })), { restore: "harmless", violations: [] });
});

t.test("VOUCH3: a coordinator that has lost only forgotten commits breaks no guarantee", async (t) => {
  t.match(simulate(planOf(41, "2pc", { restore: true })), { restore: "harmless", violations: [] });
});

t.test("VOUCH1: a coordinator forgets nothing while it waits for its witnesses", async (t) => {
  t.match(simulate(planOf(2701620, "2pc", { restore: true })), { restore: "refused", violations: [] });
});

t.test("VOUCH3: no replica can name a lost commit whose outcome it has forgotten", async (t) => {
  t.match(simulate(planOf(2701655, "2pc", { restore: true })), { restore: "beyond a limit", violations: [] });
});

t.test("VOUCH3: no replica can name a forgotten commit that another replica has led and lost", async (t) => {
  t.match(simulate(planOf(3100593, "mixed", { restore: true })), { restore: "beyond a limit", violations: [] });
});

t.test("HEU5: an operator decides a transaction whose outcome only a lost disk could show", async (t) => {
  const lines: string[] = [];
  const { violations } = simulate(planOf(2700538, "2pc", { operator: true }), (line) => lines.push(line));
  t.match(lines.join("\n"), /the operator decides/, "this seed still has such a transaction");
  t.same(violations, []);
});

t.test("VOUCH5: an in-sync replica may be refused as late as when it would serve", async (t) => {
  const plan = planOf(1442, "3pc", { membership: "up-set", restore: true });
  t.match(simulate(plan), { restore: "beyond a limit", violations: [] });
});

t.test("VOUCH3: a replica that is being copied does not rule out a commit whose vote it has lost", async (t) => {
  const lines: string[] = [];
  const run = simulate(planOf(789, "3pc", { membership: "up-set", restore: true }), (line) => lines.push(line));
  t.match(
    lines.join("\n"),
    /n4 gets the snapshot[\s\S]* n4 < .*offer[\s\S]* n4 is broken/,
    "this seed still has that copy",
  );
  t.match(run, { restore: "refused", violations: [] });
});

t.test("VOUCH5: a witness that is down cannot repeat what it has told an earlier run of the replica", async (t) => {
  const plan = planOf(1747, "3pc", { membership: "up-set", restore: true });
  t.match(simulate(plan), { restore: "beyond a limit", violations: [] });
});

t.test("a lost record excuses no wrong outcome of another transaction", async (t) => {
  const plan = planOf(20, "2pc", { restore: true });
  t.match(simulate(plan), { restore: "beyond a limit", violations: [] }, "this seed still loses a record unseen");
  const planted = { promise: "truth to clients", says: "other was reported as aborted, but it took effect" } as const;
  const { unexcused } = Restore.prototype;
  t.teardown(() => Object.assign(Restore.prototype, { unexcused }));
  Restore.prototype.unexcused = function (found, seen) {
    return unexcused.call(this, [...found, planted], seen);
  };
  t.match(simulate(plan), { restore: "missed", violations: [planted] });
});
