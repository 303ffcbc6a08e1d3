/** What the cards of the first page say: the present status of each node, or its state in the frame that is replayed. */

import type { LogTailEntry, NodeState, NodeStatus, Status } from "../../../../runtime/api/cluster/status.js";
import { tailAfterCrash } from "../../../../runtime/nodes/instrumentation/log-tail.js";
import { listed } from "../../../../runtime/support/text.js";
import { labelsOf } from "../../../diagram/bars.js";
import { CLIENT } from "../../../diagram/causality.js";
import { awaitedText, type Member, type Scene, STATES, type Stored } from "../../../diagram/scene.js";
import type { Replay } from "../../../diagram/shows/replay.js";
import { spanText } from "../../../diagram/spans.js";
import { NARROW, type Pair, type Seating, WIDE } from "../../../diagram/stage.js";
import { ballotsAt, conditionOf, PROMISED } from "../../live/states.js";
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
  /** The node may have earlier records, so an empty `log` does not mean that it has none. */
  isLogPartial?: boolean;
  /** What an empty `log` means, if more is known than that it may have earlier records. */
  emptyLog?: string;
  isFresh?: boolean;
  stored?: Stored | undefined;
};

/** Below this width, a card puts each fact on a line of its own. */
export const COMPACT_WIDTH = 200;

/** The space between the rows shrinks for tall cards and for a third row, so that the page fits on a screen of 768 pixels. */
const SKY = { usual: 88, tallCards: 72, thirdRow: 56, phone: 60 };
/** The heights of a replica's card and of a coordinator's card, which has no value and no locks. */
const HEIGHTS = { usual: [186, 146], compact: [224, 184], phone: [192, 146] } as const;

const LATE = { state: "silent", says: "slow to answer" } as const;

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

/** A client that counts the votes has lines to the replicas. */
export function seatingFor(status: Status, width: number, isCounted: boolean): Seating {
  const idsOf = (isAbove: boolean) =>
    status.nodes.filter(({ role }) => (role === "coordinator") === isAbove).map(({ id }) => id);
  const [above, below] = [idsOf(true), idsOf(false)];
  const ways = (isCounted ? [CLIENT] : coordinatorsOf(status)).flatMap((id) =>
    [CLIENT, ...below].filter((other) => other !== id).map((other): Pair => [id, other]),
  );
  const least = width < NARROW ? 100 : 118;
  const [high, aboveHigh] = HEIGHTS[width < NARROW ? "phone" : isCompact(status, width) ? "compact" : "usual"];
  const forTwoRows = width >= WIDE && isCompact(status, width) ? SKY.tallCards : SKY.usual;
  const sky = width < NARROW ? SKY.phone : width >= WIDE && above.length > 1 ? SKY.thirdRow : forTwoRows;
  const seating = { below, ways, card: { least, high }, aboveHigh, sky };
  if (above.length !== 1) return { ...seating, front: [CLIENT, SUPERVISOR], above };
  return { ...seating, above: [CLIENT, ...above, ...(width >= WIDE ? [SUPERVISOR] : [])] };
}

export function isCompact({ nodes }: Status, width: number): boolean {
  const coordinators = nodes.filter(({ role }) => role === "coordinator").length;
  return width < NARROW || width / Math.max(coordinators, nodes.length - coordinators) < COMPACT_WIDTH;
}

/** `latest` is the last replay. It knows the log of a node that crashed in it. */
export function presentCards(status: Status, traffic: Traffic | undefined, latest: Replay | undefined): NodeCard[] {
  const nodes = status.nodes.map((node) => {
    const card = nodeCard(node, status, traffic);
    if (card.state === "up" && !node.reason && node.unansweredMs !== undefined) return { ...card, ...LATE };
    return card.state === "down" && latest ? { ...card, ...logAtCrash(node, latest) } : card;
  });
  const rates = traffic && [rateText(traffic.committed, "commits"), rateText(traffic.aborted, "aborts")].join("\n");
  const { committed, recovered = 0 } = status.traffic;
  const client = rates ?? `${many(committed + recovered, "commit")} so far`;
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
  const wait = traffic ? undefined : waitText(id, status);
  const calm =
    linesOf(phase && (phase === "prepared" ? "prepared: in doubt" : "pre-committed"), wait) || restText(node);
  const busy = rates ? `${rateText(rates.messages, "msg")}, ${rateText(rates.flushes, "flushes")}` : calm;
  return {
    lane: id,
    role: role.replace("+", " + "),
    state: word === "blocked" ? word : LOOKS[node.state],
    phase,
    says: { up: busy, blocked: linesOf(STATES.blocked, wait) }[word] ?? word,
    host: host === "process" && pid !== undefined ? `process ${pid}` : host,
    mailbox: details?.mailbox,
    locks: role === "coordinator" ? undefined : locksText(node, traffic ? [] : doubts),
    log: details?.logTail,
  };
}

/** What a node does while it has no transaction in doubt. */
function restText(node: NodeStatus): string {
  if (node.details?.considering) return ballotsAt(node) > 0 ? "waits for a person to vote" : "waits for its validator";
  // A node that has not answered counts as up only if a slow flush is the reason.
  return node.details || node.reason === undefined ? "idle" : "waits for its disk";
}

/** Names the keys of the transactions that are in doubt. Under load they change too fast, so it only counts them. */
function locksText({ details }: NodeStatus, doubts: Status["inDoubt"]): string | undefined {
  if (!details) return undefined;
  const names = doubts.flatMap(({ keys, files = [] }) => [...keys.map(keyText), ...files]);
  return names.length > 0 ? names.join(", ") : details.locks ? many(details.locks, "key") : "";
}

/** What a node waits for in its oldest open transaction. */
function waitText(id: string, { inDoubt }: Status): string | undefined {
  const wait = inDoubt.map(({ waits }) => waits?.[id]).find((one) => one?.for.some((other) => other !== id));
  const timeout = wait?.timeoutMs === undefined ? "no timeout" : `times out in ${spanText(wait.timeoutMs)}`;
  return wait && awaitedText(wait.for, timeout);
}

function logAtCrash({ id, epoch }: NodeStatus, replay: Replay): Partial<NodeCard> {
  const isThisCrash = replay.films.some(({ diagram }) =>
    diagram.trace.lives.some((life) => life.node === id && life.epoch === epoch && life.state !== "up"),
  );
  const hasLed = replay.films.every(({ diagram }) => diagram.coordinator === id && diagram.costs.way === "led");
  const steps = replay.stepsAt(id);
  if (isThisCrash && hasLed && steps.length > 0 && steps.every(({ records }) => records.length === 0))
    return { log: [], isLogPartial: true, emptyLog: "no decision" };
  const log = tailAfterCrash(replay.holdingsAt(id, replay.frames.length - 1)?.log ?? []);
  return { log: isThisCrash && log.length > 0 ? log : undefined };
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

/** The cards in a frame of a replay. They show nothing of the present but the names of the nodes and a node that still hangs. */
export function replayedCards(status: Status, replay: Replay, scene: Scene): NodeCard[] {
  const nodes = status.nodes.map((node) => ({ ...node, state: stateIn(node, status, replay, scene) }));
  const client = scene.members.find(({ lane }) => lane === CLIENT);
  return [
    { lane: CLIENT, role: CLIENT, state: "up", phase: client?.phase, says: linesOf(client?.says, client?.wait) },
    ...nodes.map((node) => replayedCard(node, replay, scene)),
    supervisorCard(nodes),
  ];
}

function stateIn({ id, state }: NodeStatus, { lives }: Status, replay: Replay, { number }: Scene): NodeState {
  const shown = replay.breaksAt(id, number).at(-1);
  if (shown) return shown.state;
  if (replay.stepsAt(id, number).length > 0) return "up";
  if (state === "silent" && replay.stepsAt(id).length === 0) return state;
  const startedAt = Math.min(...replay.films.map(({ diagram }) => diagram.startedAt));
  return lives.findLast(({ node, at }) => node === id && at < startedAt)?.state ?? "up";
}

function replayedCard(node: NodeStatus, replay: Replay, { members, number }: Scene): NodeCard {
  const { id, role, host } = node;
  const member = members.find(({ lane }) => lane === id);
  const card = { lane: id, role: role.replace("+", " + "), host, phase: undefined, state: LOOKS[node.state] };
  const { locks, log = [] } = replay.holdingsAt(id, number) ?? {};
  if (node.state !== "up") {
    const { word } = conditionOf(node, { nodes: [], inDoubt: [] });
    return { ...card, says: word, log: tailAfterCrash(log), isLogPartial: true };
  }
  if (!member) return { ...card, says: "takes no part" };
  const { state, phase, says, wait, locked, fresh, stored } = member;
  const held = locks?.map(({ txn, keys }) => [labelsOf(keys).join(", "), replay.nameOf(txn) ?? []].flat().join(": "));
  // A restart can bring back a lock whose release was not flushed.
  const hasCrashed = replay.breaksAt(id, number).length > 0;
  const all = [...new Set([...(held ?? []), ...(hasCrashed || !held ? locked : [])])];
  const isLogOld = hasCrashed && replay.stepsAt(id, number).at(-1)?.epoch === replay.stepsAt(id)[0]?.epoch;
  const isKnown = role !== "coordinator" && (held !== undefined || all.length > 0);
  // A coordinator's card is too small for both texts, and its wait already names the missing votes.
  const text = role === "coordinator" ? (wait ?? says) : linesOf(says, wait);
  return {
    ...{ ...card, state, phase, says: text, locks: isKnown ? all.join(", ") : undefined },
    ...{ log: isLogOld ? tailAfterCrash(log) : log, isLogPartial: true, isFresh: fresh > 0, stored },
  };
}

function linesOf(...lines: (string | undefined)[]): string {
  return lines.filter(Boolean).join("\n");
}
