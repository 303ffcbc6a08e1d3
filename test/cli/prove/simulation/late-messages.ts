/** Some writes in simulation, while one kind of message is late on one link, and nothing else is wrong. */

import type { Envelope, Message } from "../../../../actors/message.js";
import type { Address, Millis, NodeId, ProtocolName } from "../../../../actors/transaction.js";
import { Evidence } from "../../../../cli/prove/simulation/checks/evidence.js";
import { judge } from "../../../../cli/prove/simulation/checks/judge.js";
import { SimulatedClient } from "../../../../cli/prove/simulation/client.js";
import { SimulatedCluster } from "../../../../cli/prove/simulation/cluster.js";
import { History } from "../../../../cli/prove/simulation/history.js";
import { Random } from "../../../../cli/prove/simulation/random.js";
import type { TransactRequest } from "../../../../cli/prove/simulation/workload.js";
import type { Membership } from "../../../../runtime/api/cluster/shape.js";

/** How commits are reached. */
export type Way = {
  protocol: ProtocolName;
  coordinators: readonly NodeId[];
  replicas: readonly NodeId[];
  register?: true | "store";
  membership?: Membership;
  /** A coordinator leads, though the client could count the votes. */
  isLed?: true;
};

const THREE = ["n1", "n2", "n3"];
export const WAYS: Readonly<Record<string, Way>> = {
  "two phases, led by a coordinator": { protocol: "2pc", coordinators: ["c1"], replicas: THREE, isLed: true },
  "two phases, counted by the client": { protocol: "2pc", coordinators: ["c1"], replicas: THREE },
  "two phases, with a register": { protocol: "2pc", coordinators: ["c1"], replicas: THREE, register: true },
  "in a store": { protocol: "2pc", coordinators: ["c1"], replicas: THREE, register: "store" },
  "one replica": { protocol: "2pc", coordinators: ["c1"], replicas: ["n1"] },
  "three phases": { protocol: "3pc", coordinators: ["c1"], replicas: THREE },
  "three phases, led by a replica": { protocol: "3pc", coordinators: ["n1"], replicas: THREE },
  "an up-set": { protocol: "3pc", coordinators: THREE, replicas: THREE, membership: "up-set" },
};

/** What is late: all that a link carries, or one kind of message and what comes after it. `overtaken`: only that kind. */
export type Late = Place & { byMs: Millis; overtaken?: true };
export type Place = { source: Address; target: Address; kind?: Message["kind"] };

/** `told`: of each write, in order. `wrong`: promises that were broken. */
export type LateEnding = { told: (string | undefined)[]; wrong: string[] };

/** After this, nodes ask again. */
const ASK_MS = 100;
export const DEADLINE_MS = 1000;
const SETTLED_WITHIN_MS = 60_000;
const WRITES = 2;

/** Plays the case. `sent` hears each message; `trace` the conversation. */
export function playLate(
  way: Way,
  late: Late | undefined,
  sent: (place: Place) => void = () => undefined,
  trace?: (line: string) => void,
): LateEnding {
  const { cluster, history, wrong, flaws } = clusterOf(way, late?.overtaken === true);
  cluster.trace = trace;
  cluster.startAll();
  runUntil(cluster, SETTLED_WITHIN_MS, () => cluster.unsettled() === undefined);
  cluster.network.latenessOf = (envelope) => {
    const { source, target, bodies } = envelope;
    for (const { kind } of bodies) sent({ source, target, kind });
    // BACK2. A coordinator refuses new writes while its register does not answer. A client reports that as an abort.
    for (const body of way.register === true ? bodies : [])
      if (body.kind === "outcome" && body.refused?.code === "overloaded") history.tell(body.txn, "aborted");
    return late && isMeant(late, envelope) ? late.byMs : 0;
  };
  const requests = Array.from({ length: WRITES }, (_, index) => requestOf(way, index));
  const asked = { address: "client", deadlineMs: DEADLINE_MS, patienceMs: DEADLINE_MS + ASK_MS, requests };
  const client = new SimulatedClient(asked, cluster, history);
  runUntil(cluster, SETTLED_WITHIN_MS, () => client.isIdle);
  // What is under way stays late.
  cluster.network.latenessOf = () => 0;
  client.settle();
  runUntil(cluster, SETTLED_WITHIN_MS, () => client.isDone && cluster.unsettled() === undefined);
  // By then conclusions are on disk, too.
  runUntil(cluster, ASK_MS, () => false);
  const unsettled = cluster.unsettled() ?? (client.isDone ? undefined : "the client was not answered");
  if (unsettled !== undefined) wrong.push(`not settled: ${unsettled}`);
  return { told: requests.map(({ txn }) => history.transactions.get(txn)?.told), wrong: [...wrong, ...flaws()] };
}

/** A cluster with all that judges it. */
function clusterOf({ protocol, register, coordinators, replicas, membership = "all" }: Way, reorders: boolean) {
  const wrong: string[] = [];
  const history = new History({ copies: false, rerunsAborted: membership === "up-set" });
  const evidence = new Evidence(replicas, membership);
  const plan = {
    ...{ coordinators, replicas, protocol, membership, ...(register && { register }) },
    settings: { resendAfterMs: ASK_MS, inquireAfterMs: ASK_MS, retainedOutcomes: 1000 },
    turnMs: 0.05,
    detector: { leastMs: 0, mostMs: 0 },
    weather: { leastDelayMs: 1, mostDelayMs: 1, loss: 0, copies: 0, reorders },
  };
  const chances = { world: new Random(1), losses: new Random(1) };
  const cluster = new SimulatedCluster(plan, chances, {
    durable: (node, { records, writes }) => evidence.durable(node, records, writes),
    sent: (envelope) => evidence.sent(envelope),
    line: (line) => evidence.line(line),
    started: () => undefined,
    broken: (node, error) => wrong.push(`${node} is broken: ${error}`),
  });
  const flaws = () => judge(cluster, { history, evidence }, []).map(({ promise, says }) => `${promise}: ${says}`);
  return { cluster, history, wrong, flaws };
}

/** Lets time pass until it is so. */
function runUntil({ agenda }: SimulatedCluster, withinMs: Millis, isSo: () => boolean): void {
  const endAt = agenda.now + withinMs;
  agenda.add(endAt, () => undefined);
  while (!isSo() && agenda.now < endAt) agenda.step(endAt);
}

function isMeant({ source, target, kind }: Late, envelope: Envelope): boolean {
  const isLink = envelope.source === source && envelope.target === target;
  return isLink && (kind === undefined || envelope.bodies.some((body) => body.kind === kind));
}

function requestOf({ protocol, isLed }: Way, index: number): TransactRequest {
  const txn = `${"0".repeat(25)}${index + 1}`;
  const operations = [{ op: "put", key: "a", value: `${index}` } as const, { op: "add", key: "b", delta: 1 } as const];
  return {
    kind: "transact",
    afterMs: 5,
    txn,
    protocol,
    operations,
    checks: [],
    insists: "asks",
    ...(isLed && { isLed }),
  };
}

/** All that can be late on its way: each kind of message on each link that carries it when nothing is late, and each link. */
export function latePlaces(way: Way): Place[] {
  const places = new Map<string, Place>();
  playLate(way, undefined, (about) => {
    const { source, target } = about;
    places.set(Object.values(about).join(), about);
    places.set(`${source},${target}`, { source, target });
  });
  return [...places.values()];
}
