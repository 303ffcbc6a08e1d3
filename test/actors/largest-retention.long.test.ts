/** A ledger keeps its outcomes in one map of V8, which fails when more than 2^23 entries come and go. */

import { Ledger } from "../../actors/outcomes/ledger.js";
import { Participation } from "../../actors/participation.js";
import { member } from "../../actors/three-phase/member.js";
import { participant } from "../../actors/two-phase/variants/ways.js";
import { t } from "../tap.js";

const MOST = 8_000_000;
const BATCH = 1024;

t.test("outcomes and removals of expired keys share the limit of eight million", async (t) => {
  const ledger = new Ledger("participant", new Participation({ "2pc": participant, "3pc": member }));
  const outcomeOf = (txn: string) => ({ kind: "concluded", txn, outcome: "committed" }) as never;
  const add = (count: number, idOf: (index: number) => string) => {
    const finished = Array.from({ length: count }, (_, index) => outcomeOf(idOf(index)));
    ledger.restore({ open: [], finished, horizon: ledger.horizon });
  };
  add(MOST, String);
  t.same([ledger.isDue(MOST), ledger.isDue(2 * MOST)], [false, false]);

  add(BATCH, (index) => `0000000000EXP1RY${index}`);
  for (const retained of [MOST, 2 * MOST]) {
    const oldest = ledger.due(retained);
    t.same([ledger.isDue(retained), oldest.length, oldest[0]], [true, BATCH, "0"], `with a retention of ${retained}`);
  }
  ledger.forgetNow(ledger.due(MOST), 0);
  t.equal(ledger.remembered, MOST);
});
