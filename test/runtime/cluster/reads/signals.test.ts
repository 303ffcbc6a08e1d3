/** What a replica shows the other threads of its program is never ahead of what they can read. */

import type { LogRecord } from "../../../../actors/record.js";
import { placeOf, Signals, SignalWriter } from "../../../../runtime/nodes/state/signals.js";
import { concluded, prepared, put } from "../../../contract/records.js";
import { t } from "../../../tap.js";

const turnOf = (record: LogRecord, ...keys: string[]) => {
  return { records: [{ record, forced: true }], writes: keys.map((key) => put(key, '"v"')) };
};

t.test("a key is free, and a position reached, when its data is on disk", async (t) => {
  const signals = new Signals();
  const writer = new SignalWriter(signals);
  const at = (frontier: number) => ({
    serves: true,
    expiredUpTo: 0,
    positions: { clock: frontier, begin: 0, frontier },
  });
  const isFree = () => signals.areFree([placeOf("k")]);
  writer.after(false, 1, at(1));
  writer.before(turnOf(prepared("t1")));
  writer.after(false, 1, at(1));
  t.notOk(isFree(), "promised");
  writer.before(turnOf(concluded("t1"), "k"));
  writer.after(true, undefined, at(3));
  t.notOk(isFree(), "concluded, but not on disk");
  t.same([signals.frontier, signals.frame, signals.changes, signals.isServing], [1, 1, 0, true]);
  writer.after(false, 2, at(3));
  t.ok(isFree());
  t.same([signals.frontier, signals.frame, signals.changes], [3, 2, 1]);
});

t.test(
  "a key that was never promised counts as undecided from before its commit until others can read that",
  async (t) => {
    const signals = new Signals();
    const writer = new SignalWriter(signals);
    const at = { serves: true, expiredUpTo: 0, positions: { clock: 1, begin: 0, frontier: 1 } };
    writer.before(turnOf(concluded("t1"), "k"));
    t.notOk(signals.areFree([placeOf("k")]));
    t.equal(signals.changes, 0);
    writer.after(true, 1, at);
    t.ok(signals.areFree([placeOf("k")]));
    t.equal(signals.changes, 1);
  },
);
