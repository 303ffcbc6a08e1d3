/** What a client that counts votes tells the replicas, its coordinator and its program. */

import type { Message, VoteReport } from "../../../../actors/message.js";
import type { Why } from "../../../../actors/transaction.js";
import { type End, VoteCounter } from "../../../../runtime/cluster/commit/vote-counter.js";
import { t } from "../../../tap.js";

const CONFLICT: Why = { code: "conflict", node: "n2", key: "a" };

/** A counter for two replicas. `given`: what the coordinator answers when it gives up. */
function begun(given?: (why: Why) => End, more = {}) {
  const sent: [string, Message][] = [];
  const ends: (End | "read")[] = [];
  const gaveUp: Why[] = [];
  const clock = { at: 0, now: () => clock.at };
  let answer: () => void = () => undefined;
  const counter = new VoteCounter({
    replicas: ["n1", "n2"],
    clock,
    post: (node, body) => sent.push([node, body]),
    epochOf: () => 1,
    giveUp: ({ gaveUp: why }, _withinMs, then) => {
      gaveUp.push(why);
      answer = () => then(given ? given(why) : { standing: { state: "aborted", why } });
    },
  });
  const asked = { txn: "t1", operations: [], checks: [], deadlineMs: 1000, ...more };
  counter.run(asked, "c1", (end) => ends.push(end));
  sent.length = 0;
  const vote = (node: string, ballot: Partial<VoteReport> = {}) =>
    counter.hear(node, { kind: "vote", protocol: "2pc", txn: "t1", attempt: 0, vote: "yes", position: 3, ...ballot });
  return { counter, clock, sent, ends, gaveUp, vote, answer: () => answer() };
}

t.test("all promise: each is told the largest position, and a vote that comes twice counts once", async (t) => {
  const { vote, sent, ends, counter } = begun();
  vote("n1", { position: 7 });
  vote("n1", { position: 7 });
  t.same(ends, []);
  vote("n2");
  t.same(ends, [{ standing: { state: "committed", position: 7 } }]);
  const decision = { kind: "decide", txn: "t1", attempt: 0, outcome: "committed", position: 7 };
  t.same(sent, [
    ["n1", decision],
    ["n2", decision],
  ]);
  t.equal(counter.size, 0);
});

t.test("a no: the coordinator records it first, then those that have promised are told, late ones too", async (t) => {
  const { vote, sent, ends, gaveUp, answer } = begun();
  vote("n2", { vote: "no", why: CONFLICT });
  t.same([gaveUp, ends, sent], [[CONFLICT], [], []]);
  answer();
  t.same(ends, [{ standing: { state: "aborted", why: CONFLICT } }]);
  t.same(sent, []);
  vote("n1");
  t.match(sent, [["n1", { kind: "decide", outcome: "aborted", why: CONFLICT }]]);
});

t.test(
  "a refused batch ends only when its abort is recorded, because the replica that refused may be removed",
  async (t) => {
    const { vote, ends, gaveUp, answer } = begun(undefined, {
      parts: [{ txn: "p1", operations: 0, checks: 0, fingerprint: 1 }],
    });
    const unfit = [{ txn: "p1", why: CONFLICT }];
    vote("n1");
    vote("n2", { vote: "no", why: CONFLICT, unfit });
    t.same([gaveUp, ends], [[CONFLICT], []]);
    answer();
    t.same(ends, [{ standing: { state: "aborted", why: CONFLICT }, unfit }]);
  },
);

t.test("a silence and a replica that goes down", async (t) => {
  const late = begun();
  late.vote("n1");
  late.clock.at = 999;
  late.counter.look(999);
  t.same(late.gaveUp, []);
  late.counter.look(1000);
  t.match(late.gaveUp, [{ code: "unavailable", node: "n2", detail: "n2 did not vote in time" }]);
  late.vote("n2");
  late.answer();
  t.match(late.ends, [{ standing: { state: "aborted" } }], "a vote after it has given up does not count");
  t.match(
    late.sent.map(([node]) => node),
    ["n1", "n2"],
    "but both are told",
  );
  const down = begun();
  down.vote("n1");
  down.counter.onPeerDown("n1");
  t.same(down.gaveUp, [], "one that has voted has promised");
  down.counter.onPeerDown("n2");
  t.match(down.gaveUp, [{ code: "unavailable", detail: "n2 went down before it voted" }]);
});

t.test("the coordinator has found a commit, knows nothing any more, or has no room for a record", async (t) => {
  const found = begun(() => ({ standing: { state: "committed", position: 9 } }));
  found.vote("n1");
  found.counter.look(1000);
  found.answer();
  t.same([found.ends, found.sent], [[{ standing: { state: "committed", position: 9 } }], []], "it tells the others");

  const expired: Why = { code: "expired", node: "n2", after: "t9" };
  const old = begun(() => ({ standing: { state: "expired" } }));
  old.vote("n2", { vote: "no", why: expired });
  old.answer();
  t.same(
    old.ends,
    [{ standing: { state: "aborted", why: expired } }],
    "with the id after which the next one has to sort",
  );

  const full = (more = {}) => begun(() => ({ standing: { state: "unseen" }, refused: { code: "disk-full" } }), more);
  const unknown = { standing: { state: "undecided" }, refused: { code: "disk-full" } };
  const afterRefusal = (last: (run: ReturnType<typeof begun>) => void) => {
    const run = full();
    run.vote("n2", { vote: "no", why: CONFLICT });
    run.answer();
    t.same(run.ends, [], "without a record, the abort waits for the other vote");
    last(run);
    t.equal(run.counter.size, 0);
    return run.ends;
  };
  const no = { vote: "no", why: CONFLICT } as const;
  t.same(
    afterRefusal(({ vote }) => vote("n1", no)),
    [{ standing: { state: "unseen" }, refused: { code: "disk-full" } }],
    "no node has a record, so a repetition of the id could commit",
  );
  const batch = full({ parts: [] });
  for (const node of ["n1", "n2"]) batch.vote(node, no);
  batch.answer();
  t.same(batch.ends, [{ standing: { state: "aborted", why: CONFLICT } }], "the id of a batch is never repeated");
  t.same(
    afterRefusal(({ vote }) => vote("n1")),
    [unknown],
    "it commits if n1 loses the abort and n2 is removed",
  );
  t.same(
    afterRefusal(({ counter }) => counter.look(1000)),
    [unknown],
  );
  const silent = full();
  silent.counter.look(1000);
  silent.answer();
  t.same(silent.ends, [undefined], "a late promise may still complete it");
});

t.test("nothing to write, replicas that differ, and a program that closes", async (t) => {
  const reading = begun();
  reading.vote("n1", { vote: "read" });
  reading.vote("n2", { vote: "read" });
  t.same([reading.ends, reading.sent], [["read"], []]);
  const differing = begun();
  differing.vote("n1", { vote: "read" });
  differing.vote("n2");
  t.match(differing.gaveUp, [{ code: "unavailable" }]);
  const closed = begun();
  closed.counter.close();
  closed.vote("n1");
  closed.vote("n2");
  t.same([closed.ends, closed.sent], [[undefined], []]);
});
