/**
 * Something is merely late: each kind of message on each link, beyond each time limit, in each way to commit. Writes end as they
 * would without that or with a true answer, all replicas agree, and nothing stays locked.
 */

import { sample } from "../../../sample.js";
import { t } from "../../../tap.js";
import { DEADLINE_MS, type Late, latePlaces, playLate, WAYS, type Way } from "./late-messages.js";

/**
 * Longer than a vote waits for another transaction, than records rest and nodes wait before they ask, and than several of these;
 * then longer than the deadline, than questions after it, and than all of them.
 */
const DELAYS_MS = [30, 150, 450, 1050, 1300, 5000];

t.test("a write that follows an unanswered claim is refused, and changes nothing", async (t) => {
  const way = WAYS["two phases, with a register"] as Way;
  t.same(playLate(way, { source: "register", target: "c1", byMs: 5000 }), {
    told: ["committed", "aborted"],
    wrong: [],
  });
});

let first = 0;
for (const [name, way] of Object.entries(WAYS)) {
  first = (first + 3) % 11;
  t.test(name, async (t) => {
    const cases = latePlaces(way).flatMap((place): Late[] =>
      DELAYS_MS.flatMap((byMs): Late[] => [
        { ...place, byMs },
        { ...place, byMs, overtaken: true },
      ]),
    );
    for (const late of sample(cases, { stride: 11, first })) {
      const { told, wrong } = playLate(way, late);
      const { source, target, kind = "everything", byMs, overtaken } = late;
      const about = `${kind} from ${source} to ${target} late by ${byMs} ms${overtaken ? ", and overtaken" : ""}`;
      t.same(wrong, [], about);
      // Where one overtakes another, the second write can meet the first one.
      const certain = overtaken ? told.slice(0, 1) : told;
      if (byMs < DEADLINE_MS) t.same([...new Set(certain)], ["committed"], `${about}: committed`);
      else t.notOk(told.includes(undefined), `${about}: the client knows how it ended`);
    }
  });
}
