/** What a program does with the parts of a joint commit when nobody says how that has ended. */

import type { OutcomeReport } from "../../../../../actors/message.js";
import { jointCommits } from "../../../../../runtime/engines/cluster/routing/joint-commits.js";
import type { Demand } from "../../../../../runtime/engines/cluster/routing/router.js";
import { VoteCounter } from "../../../../../runtime/engines/cluster/routing/vote-counter.js";
import { t } from "../../../../tap.js";

const demand = (txn: string): Demand => ({
  ...{ txn, protocol: "2pc", deadlineMs: 100, fresh: true },
  ...{ operations: [{ op: "add", key: "sold", delta: 1 }], checks: [] },
});

t.test("a part that is sent again begins only when the whole is settled", async (t) => {
  const said: string[] = [];
  let settle: (report?: OutcomeReport) => void = () => undefined;
  const clock = { now: () => 0 };
  const replicas = ["n1", "n2"];
  const counter = new VoteCounter({
    replicas,
    clock,
    post: () => undefined,
    giveUp: (_, __, ___, then) => then(undefined),
  });
  const commits = jointCommits({
    ...{ replicas, clock, counter, membership: "all" as const, homeOf: () => "c1", needsNoCoordinator: () => true },
    expiryClock: { now: () => 0, advanceTo: () => undefined },
    resultOf: ({ txn }, node) => ({ outcome: "unknown", txn, why: { code: "timeout", node } }),
    begin: async ({ txn }) => {
      said.push(`begin ${txn}`);
      return { outcome: "committed", txn };
    },
    ask: (_txn, { gaveUp }, _withinMs, then) => {
      said.push(`give up: ${gaveUp?.code}`);
      settle = then;
    },
  });
  const together = commits.together([demand("t1"), demand("t2")]);
  counter.look(1000);
  t.match(await Promise.all(await together), [{ outcome: "unknown" }, { outcome: "unknown" }]);
  t.notOk(commits.mayJoin(demand("t1")));
  const again = commits.alone(demand("t1"));
  t.same(said, ["give up: abandoned"]);
  settle({ kind: "outcome", request: 1, txn: "t", standing: { state: "aborted", why: { code: "abandoned" } } });
  t.match(await again, { outcome: "committed" });
  t.match(await commits.alone(demand("t3")), { outcome: "committed" }, "others begin at once");
  t.same(said.slice(1), ["begin t1", "begin t3"]);
});
