/** The judge of the simulator blames nobody for what may happen: small runs and evidence made by hand. */

import { fileKey } from "../../../../actors/data/file.js";
import type { LogRecord } from "../../../../actors/record.js";
import type { Key, NodeId, TxnId } from "../../../../actors/transaction.js";
import { Evidence } from "../../../../cli/prove/simulation/checks/evidence.js";
import { serialOrder } from "../../../../cli/prove/simulation/checks/order.js";
import { History } from "../../../../cli/prove/simulation/history.js";
import type { Fault } from "../../../../cli/prove/simulation/misfortune.js";
import { FAIR_WEATHER } from "../../../../cli/prove/simulation/network.js";
import type { Plan } from "../../../../cli/prove/simulation/plan.js";
import { simulate } from "../../../../cli/prove/simulation/run.js";
import type { TransactRequest } from "../../../../cli/prove/simulation/workload.js";
import { t } from "../../../tap.js";

/** An id with an order in time, so that a node may forget it. */
const idOf = (number: number): TxnId => String(number).padStart(26, "0");

/** One replica, whose first flush fails. Each request has a client of its own, and all come in one turn. */
function loseFlush(leaves: "all" | "none", requests: Pick<TransactRequest, "operations" | "checks">[]) {
  const afterlife = { downMs: 50, power: false, stumbles: 0 };
  const fault: Fault = { at: 1, kind: "flush", node: "n1", fault: { after: 0, leaves }, afterlife };
  const plan: Plan = {
    seed: 1,
    protocol: "2pc",
    membership: "all",
    coordinators: ["c1"],
    replicas: ["n1"],
    settings: { resendAfterMs: 100, inquireAfterMs: 100, retainedOutcomes: 1 },
    turnMs: 3,
    detector: { leastMs: 0, mostMs: 0 },
    weather: FAIR_WEATHER,
    deadlineMs: 200,
    clients: requests.map((request, index) => ({
      address: `client-${index}`,
      patienceMs: 500,
      requests: [
        { kind: "transact", protocol: "2pc", afterMs: 0, atMs: 20, txn: idOf(index), insists: "asks", ...request },
      ],
    })),
    faults: [fault],
    faultyMs: 1000,
  };
  const lines: string[] = [];
  const { violations } = simulate(plan, (line) => lines.push(line));
  return { violations, conversation: lines.join("\n") };
}

t.test("an answer that rested on a lost record was never given", async (t) => {
  const { violations, conversation } = loseFlush("none", [{ operations: [], checks: [{ key: "a", is: "absent" }] }]);
  t.match(conversation, /~ concluded \w+ committed.*n1 dies of its disk.*client-0 < outcome \w+ aborted/s);
  t.same(violations, []);
});

t.test("a commit that seemed to fail is there as a whole, also what was forgotten in it", async (t) => {
  const puts = ["a", "b"].map((key) => ({ operations: [{ op: "put", key, value: "1" } as const], checks: [] }));
  const { violations, conversation } = loseFlush("all", puts);
  t.match(conversation, /n1 dies of its disk.*vote \w+ no \(expired at n1\)/s);
  t.same(violations, []);
});

const NODES = ["n1", "n2"];
const CHILD = fileKey("f/g/h");

t.test("a file replaces a folder after the last file in there was removed", async (t) => {
  const history = new History({ copies: false, rerunsAborted: false });
  const evidence = new Evidence(NODES, "all");
  /** Lets all replicas promise a write, and returns what concludes it at one of them. */
  const promise = (txn: TxnId, key: Key, value?: string) => {
    history.begin(txn, [], []);
    const about = { txn, coordinator: "c1", attempt: 1, participants: NODES, reads: [], position: 1, at: 0 };
    const record: LogRecord = { kind: "prepared", ...about, writes: [{ key, value, version: txn }] };
    for (const node of NODES) evidence.durable(node, [record], []);
    return (node: NodeId) =>
      evidence.durable(node, [{ kind: "concluded", txn, attempt: 1, outcome: "committed", position: 1 }], []);
  };
  history.begin("file", [], []);
  NODES.forEach(promise("child", CHILD, "{}"));
  NODES.forEach(promise("removal", CHILD));
  const repeat = promise("removal again", CHILD);
  repeat("n1");
  NODES.forEach(promise("file", fileKey("f/g"), "{}"));
  repeat("n2");
  t.same(evidence.differences(), [], "to remove what is not there changes nothing");
  const order = serialOrder(history, evidence);
  const names = Array.isArray(order) ? order.map(({ name }) => name) : [];
  t.same(names.slice(0, 2), ["child", "removal"]);
});

t.test("a read in the turn of the first write may have come before it", async (t) => {
  const evidence = new Evidence(["n1"], "all");
  const answer = [undefined];
  const decided = { txn: "t1", attempt: 1, outcome: "committed", position: 1, fingerprint: 1 } as const;
  evidence.durable("n1", [{ kind: "concluded", ...decided }], [{ key: "a", value: "1", version: "t1" }]);
  const values = { kind: "values", request: 1, values: answer, waited: false, position: 0 } as const;
  evidence.sent({ source: "n1", target: "client", epoch: 1, seq: 1, bodies: [values] });
  const about = { kind: "reading", replica: "n1", consistency: "linearizable", began: 1, ended: 2 } as const;
  t.equal(evidence.read({ ...about, keys: ["a"], values: answer, pages: [], answer }), undefined);
});
