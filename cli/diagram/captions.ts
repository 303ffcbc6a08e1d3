/** Derives the caption of a frame from its protocol events: what each node received, logged and sent. */

import type { Message } from "../../actors/message.js";
import { REGISTER } from "../../actors/two-phase/variants/register.js";
import { listed } from "../../runtime/support/text.js";
import { CLIENT, type PlayedTrace } from "./causality.js";
import type { Arrow, Break, Diagram, Fold, Mark } from "./diagram.js";
import { type Film, isTaken, type Moment } from "./film.js";
import { LONG_MS } from "./folding.js";
import { isCountedCommitPoint, isFinalReply, meaningOf } from "./meanings.js";
import { sceneAt } from "./scene.js";
import { cutsIn, cutText, type Suspicion } from "./suspicions.js";
import { ALL_TO_ALL, messageLabel, recordLabel, roleOf } from "./terms.js";

/** `says` is what happens, and `means` explains it. */
export type Caption = { says: string; means: string };

export const BLOCKS = "No running participant knows the decision, and none may decide alone. The protocol blocks.";

/** The events of one frame, and the messages of earlier frames. */
type Events = { received: Arrow[]; written: Mark[]; sent: Arrow[]; sentBefore: Arrow[] };

/** Part of a sentence. The verb is in the plural. */
type Deed = { verb: string; rest: string };

export function captionOf(film: Film, number: number): Caption {
  const { diagram, moments, flights } = film;
  const moment = moments[number - 1];
  const within = ({ row }: { row: number }) => moment !== undefined && moment.first <= row && row <= moment.last;
  const fold = diagram.folds.find((one) => within(one) && one.ms > LONG_MS);
  if (fold) return foldCaption(fold, diagram);
  const life = diagram.breaks.find(within);
  if (life) return lifeCaption(life, film, number);
  const ending = flights.filter(({ arrives }) => arrives === number).map(({ arrow }) => arrow);
  const dropped = ending.filter(({ droppedAt }) => droppedAt !== undefined);
  if (dropped.length > 0) return lossCaption(dropped);
  const events: Events = {
    received: ending.filter(isTaken),
    written: diagram.marks.filter(within),
    sent: flights.filter(({ leaves }) => leaves === number).map(({ arrow }) => arrow),
    sentBefore: flights.filter(({ leaves }) => leaves < number).map(({ arrow }) => arrow),
  };
  const says = [
    ...suspicionsIn(moment, diagram),
    ...electionIn(events, diagram),
    ...sentencesOf(events, moment, diagram),
  ].join(" ");
  if (says === "") return { says: "The transaction has not begun.", means: "No node has received a request yet." };
  return { says, means: explanationOf(events, diagram) };
}

/** The playground has already shown the cut, so its caption names the timeout instead. */
function suspicionsIn(moment: Moment | undefined, { suspicions, trace }: Diagram): string[] {
  const isNow = ({ turn }: Suspicion): boolean => moment?.turns.some(({ number }) => number === turn) === true;
  if (!trace.stepped) return cutsIn(suspicions).filter(isNow).map(cutText);
  const now = suspicions.filter(isNow);
  return [...new Set(now.map(({ lane }) => lane))].map((lane) => {
    const suspects = now.flatMap((one) => (one.lane === lane ? one.suspect : []));
    return `After a timeout, ${lane} declares ${listed(suspects)} dead.`;
  });
}

/** Counts the frames at the start of a film that an earlier film has shown. At least one frame is left to play. */
export function sharedFrames(earlier: Film, film: Film): number {
  const { trace, times } = earlier.diagram;
  // Later events can regroup the earlier frames of a real transaction, so its frames are compared by their time.
  if (isContinued(trace, film.diagram.trace)) {
    const shown = film.moments.filter(({ turns }) => turns.every(({ ms }) => ms <= (times.at(-1) ?? 0)));
    return Math.max(0, Math.min(shown.length, film.moments.length - 1));
  }
  const most = Math.min(earlier.moments.length, film.moments.length - 1);
  let shared = 0;
  while (shared < most && captionOf(earlier, shared + 1).says === captionOf(film, shared + 1).says) shared += 1;
  return shared;
}

function isContinued(earlier: PlayedTrace, later: PlayedTrace): boolean {
  const last = JSON.stringify(earlier.steps.at(-1));
  return later.steps.some((step) => JSON.stringify(step) === last);
}

const FATES: Readonly<Record<string, string>> = {
  up: "is up again",
  starting: "restarts and reads its write-ahead log",
  "catching-up": "catches up",
  silent: "is unreachable",
  stopped: "stops",
};

function lifeCaption(life: Break, film: Film, number: number): Caption {
  const { diagram } = film;
  const { lane, row, up, state } = life;
  const subject = subjectOf([lane], diagram);
  const wasSilent = diagram.breaks.findLast((one) => one.lane === lane && one.row < row)?.state === "silent";
  if (up && wasSilent) return { says: `${subject} is reachable again.`, means: "" };
  const says = `${subject} ${FATES[state] ?? "crashes"}.`;
  const blocked = sceneAt(film, number).members.filter((member) => member.state === "blocked");
  if (lane !== diagram.coordinator || blocked.length === 0 || state === "starting") {
    return { says, means: meaningOf({ is: "life", of: life }, diagram) };
  }
  return { says, means: BLOCKS };
}

function foldCaption(fold: Fold, diagram: Diagram): Caption {
  const { senders, body, often } = fold;
  const subject = listed(senders.map((lane) => (lane === CLIENT ? "The client" : lane)));
  return {
    says: `${subject} ${senders.length > 1 ? "send" : "sends"} ${messageName(body, fold.target)} ${often}, and nothing changes.`,
    means: meaningOf({ is: "fold", of: fold }, diagram),
  };
}

function lossCaption(dropped: readonly Arrow[]): Caption {
  const sentences = dropped.map(({ body, source, target }) => {
    const label = messageLabel(body, target);
    const copies = dropped.filter((other) => messageLabel(other.body, other.target) === label);
    const ends = (end: "source" | "target", of: readonly Arrow[]) => [...new Set(of.map((one) => one[end]))].sort();
    if (ends("target", copies).length === 1)
      return `The network loses ${label} from ${listed(ends("source", copies))} to ${target}.`;
    const targets = ends(
      "target",
      copies.filter((one) => one.source === source),
    );
    return `The network loses ${label} from ${source} to ${listed(targets)}.`;
  });
  return { says: [...new Set(sentences)].join(" "), means: "No node notices the loss until a timeout expires." };
}

/** A node's first request for the states of the others shows that it was elected. */
function electionIn({ sent }: Events, { arrows, coordinator }: Diagram): string[] {
  const request = sent.find(({ body }) => body.kind === "state-request");
  if (!request || request.source === coordinator) return [];
  const { source, leaves } = request;
  const isRepeated = arrows.some(
    (one) => one.body.kind === "state-request" && one.source === source && one.leaves < leaves,
  );
  return isRepeated ? [] : [`The survivors elect ${source}.`];
}

/** Nodes that do the same share a sentence. */
function sentencesOf(events: Events, moment: Moment | undefined, diagram: Diagram): string[] {
  const groups = new Map<string, { lanes: string[]; deeds: Deed[] }>();
  for (const { id } of diagram.lanes) {
    const deeds = deedsOf(id, events);
    if (deeds.length === 0) continue;
    if (moment && timesOut(id, events, moment, diagram)) deeds.unshift({ verb: "time", rest: "out" });
    const key = JSON.stringify([roleOf(id, diagram), deeds]);
    groups.set(key, { lanes: [...(groups.get(key)?.lanes ?? []), id], deeds });
  }
  return [...groups.values()].map(({ lanes, deeds }) => {
    const phrases = deeds.map(({ verb, rest }) => `${lanes.length > 1 ? verb : singular(verb)} ${rest}`);
    // The person or rule that votes for a node shares the client's lane.
    const isVoter = lanes[0] === CLIENT && deeds.every(({ rest }) => /^“(vote\?|yes|no)”/.test(rest));
    return `${isVoter ? "The voter" : subjectOf(lanes, diagram)} ${joined(phrases)}.`;
  });
}

/** A comma keeps the last phrase apart from a list that ends the phrase before it. */
function joined(phrases: readonly string[]): string {
  if (!phrases.at(-2)?.includes(" and ")) return listed(phrases);
  return `${phrases.slice(0, -1).join(", ")}, and ${phrases.at(-1)}`;
}

/** Only a stepped trace records which steps a timeout caused. */
function timesOut(lane: string, { received }: Events, { turns }: Moment, { timeouts }: Diagram): boolean {
  const hasReceived = received.some(({ target }) => target === lane);
  return !hasReceived && turns.some((turn) => turn.lane === lane && timeouts.includes(turn.number));
}

function deedsOf(lane: string, { received, written, sent, sentBefore }: Events): Deed[] {
  const records = (isForced: boolean) => {
    const own = written.filter((mark) => mark.lane === lane && mark.forced === isForced);
    return listed([...new Set(own.map(({ record }) => recordText(recordLabel(record))))]);
  };
  const outgoing = sent.filter(({ source }) => source === lane);
  const votes = outgoing.filter(({ body }) => body.kind === "vote");
  const others = outgoing.filter(({ body }) => body.kind !== "vote");
  const incoming = received.filter(({ target }) => target === lane);
  const decisions = others.filter(({ body }) => body.kind === "decide");
  const isRepeated = decisions.every(({ target }) =>
    sentBefore.some((one) => one.body.kind === "decide" && one.source === lane && one.target === target),
  );
  const marked = (text: string) => (isRepeated ? text.replace(/^(COMMIT|ABORT) /, "$1 again ") : text);
  const deeds: Deed[] = [
    ...messageTexts(incoming, "source").map((rest) => ({ verb: "receive", rest })),
    { verb: "flush", rest: records(true) },
    { verb: "write", rest: records(false) },
    { verb: "vote", rest: listed([...new Set(votes.map(({ body }) => messageLabel(body)))]) },
    ...messageTexts(others, "target").map((rest) => ({ verb: "send", rest: marked(rest) })),
  ];
  return deeds.filter(({ rest }) => rest !== "");
}

export function recordText(label: string): string {
  return label === "survivors" ? "the list of survivors" : `${/^[aeiou]/.test(label) ? "an" : "a"} ${label} record`;
}

/** Returns a text such as `YES from n1 and n3` for each kind of message. Each gets its own verb, so that lists do not nest. */
function messageTexts(arrows: readonly Arrow[], end: "source" | "target"): string[] {
  const peers = new Map<string, Set<string>>();
  for (const arrow of arrows) {
    const name = messageName(arrow.body, arrow.target);
    const known = peers.get(name) ?? new Set<string>();
    if (!ALL_TO_ALL.has(arrow.body.kind)) known.add(arrow[end] === CLIENT ? clientName(arrow.body) : arrow[end]);
    peers.set(name, known);
  }
  const preposition = end === "source" ? "from" : "to";
  // A fixed order lets nodes that do the same share a sentence.
  const sorted = [...peers].sort(([one], [other]) => (one < other ? -1 : 1));
  return sorted.map(([name, lanes]) => {
    return lanes.size === 0 ? name : `${name} ${preposition} ${listed([...lanes].sort())}`;
  });
}

function clientName({ kind }: Message): string {
  return kind === "consider" || kind === "verdict" ? "the voter" : "the client";
}

function messageName(body: Message, target: string | undefined): string {
  const label = messageLabel(body, target);
  if (body.kind === "begin") return "the transaction";
  // The quotation marks keep a question mark from ending the sentence.
  return label.endsWith("?") || label !== label.toUpperCase() ? `“${label}”` : label;
}

function singular(verb: string): string {
  return verb.endsWith("sh") ? `${verb}es` : `${verb}s`;
}

/** `Participants n1 and n2`. All lanes have the same role. */
function subjectOf(lanes: readonly string[], diagram: Diagram): string {
  const role = roleOf(lanes[0] ?? "", diagram);
  if (role === "client" || role === "decision log") return `The ${role}`;
  return `${role === "coordinator" ? "Coordinator" : "Participant"}${lanes.length > 1 ? "s" : ""} ${listed(lanes)}`;
}

/** Explains the event that matters most for the outcome. */
function explanationOf({ received, written, sent }: Events, diagram: Diagram): string {
  const outcome =
    written.find((mark) => isCountedCommitPoint(mark, diagram)) ?? written.find(({ record }) => "outcome" in record);
  if (outcome) return meaningOf({ is: "record", of: outcome }, diagram);
  const decisive = sent.find(
    ({ body, source }) =>
      body.kind === "state-request" ||
      body.kind === "claim" ||
      source === REGISTER ||
      (body.kind === "vote" && body.vote === "no"),
  );
  const marks = diagram.costs.way === "counted" ? written.toReversed() : written;
  const mark = marks.find(({ record }) => record.kind !== "regrouped") ?? (sent.length === 0 ? written[0] : undefined);
  if (mark && !decisive) return meaningOf({ is: "record", of: mark }, diagram);
  const [arrow] = decisive
    ? [decisive]
    : [...sent, ...received].sort((one, other) => rankOf(one, sent) - rankOf(other, sent));
  return arrow ? meaningOf({ is: "message", of: arrow }, diagram) : "";
}

/** Messages that spread the outcome come first. Questions and their unhelpful answers come after the protocol's own messages. */
function rankOf(arrow: Arrow, sent: readonly Arrow[]): number {
  const { body, source, target } = arrow;
  if (body.kind === "decide" && sent.includes(arrow)) return 0;
  if (isFinalReply(body)) return 1;
  if (source === CLIENT || target === CLIENT) return 4;
  return ALL_TO_ALL.has(body.kind) ? 3 : 2;
}
