/** Messages and forced writes of one transaction, for every number of participants and of no votes, are the formulas. */

import type { Begin } from "../../actors/message.js";
import type { ProtocolName } from "../../actors/transaction.js";
import { t } from "../tap.js";
import { Stage } from "./stage.js";

type Cost = { messages: number; forcedWrites: number };

const MOST = 9;
const VETO = "veto";

/** Of n participants, `refusing` vote no. */
const FORMULAS: Record<ProtocolName, (n: number, refusing: number) => Cost> = {
  "2pc": (n, refusing) => {
    if (refusing === 0) return { messages: 4 * n, forcedWrites: 2 * n + 1 };
    return { messages: 2 * n + (n - refusing), forcedWrites: n - refusing };
  },
  "3pc": (n, refusing) => {
    if (refusing === 0) return { messages: 5 * n, forcedWrites: 3 * n + 2 };
    return { messages: 2 * n + (n - refusing), forcedWrites: n - refusing };
  },
};

function costOf(protocol: ProtocolName, n: number, refusing: number): Cost {
  const replicas = Array.from({ length: n }, (_, index) => `n${index + 1}`);
  const stage = new Stage(["c1", ...replicas], protocol);
  for (const replica of replicas.slice(0, refusing)) stage.hold(replica, VETO);
  stage.send("client", "c1", request(protocol));
  stage.run();
  // What rests on something that is not forced leaves with the next commit.
  stage.wait(10);
  stage.run();
  const costs = ["c1", ...replicas].map((node) => stage.actor(node).loop.counts);
  return {
    messages: costs.reduce((sum, { messages }) => sum + messages, 0),
    forcedWrites: costs.reduce((sum, { forcedWrites }) => sum + forcedWrites, 0),
  };
}

function request(protocol: ProtocolName, txn = "t1"): Begin {
  return {
    kind: "begin",
    request: 1,
    txn,
    protocol,
    operations: [{ op: "put", key: "a", value: "1" }],
    checks: [{ key: VETO, is: "absent" }],
    deadlineMs: 1000,
  };
}

for (const protocol of ["2pc", "3pc"] as const) {
  t.test(
    `${protocol}: a commit and every abort cost what the theory says, for 1 to ${MOST} participants`,
    async (t) => {
      for (let n = 1; n <= MOST; n += 1) {
        for (let refusing = 0; refusing <= n; refusing += 1) {
          t.same(
            costOf(protocol, n, refusing),
            FORMULAS[protocol](n, refusing),
            `${n} participants, ${refusing} vote no`,
          );
        }
      }
    },
  );
}

t.test("2pc: 64 transactions at a time share their commits", async (t) => {
  const nodes = ["c1", "n1", "n2", "n3"];
  const stage = new Stage(nodes, "2pc");
  const ROUNDS = 10;
  for (let round = 0; round < ROUNDS; round += 1) {
    for (let one = 0; one < 64; one += 1) {
      const txn = `t${round}-${one}`;
      stage.send("client", "c1", { ...request("2pc", txn), operations: [{ op: "put", key: txn, value: "1" }] });
    }
    for (let flights = stage.flights(() => true); flights.length > 0; flights = stage.flights(() => true)) {
      stage.deliver(flights);
    }
  }
  const flushes = nodes.reduce((sum, node) => sum + stage.actor(node).loop.counts.flushes, 0);
  t.ok(flushes <= 0.1 * 64 * ROUNDS, `${flushes} commits`);
});

t.test("2pc: one transaction after the other takes n+1 commits of stores, and the last one n more", async (t) => {
  const nodes = ["c1", "n1", "n2", "n3"];
  const stage = new Stage(nodes, "2pc");
  const flushes = () => nodes.reduce((sum, node) => sum + stage.actor(node).loop.counts.flushes, 0);
  const TRANSACTIONS = 10;
  for (let number = 1; number <= TRANSACTIONS; number += 1) {
    stage.send("client", "c1", request("2pc", `t${number}`));
    for (let flights = stage.flights(() => true); flights.length > 0; flights = stage.flights(() => true)) {
      stage.deliver(flights);
    }
  }
  t.equal(flushes(), 4 * TRANSACTIONS, "each conclusion is durable with the next promise");
  stage.wait(10);
  t.equal(flushes(), 4 * TRANSACTIONS + 3);
  stage.run();
  t.equal(stage.actor("c1").core.inDoubt().length, 0, "all have acknowledged");
});
