/** Costs of a transaction: messages, forced writes and time, beside the numbers of the theory. */

import type { Prepare } from "../../actors/message.js";
import { type LogRecord, wayOf } from "../../actors/record.js";
import type { NodeId, ProtocolName, Way } from "../../actors/transaction.js";
import { CLIENT, flushOf, isOutside, type Order, type Passage, type Point } from "./causality.js";

/**
 * Lengths of the longest chains of messages: until the client has its answer, and until the last message. `toAnswer` is 0
 * when a node has read the answer in its log, after a crash.
 */
export type Rounds = { toAnswer: number; inAll: number };

export type Costs = {
  protocol: ProtocolName;
  way: Way;
  /** JOINT1. The number of transactions that commit together, if there are several. */
  batch?: number;
  /** Between nodes, and between the replicas and a client that counts their votes. */
  messages: number;
  forcedWrites: number;
  rounds: Rounds;
  /** Only where one applies: all wrote, and the coordinator holds no data. */
  formula?: Formula;
  /** A node crashed meanwhile, so the costs may differ from the formula. */
  disturbed: boolean;
  /** One after the other, in milliseconds. */
  spans: { name: string; ms: number }[];
};

export function accountOf(order: Order): Costs {
  const { trace, passages, points } = order;
  const { participants, refusing, readers, protocol, coordinator, way, batch } = castOf(order);
  const holdsData = participants.length === 0 || participants.includes(coordinator ?? "");
  const isPlain = trace.source === "journal" && readers === 0 && !holdsData && way !== "alone";
  const isCounted = way === "counted";
  const isOfProtocol = ({ source, target, body }: Passage) =>
    (!isOutside(source) && !isOutside(target)) || (isCounted && "attempt" in body);
  const formula = isCounted
    ? countedFormulaOf(participants.length)
    : formulaOf(protocol, participants.length, refusing);
  return {
    protocol,
    way,
    ...(batch !== undefined && { batch }),
    messages: passages.filter(isOfProtocol).length,
    forcedWrites: trace.steps.reduce((sum, { records }) => sum + records.filter(({ forced }) => forced).length, 0),
    rounds: isCounted && isCommittedByClient(order) ? { toAnswer: 2, inAll: 3 } : roundsOf(order),
    ...(isPlain && (!isCounted || isCommittedByClient(order)) && { formula }),
    disturbed: points.some(({ life }) => life !== undefined && life.state !== "up"),
    spans: isCounted && isCommittedByClient(order) ? countedSpansOf(order) : spansOf(order),
  };
}

export type Cast = {
  protocol: ProtocolName;
  way: Way;
  batch: number | undefined;
  /** If the client counts the votes, this is the node that would log an abort. A replica that decides alone has none. */
  coordinator: NodeId | undefined;
  participants: readonly NodeId[];
  yes: NodeId[];
  no: NodeId[];
  /** How many voted no, and how many only read. */
  refusing: number;
  readers: number;
};

/** Finds coordinator, participants and their votes. */
export function castOf({ passages, trace }: Order): Cast {
  const begin = passages.find(({ body }) => body.kind === "begin");
  // A program that asks its stores names no participants.
  const prepare = passages.find(({ body }) => body.kind === "prepare" && body.participants.length > 0);
  const request = prepare?.body.kind === "prepare" ? prepare.body : undefined;
  const records = trace.steps.flatMap(({ records }) => records.map(({ record }) => record));
  const promise = records.find((record) => record.kind === "prepared");
  const protocol =
    request?.protocol || (begin?.body.kind === "begin" && begin.body.protocol) || (promise?.membership ? "3pc" : "2pc");
  const way = protocol === "3pc" ? "led" : wayIn(request, records);
  const asker = way === "counted" ? request?.settler : prepare?.source;
  const cast: Cast = {
    protocol,
    way,
    batch: request?.parts?.length,
    coordinator: begin?.target ?? asker ?? promise?.coordinator,
    participants: request?.participants ?? promise?.participants ?? [],
    yes: [],
    no: [],
    refusing: 0,
    readers: 0,
  };
  for (const { body, source } of passages) if (body.kind === "vote") count(body.vote, source, cast);
  const isDirect = begin && !request && asksItself(begin.target, trace);
  return isDirect ? { ...cast, way: "alone", coordinator: undefined, participants: [begin.target] } : cast;
}

/** ONE5. */
function asksItself(node: NodeId, { steps }: Order["trace"]): boolean {
  return steps.some(({ messages }) => messages.some(({ target, body }) => target === node && body.kind === "prepare"));
}

function wayIn(request: Prepare | undefined, records: readonly LogRecord[]): Way {
  if (request?.alone !== undefined) return "alone";
  const record = records.find((one) => one.kind === "prepared" || one.kind === "concluded");
  return request?.way ?? (record && (!request || record.kind === "prepared") ? wayOf(record) : "led");
}

/** Whether the client has counted a yes from every replica. Otherwise the coordinator has ended the transaction, or still has to. */
export function isCommittedByClient({ passages }: { passages: readonly Pick<Passage, "source" | "body">[] }): boolean {
  return passages.some(
    ({ source, body }) => source === CLIENT && body.kind === "decide" && body.outcome === "committed",
  );
}

function countedSpansOf({ points, passages }: Order): Costs["spans"] {
  const [begins = 0, ends = 0] = [points[0]?.at, lastNotified(points)?.at];
  const counted = passages.find(({ source, body }) => source === CLIENT && body.kind === "decide")?.leaves.at ?? ends;
  return [
    { name: "voting", ms: Math.max(0, counted - begins) },
    { name: "notifying the participants", ms: Math.max(0, ends - counted) },
  ];
}

function count(vote: "yes" | "no" | "read", source: NodeId, cast: Cast): void {
  if (cast.yes.includes(source) || cast.no.includes(source)) return;
  if (vote === "yes") cast.yes.push(source);
  else if (vote === "no") cast.no.push(source);
  if (vote === "no") cast.refusing += 1;
  if (vote === "read") cast.readers += 1;
}

/** Time for votes, for the decision, for the answer to the client, and for the end at all nodes. */
function spansOf({ points, passages }: Order): Costs["spans"] {
  const turns = points.filter(({ step }) => step !== undefined);
  const wrote = (kinds: readonly string[]) =>
    turns.find(({ step }) => step?.records.some(({ record }) => kinds.includes(record.kind)));
  const agreed = passages.find(({ body }) => body.kind === "precommit")?.leaves;
  const decided = wrote(["decided", "concluded"]);
  // A crash can lose a request, so a repetition may run it: as the commit itself, or in vain after the decision.
  const requests = passages.filter(({ body }) => body.kind === "begin");
  const runs = requests.filter(({ arrives }) => arrives?.step?.messages.some(({ body }) => body.kind === "prepare"));
  const rerun = runs.find(({ leaves }) => decided && leaves.row > decided.row);
  const own = turns.filter(({ row }) => !rerun || row < rerun.leaves.row);
  const request = runs.findLast(({ leaves }) => decided && leaves.row < decided.row) ?? requests[0];
  const number = request?.body.kind === "begin" && request.body.request;
  const told = passages.find(({ body }) => body.kind === "outcome" && body.request === number)?.leaves;
  const crashedWithVotes = passages.find(({ body, arrives }) => body.kind === "vote" && arrives?.step?.isInterrupted);
  const [begins, last] = [request?.arrives ?? turns[0], lastNotified(own) ?? decided];
  if (!begins) return [];
  const allKnow = stillPrepared(own.flatMap(({ step }) => step ?? [])).length === 0;
  const afterFlush = (point: Point): Point => ({ ...point, at: point.at + flushOf(point) });
  // The reply to an abort waits for a later flush, whose time is not in the trace.
  const replied = told && (told !== decided || flushOf(told) > 0) ? afterFlush(told) : undefined;
  const named: [string, Point | undefined][] = [
    ["voting", crashedWithVotes?.arrives ?? agreed ?? decided ?? told],
    ["pre-committing", agreed && decided],
    ["replying to the client", decided && replied],
    ["notifying the participants", allKnow ? decided && last && afterFlush(last) : undefined],
  ];
  let since = begins.at;
  return named.flatMap(([name, until]) => {
    if (!until) return [];
    const ms = Math.max(0, until.at - since);
    since = Math.max(since, until.at);
    return [{ name, ms }];
  });
}

/** The last turn in which a prepared node has learned the outcome, or in which the coordinator has got its last ACK. */
function lastNotified(points: readonly Point[]): Point | undefined {
  const first = (lane: string, kind: LogRecord["kind"]): Point | undefined =>
    points.find((one) => one.lane === lane && one.step?.records.some(({ record }) => record.kind === kind));
  return points.findLast(
    (one) => one === first(one.lane, "ended") || (one === first(one.lane, "concluded") && first(one.lane, "prepared")),
  );
}

/** Returns the nodes that are prepared after these steps and still hold their locks. */
export function stillPrepared(steps: Order["trace"]["steps"]): string[] {
  const nodes = new Set<string>();
  for (const { node, records } of steps) {
    for (const { record } of records) {
      if (record.kind === "prepared") nodes.add(node);
      if (record.kind === "concluded" || record.kind === "forced") nodes.delete(node);
    }
  }
  return [...nodes];
}

/** Message delays from the first turn on: a message comes one after the latest of those that its turn took. */
function roundsOf({ passages, points }: Order): Rounds {
  const depths = new Map<Point, number>();
  const depthOf = (point: Point) => depths.get(point) ?? 0;
  const said = passages
    .filter(({ source, body, leaves }) => source !== CLIENT || leaves.step || body.kind === "verdict")
    .sort((one, other) => one.leaves.row - other.leaves.row);
  for (const { leaves, arrives, body, target } of said) {
    // No message causes an election or a recovery, so their rounds follow those before the crash or the restart.
    const isNotified = leaves.step?.inputs.some((event) => event.kind === "peer" && !event.up);
    const cause = points.findLast(({ life, row }) => life && row < leaves.row) ?? (isNotified && leaves);
    if (cause && target !== CLIENT && !depths.has(leaves)) {
      const before = points.filter(({ step, row }) => step && row < cause.row);
      depths.set(leaves, Math.max(0, ...before.map(depthOf)));
    }
    // A node that asks a person goes on where it was.
    const asked = body.kind === "verdict" && said.find((one) => one.body.kind === "consider" && one.source === target);
    if (arrives) depths.set(arrives, Math.max(depthOf(arrives), asked ? depthOf(asked.leaves) : depthOf(leaves) + 1));
  }
  const answers = said.filter(({ body }) => body.kind === "outcome").map(({ leaves }) => depthOf(leaves));
  const rounds = said.filter(({ target }) => target !== CLIENT).map(({ leaves }) => depthOf(leaves) + 1);
  return { toAnswer: Math.max(0, ...answers), inAll: Math.max(0, ...rounds) };
}

export type Formula = { messages: number; forcedWrites: number; says: { messages: string; forcedWrites: string } };

/** VOTE1. A PREPARE, a vote and a COMMIT for each replica, which logs a prepare record and a commit record. */
function countedFormulaOf(n: number): Formula {
  return { messages: 3 * n, forcedWrites: 2 * n, says: { messages: "3n", forcedWrites: "2n" } };
}

/** Costs for n participants that write, of which `refusing` vote no, and a coordinator without data. */
export function formulaOf(protocol: ProtocolName, n: number, refusing = 0): Formula {
  if (refusing > 0) {
    const says = { messages: "2n + yes votes", forcedWrites: "1 per yes vote" };
    return { messages: 2 * n + (n - refusing), forcedWrites: n - refusing, says };
  }
  if (protocol === "3pc") {
    return { messages: 5 * n, forcedWrites: 3 * n + 2, says: { messages: "5n", forcedWrites: "3n+2" } };
  }
  return { messages: 4 * n, forcedWrites: 2 * n + 1, says: { messages: "4n", forcedWrites: "2n+1" } };
}
