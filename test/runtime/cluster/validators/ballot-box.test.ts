/** A box of ballots tells nodes what a person answered, and people the time of the day. */

import type { Consider, VerdictReport } from "../../../../actors/message.js";
import { BallotBox } from "../../../../runtime/cluster/validators/ballot-box.js";
import { PausableClock, SystemClock } from "../../../../runtime/nodes/clock.js";
import { t } from "../../../tap.js";

const HELD_MS = 30_000;

function question(txn: string): Consider {
  const about = { attempt: 1, coordinator: "c1", protocol: "2pc", deadlineMs: 60_000 } as const;
  return { kind: "consider", txn, ...about, operations: [{ op: "put", key: "roof", value: '"new"' }], checks: [] };
}

function boxed(clock = new PausableClock(new SystemClock())) {
  const told: VerdictReport[] = [];
  const shape = { coordinators: ["c1"], replicas: ["n1"] };
  const tell = (_: string, verdict: VerdictReport) => told.push(verdict);
  return { told, box: new BallotBox({ shape, clock, tell, ruling: () => ({ rule: "person" }) }) };
}

t.test("an answer without a reason says what it is", async (t) => {
  const { box, told } = boxed();
  for (const [txn, yes] of [
    ["t1", true],
    ["t2", false],
  ] as const) {
    box.begin(txn);
    box.ask(question(txn), "n1");
    box.cast(txn, "n1", yes);
  }
  t.match(told, [
    { txn: "t1", yes: true, detail: "the person at n1 voted yes" },
    { txn: "t2", yes: false, detail: "the person at n1 voted no" },
  ]);
  box.close();
});

t.test("a clock that has stood does not change when a vote was asked for", async (t) => {
  let aheadMs = 0;
  const system = new SystemClock();
  const clock = new PausableClock({
    now: () => system.now() + aheadMs,
    soon: () => undefined,
    alarm: () => undefined,
  });
  const { box } = boxed(clock);
  clock.alarm(system.now() + 10 * HELD_MS, () => undefined);
  clock.pause(true);
  aheadMs = HELD_MS;
  clock.pause(false);
  box.begin("t1");
  box.ask(question("t1"), "n1");
  const [ballot] = box.list();
  const today = system.now() + aheadMs;
  t.ok(ballot && Math.abs(ballot.askedAt - today) < HELD_MS / 2, "it was asked just now");
  t.ok(ballot && Math.abs(ballot.deadlineAt - ballot.leftMs - today) < HELD_MS / 2, "and the deadline fits");
  box.close();
});
