/** Checks the text of every frame of a film against the nodes' own journals. It shares no code with the captions. */

import type { Message } from "../../../actors/message.js";
import type { Append } from "../../../actors/record.js";
import { captionOf } from "../../../cli/diagram/captions.js";
import { orderOf, type Point } from "../../../cli/diagram/causality.js";
import type { Film } from "../../../cli/diagram/film.js";
import { type Member, sceneAt } from "../../../cli/diagram/scene.js";

/** What a node has done in some of its steps. */
type Journal = {
  received: Message[];
  sent: Message[];
  records: Append[];
  life: string | undefined;
  /** The nodes that it believes to be dead. Only their own `life` says whether they are. */
  suspects: string[];
};

/** `now` is the frame, and `past` is everything up to its end. Both are by node. */
type Truth = {
  now(node: string): Journal;
  past(node: string): Journal;
  nodes: readonly string[];
  outcome: string;
  protocol: string;
};

const isVote = (vote: string) => (body: Message) => body.kind === "vote" && body.vote === vote;
const isDecision = (outcome: string) => (body: Message) => body.kind === "decide" && body.outcome === outcome;
const isReply = (state: string) => (body: Message) => body.kind === "outcome" && body.standing.state === state;
const isKind =
  (...kinds: string[]) =>
  (body: Message) =>
    kinds.includes(body.kind);

const MESSAGES: Readonly<Record<string, (body: Message) => boolean>> = {
  "the transaction": isKind("begin"),
  PREPARE: isKind("prepare"),
  YES: isVote("yes"),
  NO: isVote("no"),
  "READ-ONLY": isVote("read"),
  COMMIT: isDecision("committed"),
  ABORT: isDecision("aborted"),
  ACK: isKind("ack", "precommit-ack"),
  "PRE-COMMIT": isKind("precommit"),
  "PRE-COMMITTED": (body) => body.kind === "state-report" && body.precommitted,
  "IN DOUBT": (body) => body.kind === "state-report" && !body.precommitted,
  "DON'T KNOW": isKind("undecided"),
  RECOVERING: isKind("recovering"),
  "“OUTCOME?”": isKind("inquire", "consult"),
  "“STATE?”": isKind("state-request"),
  "“outcome?”": isKind("ask"),
  "“vote?”": isKind("consider"),
  "“ABORT?”": (body) => body.kind === "claim" && body.outcome === "aborted",
  "“PREPARED?”": (body) => body.kind === "claim" && body.outcome === "aborted",
  "“COMMIT?”": (body) => body.kind === "claim" && body.outcome === "committed",
  "“yes”": isKind("verdict"),
  "“no”": isKind("verdict"),
  "“committed”": isReply("committed"),
  "“aborted”": isReply("aborted"),
  "“unknown”": isKind("outcome"),
  "“refused”": isKind("outcome"),
};

function nameOf({ record }: Append): string {
  if (record.kind === "decided" || record.kind === "concluded")
    return record.outcome === "committed" ? "commit" : "abort";
  return (
    { prepared: "prepare", precommitted: "pre-commit", ended: "end", claimed: "proposal" }[record.kind as string] ??
    "survivors"
  );
}

const has = ({ records }: Journal, ...names: string[]) => records.some((append) => names.includes(nameOf(append)));
const isUp = ({ life = "up" }: Journal) => life === "up";
const isInDoubt = (journal: Journal) => has(journal, "prepare") && !has(journal, "commit", "abort");
const anyNode = (test: (now: Journal, past: Journal) => boolean) => (truth: Truth) =>
  truth.nodes.some((node) => test(truth.now(node), truth.past(node)));
const unflushedAbort = ({ records }: Journal) => records.some((one) => nameOf(one) === "abort" && !one.forced);

/** In three-phase commit, a prepared node that has never failed can still decide. */
function hasSurvivor({ protocol, nodes, past }: Truth): boolean {
  return protocol === "3pc" && nodes.map(past).some((one) => one.life === undefined && isInDoubt(one));
}

/** What must be true if an explanation contains these words. */
const EXPLANATIONS: readonly [RegExp, (truth: Truth) => boolean][] = [
  [/commit point|become visible|commit is safe|acknowledged the commit/, ({ outcome }) => outcome === "committed"],
  [
    /is dropped|enough to abort|survivors abort|presumes an abort|aborts at once/,
    ({ outcome }) => outcome !== "committed",
  ],
  [
    /commit point\. (?!Every replica)/,
    anyNode(({ records }) => records.some((one) => nameOf(one) === "commit" && one.forced)),
  ],
  [/become visible/, anyNode((now, past) => has(now, "commit") && has(past, "prepare"))],
  [/is dropped/, anyNode((now, past) => has(now, "abort") && has(past, "prepare"))],
  [/abort need not be flushed/, anyNode(unflushedAbort)],
  [/presume/, ({ nodes }) => !nodes.includes("register")],
  [/first write decides/, ({ nodes }) => nodes.includes("register")],
  [/One NO/, anyNode((now, past) => has(now, "abort") && past.received.some(isVote("no")))],
  [/prepared participant/, anyNode((now) => has(now, "prepare"))],
  [/acknowledged the commit/, (truth) => truth.nodes.filter((node) => !has(truth.past(node), "commit")).length === 0],
  [/No survivor is pre-committed/, anyNode((now, past) => has(now, "abort") && !has(past, "pre-commit"))],
  [
    /commit is safe/,
    ({ nodes, past }) => nodes.map(past).every((one) => !isUp(one) || !isInDoubt(one) || has(one, "pre-commit")),
  ],
  [
    /is locked by/,
    anyNode((_, { sent }) => sent.some((body) => body.kind === "vote" && body.why?.code === "conflict")),
  ],
  [/commit record is in its log/, anyNode((_, past) => past.life !== undefined && has(past, "commit"))],
  [/blocks/, (truth) => !hasSurvivor(truth)],
  [/blocks/, (truth) => truth.nodes.map(truth.past).every((past) => !isUp(past) || isInDoubt(past))],
];

/** What must be true of a node whose card says this. */
const CARDS: readonly [RegExp, (past: Journal) => boolean][] = [
  [/^no decision yet$/, (past) => !past.sent.some(isKind("decide"))],
  [/^decision: commit$/, (past) => past.sent.some(isDecision("committed"))],
  [/^decision: abort$/, (past) => past.sent.some(isDecision("aborted"))],
  [/^down$/, (past) => !isUp(past) && past.life !== "starting"],
  [/^reading its log$/, (past) => past.life === "starting"],
  [/^idle$/, (past) => isUp(past) && !has(past, "prepare", "commit", "abort") && !past.sent.some(isKind("vote"))],
  [
    /^has no record of it$/,
    (past) => past.life === "up" && !past.records.some((one) => one.forced && nameOf(one) !== "survivors"),
  ],
  [/^has not voted yet$/, (past) => isUp(past) && !past.sent.some(isKind("vote"))],
  [/^voted no: aborted$/, (past) => isUp(past) && past.sent.some(isVote("no"))],
  [/^voted read-only$/, (past) => isUp(past) && past.sent.some(isVote("read"))],
  // A restarted node is in doubt again if the crash took back its last record.
  [/in doubt/, (past) => isUp(past) && has(past, "prepare") && (isInDoubt(past) || past.life === "up")],
  [/^pre-committed$/, (past) => isUp(past) && has(past, "pre-commit") && !has(past, "commit")],
  [/^committed$/, (past) => isUp(past) && has(past, "commit")],
  [/^committed: finished$/, (past) => isUp(past) && has(past, "end")],
  [/^aborted$/, (past) => isUp(past) && has(past, "abort")],
  [
    /^(waiting for votes|has \d of \d votes|refused it|has not sent PREPARE)$/,
    (past) => isUp(past) && !has(past, "commit", "abort"),
  ],
];

const PRIVATE_WORDS = /promise|concluded|regrouped|settle|undecided|inquire|×|\\u0000|undefined/;
const SUBJECT = /^(?:Coordinator|Participants?) (\w+(?:(?:, | and )[cn]\d)*) (.*)\.$/;
const VERBS = /(?:^|, and |, | and )(?=(?:receives?|flush(?:es)?|writes?|votes?|sends?|times?) )/;
const PEERS = / (from|to) (the client|the voter|\w+)((, | and )(the client|[cn]\d))*$/;
/** A question or its unhelpful answer must not be explained in a frame that has one of the messages of `PROGRESS`. */
const ABOUT_QUESTIONS = /cannot help|so it asks the coordinator|It asks the others/;
const PROGRESS = /“committed”|“aborted”|COMMIT|ABORT|IN DOUBT|STATE\?/;

/** Returns each false or missing statement of the film, with its frame. */
export function errorsIn(film: Film, outcome: string): string[] {
  const { points } = orderOf(film.diagram.trace);
  const nodes = film.diagram.lanes.flatMap(({ id, isClient }) => (isClient ? [] : [id]));
  const ends = [-1, ...film.moments.slice(1).map(({ turns }) => (turns[0]?.number ?? 0) - 1), points.length];
  return ends.flatMap((end, number) => {
    const until = points.slice(0, end + 1);
    // The frames of a round of questions show all questions first and all answers afterwards.
    const isRound = film.moments[number - 1]?.inRound !== undefined;
    const frame = isRound || number === 0 ? points : until.slice((ends[number - 1] ?? -1) + 1);
    const truth = {
      now: journalOf(frame),
      past: journalOf(until),
      nodes,
      outcome,
      protocol: film.diagram.costs.protocol,
    };
    const { says, means } = captionOf(film, number);
    const { members, underWay, cuts } = sceneAt(film, number);
    const errors = [
      ...says.split(/(?<=\.) /).filter((sentence) => !isTrue(sentence, truth)),
      ...EXPLANATIONS.flatMap(([words, holds]) => (words.test(means) && !holds(truth) ? [means] : [])),
      ...emphasisErrors(says, means),
      ...members.flatMap((member) => cardErrors(member, truth)),
      ...(isRound || number === 0 ? [] : [...omissions(says, truth), ...beliefErrors(means, cuts.length > 0, truth)]),
      ...(means === "" || PRIVATE_WORDS.test(says + means) ? [`badly worded: ${means}`] : []),
      ...(number === ends.length - 1 && /acknowledged the commit/.test(means) && !film.diagram.trace.stepped
        ? underWay.map(({ arrow }) => `${arrow.note} is still in flight`)
        : []),
    ];
    return errors.map((error) => `frame ${number} (${says}): ${error}`);
  });
}

/** A belief must be the node's own. A wrong belief must be called wrong when the node acts on it, and its cut must be drawn. */
function beliefErrors(means: string, isCutDrawn: boolean, truth: Truth): string[] {
  const { nodes, now, past } = truth;
  const invented = [...means.matchAll(/(\w+) (wrongly )?believes that (\w+)/g)].filter(
    ([, node = "", wrongly, other = ""]) => {
      return wrongly ? !mistakenFor(node, truth).includes(other) : past(other).life === undefined;
    },
  );
  const untold = nodes
    .filter((node) => has(now(node), "commit", "abort"))
    .flatMap((node) => mistakenFor(node, truth).map((other) => `${node} wrongly believes that ${other} is dead`))
    .filter((belief) => !means.includes(belief) || !isCutDrawn);
  return [...invented.map(([text]) => `untrue: ${text}`), ...untold.map((belief) => `omits that ${belief}`)];
}

/** The nodes that `node` believes to be dead, although they have never failed. */
function mistakenFor(node: string, { nodes, past }: Truth): string[] {
  return past(node).suspects.filter((other) => nodes.includes(other) && past(other).life === undefined);
}

function emphasisErrors(says: string, means: string): string[] {
  return ABOUT_QUESTIONS.test(means) && PROGRESS.test(says) ? [`explains a minor event: ${means}`] : [];
}

function journalOf(points: readonly Point[]): (node: string) => Journal {
  return (node) => {
    const own = points.filter(({ lane }) => lane === node);
    const steps = own.flatMap(({ step }) => step ?? []);
    return {
      received: steps.flatMap(({ inputs }) => inputs.flatMap((event) => (event.kind === "message" ? event.body : []))),
      sent: steps.flatMap(({ messages }) => messages.map(({ body }) => body)),
      records: steps.flatMap(({ records }) => records),
      suspects: steps.flatMap(({ inputs }) =>
        inputs.flatMap((event) => (event.kind === "peer" && !event.up ? event.node : [])),
      ),
      life: own.findLast(({ life }) => life)?.life?.state,
    };
  };
}

function isTrue(sentence: string, truth: Truth): boolean {
  const [, one, other = ""] = /^The link between (\w+) and (\w+) is cut\.$/.exec(sentence) ?? [];
  if (one) return mistakenFor(one, truth).includes(other);
  if (sentence === "The transaction has not begun.")
    return truth.nodes.every((node) => truth.past(node).received.length === 0);
  // A client that counts the votes in the playground has a journal, so it is judged like a node.
  if (sentence.startsWith("The client ") && truth.past("client").sent.length > 0)
    return isTrue(sentence.replace("The client", "Participant client"), truth);
  const elected = /^The survivors elect (\w+)\.$/.exec(sentence)?.[1];
  if (elected) return truth.now(elected).sent.some(isKind("state-request"));
  const reply = /^The (?:client|voter) receives (“.*?”)/.exec(sentence)?.[1];
  if (reply) return truth.nodes.some((node) => truth.past(node).sent.some(MESSAGES[reply] ?? (() => false)));
  if (/^(The (client|voter) sends|The network loses) /.test(sentence)) return true;
  const [, senders, label = ""] =
    /^(.+?) sends? (.+?) (?:over )?\d+ more times? in .*, and nothing changes\.$/.exec(sentence) ?? [];
  const hasSent = (node: string) => truth.past(node).sent.some(MESSAGES[label] ?? (() => false));
  if (senders) return senders.split(/, | and /).every(hasSent);
  const [, names, rest] = SUBJECT.exec(sentence.replace("The decision log", "Participant register")) ?? [];
  if (names === undefined || rest === undefined) return false;
  return names.split(/, | and /).every((node) => rest.split(VERBS).every((deed) => isDone(deed, node, truth)));
}

function isDone(deed: string, node: string, truth: Truth): boolean {
  const now = truth.now(node);
  if (deed === "crashes") return now.life !== undefined && !isUp(now) && now.life !== "starting";
  if (deed === "is up again") return now.life === "up";
  if (deed.startsWith("restarts")) return now.life === "starting";
  if (/^times? out$/.test(deed)) return now.received.length === 0;
  const [, verb = "", rest = ""] = /^(\w+) (.*)$/.exec(deed) ?? [];
  if (/^(flush|write)/.test(verb)) {
    const written = now.records.filter(({ forced }) => forced === verb.startsWith("flush")).map(nameOf);
    const named = rest.split(/, | and /).map((text) => text.replace(/^(an?|the list of) | record$/g, ""));
    return named.every((name) => written.includes(name));
  }
  const messages = verb.startsWith("receive") ? now.received : now.sent;
  // Each verb has one kind of message, so any other text after the peers makes the label unknown.
  const isMeant = MESSAGES[rest.replace(PEERS, "").replace(/ again$/, "")] ?? (() => false);
  return messages.some(isMeant) && (!rest.includes(" again ") || truth.past(node).sent.filter(isMeant).length > 1);
}

/** Every record and every crash must be told in its frame. */
function omissions(says: string, { nodes, now }: Truth): string[] {
  return nodes.flatMap((node) => {
    const sentences = says.split(/(?<=\.) /).filter((one) => SUBJECT.exec(one)?.[1]?.includes(node));
    const untold = now(node).records.filter((append) => !sentences.join().includes(nameOf(append)));
    const isLifeUntold = now(node).life !== undefined && sentences.length === 0;
    return [
      ...untold.map((append) => `omits ${nameOf(append)} at ${node}`),
      ...(isLifeUntold ? [`omits ${node}'s state`] : []),
    ];
  });
}

function cardErrors({ lane, role, says, locked, state }: Member, truth: Truth): string[] {
  if (role === "client") return /^(committed|aborted)$/.test(says) && says !== truth.outcome ? [`client: ${says}`] : [];
  const past = truth.past(lane);
  const isRight = CARDS.some(([words, holds]) => words.test(says) && holds(past));
  const isLockRight = locked.length > 0 === isInDoubt(past) || past.life !== undefined;
  const knows = (node: string) => isUp(truth.past(node)) && has(truth.past(node), "commit", "abort");
  const isBlockRight = state !== "blocked" || !(truth.nodes.some(knows) || hasSurvivor(truth));
  return isRight && isLockRight && isBlockRight ? [] : [`${lane}'s card says "${says}" and locks [${locked}]`];
}
