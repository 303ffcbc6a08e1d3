/** Draws the plan of a simulated run from its seed: clients, faults and chances as plain data, which can be made smaller. */

import type { Millis, NodeId, ProtocolName } from "../../../actors/transaction.js";
import { REGISTER } from "../../../actors/two-phase/variants/register.js";
import type { Settings } from "../../../actors/waits/timeouts.js";
import type { Membership } from "../../../runtime/api/cluster/shape.js";
import { drawApplications } from "./applications.js";
import { drawConnections } from "./connections.js";
import { drawFiles } from "./files.js";
import { withForgetting } from "./forgetting.js";
import { drawFaults, drawRestore, type Fault, withOutages } from "./misfortune.js";
import type { Weather } from "./network.js";
import { drawErrands } from "./operator/errands.js";
import { Random } from "./random.js";
import { drawClients, drawExpirers, lifetimesOf, names, type Request, spanOf } from "./workload.js";

/** One protocol for all transactions, or one for each, on the same keys. */
export const MIXES = ["2pc", "3pc", "mixed"] as const satisfies readonly (ProtocolName | "mixed")[];
export type Mix = (typeof MIXES)[number];

export type Plan = {
  seed: number;
  protocol: Mix;
  membership: Membership;
  /** Whether a register keeps the decisions of two-phase commit, or a store decides (STORE1). */
  register?: true | "store";
  hasOperator?: true;
  coordinators: NodeId[];
  replicas: NodeId[];
  settings: Settings;
  turnMs: Millis;
  detector: { leastMs: Millis; mostMs: Millis };
  weather: Weather;
  deadlineMs: Millis;
  clients: { address: string; patienceMs: Millis; requests: Request[] }[];
  faults: Fault[];
  /** When the faults end at the latest. */
  faultyMs: Millis;
};

const FAULTY_MS = 6000;
/** The word that a node is dead comes sometimes before and sometimes after what it sent last. */
const DETECTORS = [
  { leastMs: 0, mostMs: 1 },
  { leastMs: 0, mostMs: 30 },
  { leastMs: 30, mostMs: 60 },
];
const FEWEST_NODES = 3;
const MOST_NODES = 5;
/** One in so many transactions of a client is led by a coordinator. */
const LED_EVERY = [1, 4];
/** The same for those that commit with others. Without any, ids may have another form. */
const JOINS_EVERY = [Number.POSITIVE_INFINITY, 2, 5];
/** The share of calm runs among those with applications. */
const CALM = 0.6;

type Variant = {
  membership?: Membership;
  /** Nothing befalls the cluster but partitions in which each side takes the other one for dead. */
  partition?: boolean;
  register?: boolean | "store";
  /** The disk of one node is also put back to an earlier moment. */
  restore?: boolean;
  /** An operator also changes the members and repairs nodes, and disks fill up. */
  operator?: boolean;
  /** The nodes forget outcomes soon, whatever the seed. */
  forgets?: boolean;
};

/** The plan of a seed: always the same. */
export function planOf(seed: number, protocol: Mix, variant: Variant = {}): Plan {
  const usual = usualPlanOf(seed, protocol, variant);
  const endMs = Math.min(spanOf(usual.clients), FAULTY_MS);
  const plan = variant.operator ? withOperator(usual, endMs) : usual;
  if (!variant.restore) return plan;
  const nodes = [...new Set([...plan.coordinators, ...plan.replicas])];
  // A witness proves a lost commit by its history, so these runs keep the default length.
  const { retainedChanges: _, ...settings } = plan.settings;
  return { ...plan, settings, faults: [...plan.faults, drawRestore(new Random(seed, "restore"), { nodes, endMs })] };
}

/**
 * Leaves out what a cluster with an operator does not have. Its supervisor never mistakes a running node for dead, its links
 * deliver no message twice, and no node is both a coordinator and a replica, except in an up-set. The contents of files reach a
 * new replica outside of the change.
 */
function withOperator(plan: Plan, endMs: Millis): Plan {
  const { seed, replicas, membership, weather } = plan;
  const random = new Random(seed, "errands");
  const coordinators = membership === "all" && plan.coordinators[0] === replicas[0] ? ["c1"] : plan.coordinators;
  const usual = random.some(plan.faults, random.pick([0.1, 0.5, 1])).filter(({ kind }) => kind !== "suspicion");
  const errands = drawErrands(random, { coordinators, replicas, endMs, mayBeRemote: membership === "all" });
  const clients = plan.clients.filter(({ requests }) => !requests.some((request) => "uploads" in request));
  const faults = [...usual, ...errands];
  return { ...plan, hasOperator: true, coordinators, clients, faults, weather: { ...weather, copies: 0 } };
}

function usualPlanOf(
  seed: number,
  protocol: Mix,
  { membership = "all", partition = false, register = false, forgets = false }: Variant,
): Plan {
  const random = new Random(seed, "plan");
  const drawn = drawNodes(random, protocol);
  const { replicas } = drawn;
  // In an up-set every replica may lead.
  const coordinators = membership === "up-set" ? replicas : drawn.coordinators;
  const wait = random.pick([60, 150, 400]);
  const forgetful = random.chance(0.35) || forgets;
  const ledEvery = new Random(seed, "leaders").pick(LED_EVERY);
  const joinsEvery = new Random(seed, "joint").pick(JOINS_EVERY);
  const setting = { protocol, coordinators, replicas, forgetful, ledEvery, joinsEvery };
  const lifetimes = lifetimesOf(new Random(seed, "lifetimes"));
  const clients = drawClients(new Random(seed, "clients"), setting, lifetimes);
  const applications = drawApplications(new Random(seed, "applications"), setting, spanOf(clients));
  clients.push(...applications);
  clients.push(...drawExpirers(new Random(seed, "expirers"), setting, clients));
  const spanMs = spanOf(clients);
  const endMs = Math.min(spanMs, FAULTY_MS);
  clients.push(...drawFiles(new Random(seed, "files"), setting, spanMs, membership));
  const mayCount = protocol !== "3pc" && membership === "all" && !register;
  if (mayCount) clients.push(...drawConnections(new Random(seed, "connections"), endMs));
  const nodes = [...new Set([...coordinators, ...replicas])];
  const linked = register ? [...nodes, REGISTER] : nodes;
  const drawnFor = { protocol, coordinators, replicas, partition };
  const faults = drawFaults(new Random(seed, "faults"), { ...drawnFor, nodes, linked, endMs });
  const plan: Plan = {
    seed,
    protocol,
    membership,
    ...(register && { register }),
    coordinators,
    replicas,
    settings: { resendAfterMs: wait, inquireAfterMs: wait, retainedOutcomes: 1000 },
    // The slower, the more messages share a turn.
    turnMs: random.pick([0.05, 0.05, 3]),
    detector: random.pick(DETECTORS),
    weather: drawWeather(random),
    deadlineMs: random.pick([200, 600]),
    clients,
    faults: withOutages(new Random(seed, "outages"), faults),
    faultyMs: FAULTY_MS,
  };
  const calm = new Random(seed, "calm");
  const drawnPlan = applications.length > 0 && calm.chance(CALM) ? calmed(plan, calm) : plan;
  return forgetful ? withForgetting(drawnPlan, setting) : drawnPlan;
}

/** Takes faults away, so that applications get far, and meet. */
function calmed(plan: Plan, random: Random): Plan {
  const { weather, faults } = plan;
  return {
    ...plan,
    weather: { ...weather, mostDelayMs: Math.min(weather.mostDelayMs, 10), loss: Math.min(weather.loss, 0.02) },
    deadlineMs: 600,
    faults: random.some(faults, 0.2),
  };
}

/** Draws the nodes. In three-phase commit a coordinator may hold data too. */
function drawNodes(random: Random, protocol: Mix): { coordinators: NodeId[]; replicas: NodeId[] } {
  const size = random.whole(FEWEST_NODES, MOST_NODES);
  const count = random.whole(1, Math.min(2, size - 1));
  if (protocol !== "2pc" && random.chance(0.3)) {
    const replicas = names("n", size);
    return { coordinators: replicas.slice(0, count), replicas };
  }
  return { coordinators: names("c", count), replicas: names("n", size - count) };
}

function drawWeather(random: Random): Weather {
  return {
    leastDelayMs: 0.1,
    mostDelayMs: random.pick([1, 10, 60, 200]),
    loss: random.pick([0, 0, 0.02, 0.15]),
    copies: random.pick([0, 0, 0.05, 0.3]),
    reorders: random.chance(0.3),
  };
}
