/** What a client does with the parts of a joint commit when no node says how the batch has ended. */

import { setImmediate } from "node:timers/promises";
import type { Message } from "../../../../actors/message.js";
import { until } from "../../../../cli/terminal/polling.js";
import { Deadline } from "../../../../runtime/async/deadline.js";
import { Commits } from "../../../../runtime/cluster/commit/commits.js";
import { JointCommits } from "../../../../runtime/cluster/commit/joint-commits.js";
import { StoreClaims } from "../../../../runtime/cluster/commit/last-resource-decisions.js";
import type { Write } from "../../../../runtime/cluster/commit/write.js";
import { ExpiryClock } from "../../../../runtime/cluster/expiry/clock.js";
import { Router } from "../../../../runtime/cluster/routing/router.js";
import { HotKeys } from "../../../../runtime/engines/hot-keys.js";
import { SystemClock } from "../../../../runtime/nodes/clock.js";
import { PortTransport } from "../../../../runtime/nodes/transport/transport.js";
import { t } from "../../../tap.js";

const write = (txn: string, deadlineMs: number, hasNewId: boolean): Write => ({
  ...{ txn, protocol: "2pc", namesProtocol: false, deadline: new Deadline(deadlineMs), hasNewId, asksFor: "commit" },
  ...{ operations: [{ op: "add", key: "sold", delta: 1 }], checks: [] },
});

t.test("a part that is sent again begins only when the batch is settled", async (t) => {
  const members = { cluster: "test", coordinators: ["c1"], replicas: ["n1", "n2"], membership: "all" } as const;
  const client = new PortTransport(() => undefined);
  const router = new Router({
    members,
    address: "client",
    epoch: 1,
    transport: client,
    clock: new SystemClock(),
    expiryClock: new ExpiryClock(),
  });
  const received: Message[] = [];
  const coordinator = new PortTransport(({ bodies }) => received.push(...bodies));
  coordinator.link("client", client.newLink("c1"));
  t.teardown(() => {
    for (const part of [router, client, coordinator]) part.close();
  });
  for (const node of ["c1", "n1", "n2"]) router.peer(node, true, 7);
  const { dispatcher } = new Commits({
    router,
    hotKeys: new HotKeys(),
    claims: new StoreClaims({ replicas: members.replicas, tell: (node, body) => router.tell(node, body) }),
    spans: { add: () => undefined },
    clusterFacts: () => ({
      ...{ replicas: 2, hasDecisionLog: false, isStepped: false, isObserved: false },
      ...{ areReplicasReady: true, retainsOutcomes: true },
    }),
  });
  const commits = new JointCommits(dispatcher);
  const begun = () => received.flatMap((body) => (body.kind === "begin" ? [body.txn] : []));
  const asks = () => received.filter((body) => body.kind === "ask");

  t.ok(commits.mayJoin(write("t1", 1, true)));
  const together = commits.together([write("t1", 1, true), write("t2", 1, true)]);
  router.peer("c1", false);
  router.peer("c1", true, 8);
  const endings = await together;
  t.match(await Promise.all(endings), [{ outcome: "unknown" }, { outcome: "unknown" }]);
  t.notOk(commits.mayJoin(write("t1", 1, true)));

  void commits.alone(write("t1", 60_000, false));
  await setImmediate();
  void commits.alone(write("t3", 60_000, false));
  await until("the other write has begun", () => begun().length > 0);
  t.same(begun(), ["t3"], "another write begins at once, and the part does not");
  const { request, txn, gaveUp } = asks().at(-1) ?? {};
  t.match(gaveUp, { code: "abandoned" });
  t.match(asks(), [{ epoch: 7 }, { epoch: 7 }], "VOTE12: both requests name the epoch in which the vote began");

  const standing = { state: "aborted", why: { code: "abandoned" } } as const;
  const bodies: Message[] = [{ kind: "outcome", request: request ?? 0, txn: txn ?? "", standing }];
  router.receive({ source: "c1", target: "client", epoch: 1, seq: 1, bodies });
  await until("the part has begun", () => begun().length > 1);
  t.same(begun(), ["t3", "t1"]);
});
