/** What the cards of the first page say: the present status of each node, or its state in the frame that is replayed. */

import type { LogTailEntry, NodeState, NodeStatus, Status } from "../../../../runtime/api/cluster/status.js";
import { listed } from "../../../../runtime/support/text.js";
import { CLIENT } from "../../../diagram/causality.js";
import type { Film } from "../../../diagram/film.js";
import { type Member, type Scene, STATES, sceneAt } from "../../../diagram/scene.js";
import { NARROW, type Pair, type Seating, WIDE } from "../../../diagram/stage.js";
import { conditionOf, PROMISED } from "../../live/states.js";
import { many } from "../../parts/amounts.js";
import { keyText } from "../../parts/key.js";
import type { Face } from "../../player/card.js";
import { coordinatorsOf, rateText, type Traffic } from "./traffic.js";

export const SUPERVISOR = "supervisor";

/** `locks` and `log` are undefined where they are not known, such as for a node that is down. */
export type NodeCard = Face & {
  host?: string;
  mailbox?: number | undefined;
  locks?: string | undefined;
  log?: readonly LogTailEntry[] | undefined;
  isFresh?: boolean;
};

/** Below this width, a card puts each fact on a line of its own. */
export const COMPACT_WIDTH = 200;

const LOOKS: Readonly<Record<NodeState, Member["state"]>> = {
  up: "up",
  starting: "starting",
  "catching-up": "starting",
  silent: "silent",
  down: "down",
  held: "down",
  "gave-up": "down",
  stopped: "down",
};

export function seatingFor(status: Status, width: number): Seating {
  const idsOf = (isAbove: boolean) =>
    status.nodes.filter(({ role }) => (role === "coordinator") === isAbove).map(({ id }) => id);
  const [above, below] = [idsOf(true), idsOf(false)];
  const ways = coordinatorsOf(status).flatMap((id) =>
    [CLIENT, ...below].filter((other) => other !== id).map((other): Pair => [id, other]),
  );
  const least = width < NARROW ? 100 : 118;
  const card = { least, high: isCompact(status, width) ? 172 : 146 };
  if (above.length !== 1) return { front: [CLIENT, SUPERVISOR], above, below, ways, card };
  return { above: [CLIENT, ...above, ...(width >= WIDE ? [SUPERVISOR] : [])], below, ways, card };
}

export function isCompact({ nodes }: Status, width: number): boolean {
  const coordinators = nodes.filter(({ role }) => role === "coordinator").length;
  return width < NARROW || width / Math.max(coordinators, nodes.length - coordinators) < COMPACT_WIDTH;
}

/** `latest` is the last film. It knows the log of a node that crashed in it. */
export function presentCards(status: Status, traffic: Traffic | undefined, latest: Film | undefined): NodeCard[] {
  const nodes = status.nodes.map((node) => {
    const card = nodeCard(node, status, traffic);
    return card.state === "down" && latest ? { ...card, log: logAtCrash(node, latest) } : card;
  });
  const rates = traffic && [rateText(traffic.committed, "commits"), rateText(traffic.aborted, "aborts")].join("\n");
  const client = rates ?? `${many(status.traffic.committed, "commit")} so far`;
  return [
    { lane: CLIENT, role: CLIENT, state: "up", phase: undefined, says: client },
    ...nodes,
    supervisorCard(status.nodes),
  ];
}

function nodeCard(node: NodeStatus, status: Status, traffic: Traffic | undefined): NodeCard {
  const { id, role, host, pid, details } = node;
  const { word } = conditionOf(node, status);
  const doubts = status.inDoubt.filter(({ phases }) => PROMISED.has(phases[id] ?? ""));
  const rates = traffic?.nodes.get(id);
  const phase = traffic ? undefined : (doubts[0]?.phases[id] as Member["phase"]);
  const calm = phase ? "prepared: in doubt" : activityOf(id, status);
  const busy = rates ? `${rateText(rates.messages, "msg")}, ${rateText(rates.flushes, "flushes")}` : calm;
  return {
    lane: id,
    role: role.replace("+", " + "),
    state: word === "blocked" ? word : LOOKS[node.state],
    phase,
    says: { up: busy, blocked: STATES.blocked }[word] ?? word,
    host: host === "process" && pid !== undefined ? `process ${pid}` : host,
    mailbox: details?.mailbox,
    locks: role === "coordinator" ? undefined : locksText(node, traffic ? [] : doubts),
    log: details?.logTail,
  };
}

/** Names the keys of a single transaction that is in doubt, and otherwise counts them. */
function locksText({ details }: NodeStatus, [doubt, ...more]: Status["inDoubt"]): string | undefined {
  if (!details) return undefined;
  if (doubt && more.length === 0) return [...doubt.keys.map(keyText), ...(doubt.files ?? [])].join(", ");
  return details.locks ? many(details.locks, "key") : "";
}

function activityOf(id: string, { inDoubt }: Status): string {
  const open = inDoubt.filter(({ phases }) => phases[id] !== undefined);
  const awaited = [...new Set(open.flatMap(({ waitingFor }) => waitingFor))].filter((other) => other !== id);
  return awaited.length === 0
    ? "idle"
    : `waiting for ${awaited.length > 3 ? many(awaited.length, "node") : listed(awaited)}`;
}

function logAtCrash({ id, epoch }: NodeStatus, film: Film): LogTailEntry[] | undefined {
  const member = sceneAt(film, film.moments.length).members.find(({ lane }) => lane === id);
  const isThisCrash = film.diagram.trace.lives.findLast(({ node }) => node === id)?.epoch === epoch;
  // A crash can take back a record that was not flushed.
  return member?.state === "down" && isThisCrash ? entriesOf(member).filter(({ forced }) => forced) : undefined;
}

function entriesOf({ log }: Member): LogTailEntry[] {
  return log.map(({ record, forced }) => ({ ...record, forced }));
}

function supervisorCard(nodes: readonly Pick<NodeStatus, "id" | "state">[]): NodeCard {
  const named = (...states: NodeState[]) =>
    listed(nodes.filter(({ state }) => states.includes(state)).map(({ id }) => id));
  const [starting, held, lost] = [named("down", "starting"), named("held"), named("gave-up")];
  const says =
    (starting && `restarting ${starting}`) ||
    (held && `was told to leave ${held} down`) ||
    (lost && `has given up on ${lost}`) ||
    `watching ${many(nodes.length, "node")}`;
  return { lane: SUPERVISOR, role: SUPERVISOR, state: starting ? "starting" : "up", phase: undefined, says };
}

/** A node that was down before the transaction began has no state in its film. */
export function withScene(
  cards: readonly NodeCard[],
  { members, number }: Scene,
  { diagram, moments }: Film,
): NodeCard[] {
  const row = moments[number - 1]?.last ?? -1;
  const replayed = cards.map((card) => {
    const member = members.find(({ lane }) => lane === card.lane);
    const isAway =
      card.state !== "up" && card.state !== "blocked" && !diagram.breaks.some(({ lane }) => lane === card.lane);
    if (!member || isAway) return card;
    const { state, phase, says, locked, fresh } = member;
    if (card.lane === CLIENT) return { ...card, phase, says };
    const locks = card.role === "coordinator" ? undefined : locked.join(", ");
    return { ...card, state, phase, says, locks, log: entriesOf(member), isFresh: fresh > 0 };
  });
  if (diagram.breaks.length === 0) return replayed;
  const states = cards
    .filter(({ host }) => host !== undefined)
    .map(({ lane }) => ({
      id: lane,
      state: diagram.breaks.findLast((one) => one.lane === lane && one.row <= row)?.state ?? "up",
    }));
  return replayed.map((card) => (card.lane === SUPERVISOR ? supervisorCard(states) : card));
}
