/** Compares what the first page claims with the whole journals of the nodes. It shares no code with the page. */

import type { Append } from "../../../actors/record.js";
import type { JournalLine } from "../../../runtime/api/cluster/journal.js";
import type { Card, Frame, Page, Story } from "./first-page.js";

/** `crashed` maps each node that has died in this situation to the epoch that has ended. `down` and `hung` hold at present. */
export type Truth = {
  lines: readonly JournalLine[];
  crashed: ReadonlyMap<string, number>;
  down: ReadonlySet<string>;
  hung: ReadonlySet<string>;
};

type Turn = Pick<JournalLine, "node" | "epoch" | "turn">;

const REPLICAS = ["n1", "n2", "n3"];
/** The record that a node must have written if its card says this. */
const KNOWLEDGE: readonly [RegExp, string][] = [
  [/^committed|: committed/, "committed"],
  [/^aborted/, "aborted"],
  [/in doubt|: prepared/, "prepared"],
];

const isBefore = (one: Turn, other: Turn) => (one.epoch - other.epoch || one.turn - other.turn) < 0;
const recordsIn = (lines: readonly JournalLine[]) => lines.flatMap(({ records }) => records);
const linesOf = (node: string, { lines }: Truth) => lines.filter((line) => line.node === node);
const namesIn = (text = "") => text.match(/\b[cn]\d\b/g) ?? [];

function has(appends: readonly Append[], txns: readonly string[], what: string): boolean {
  return appends.some(({ record }) => {
    const outcome = "outcome" in record ? [record.outcome, "outcome"] : [];
    return "txn" in record && txns.includes(record.txn) && [record.kind, ...outcome].includes(what);
  });
}

/** A prepare record holds its keys until the same node logs the outcome. */
export function lockedAfter(lines: readonly JournalLine[]): string[] {
  const locks = new Map<string, string[]>();
  for (const { record } of recordsIn(lines)) {
    if (record.kind === "prepared")
      locks.set(
        record.txn,
        record.writes.map(({ key }) => key),
      );
    if (record.kind === "concluded") locks.delete(record.txn);
  }
  return [...locks.values()].flat().sort();
}

/** Returns the first thing on a card that the node did not have after these lines. */
function cardError(
  { locks, log, isLogPartial, state }: Card,
  lines: readonly JournalLine[],
  hasCrashed: boolean,
): string | undefined {
  const [shown, held] = [(locks ?? "").split(", ").map((lock) => lock.replace(/: .*/, "")), lockedAfter(lines)];
  if (locks !== undefined && state !== "down" && String(shown.sort()) !== String(held))
    return `is drawn with the locks [${locks}], but held [${held}]`;
  if (log === undefined) return undefined;
  const written = recordsIn(lines).flatMap(({ record }) => ("txn" in record ? `${record.kind} ${record.txn}` : []));
  const drawn = log.map(({ kind, txn }) => `${kind} ${txn}`).slice(-2);
  if (drawn.length === 0) return isLogPartial || written.length === 0 ? undefined : "is drawn with an empty log";
  // A crash takes back unflushed records, and a replay skips those that later ones have replaced.
  const isRight = hasCrashed
    ? drawn.every((one) => written.includes(one))
    : String(written.slice(-drawn.length)) === String(drawn);
  return isRight ? undefined : `is drawn with the log [${drawn}], but had [${written.slice(-2)}]`;
}

/** Checks the headlines and the cards of a cluster that stands still. `txns` are the writes of the situation. */
export function presentErrors({ headlines, cards }: Page, txns: readonly string[], truth: Truth): string[] {
  const logOf = (node: string) => recordsIn(linesOf(node, truth));
  const isDecided = txns.every((txn) => has(recordsIn(truth.lines), [txn], "outcome"));
  const claims: [RegExp, (node: string) => boolean][] = [
    [/\b([cn]\d)(?:, which)? is down/g, (node) => truth.down.has(node)],
    [/\b([cn]\d)(?:, which)? is (?:paused|not answering)/g, (node) => truth.hung.has(node)],
    [/\b([cn]\d) (?:has|holds|knows) the decision/g, (node) => has(logOf(node), txns, "outcome")],
    [/((?:[cn]\d(?:, )?)+) ha(?:s|ve) voted yes/g, (node) => has(logOf(node), txns, "prepared")],
    [/for the vote of ([cn]\d)/g, (node) => !has(logOf(node), txns, "prepared")],
    [/([cn]\d) aborts the write/g, () => !isDecided],
    [/^Blocked: .* for ([cn]\d)/g, (node) => truth.down.has(node) || truth.hung.has(node)],
  ];
  const untrue = headlines.filter((text) =>
    claims.some(([words, holds]) => [...text.matchAll(words)].some(([, names]) => !namesIn(names).every(holds))),
  );
  const ofCards = cards
    .filter(({ lane }) => namesIn(lane).length > 0)
    .flatMap((card) => {
      const { lane, state, says } = card;
      const real = truth.down.has(lane) ? /down/ : truth.hung.has(lane) ? /silent/ : /up|blocked/;
      const lines = linesOf(lane, truth);
      const isWaitUntold = real.test("up") && lockedAfter(lines).length > 0 && !/waits for .*time/.test(says);
      const errors = [
        !real.test(state) && `is drawn as ${state}`,
        isWaitUntold && `does not say what it waits for: ${says}`,
        cardError(card, lines, lines.some(({ epoch }) => epoch > 1) || truth.down.has(lane)),
      ];
      return errors.flatMap((error) => (error ? `${lane} ${error}` : []));
    });
  return [...untrue.map((text) => `untrue headline: ${text}`), ...ofCards];
}

export function storyErrors({ txns, frames }: Story, truth: Truth): string[] {
  const all = frames.at(-1)?.steps ?? [];
  return frames.flatMap((frame, number) => {
    const earlier = frames[number - 1]?.steps ?? [];
    const ofCards = frame.cards.flatMap((card) => {
      const own = (steps: readonly Turn[]) => steps.filter(({ node }) => node === card.lane);
      const error =
        namesIn(card.lane).length > 0 &&
        frameError(card, txns, { earlier: own(earlier), shown: own(frame.steps), all: own(all) }, truth);
      return error ? `${card.lane} ${error}` : [];
    });
    return [...ofCards, ...captionErrors(frame, txns, truth)].map(
      (error) => `frame ${number} (${frame.caption}): ${error}`,
    );
  });
}

/** The steps of one node in a story: up to the previous frame, up to this one, and up to the last one. */
type Progress = Record<"earlier" | "shown" | "all", readonly Turn[]>;

/** A node that acts in a frame must be drawn as it was after that turn. Another node may be anywhere between two of its steps. */
function frameError(
  card: Card,
  txns: readonly string[],
  { earlier, shown, all }: Progress,
  truth: Truth,
): string | undefined {
  const lines = linesOf(card.lane, truth);
  const [last, next] = [shown.at(-1), all[shown.length]];
  const least = last ? lines.filter((line) => !isBefore(last, line)).length : 0;
  const beforeNext = next ? lines.filter((line) => isBefore(line, next)).length : lines.length;
  const most = shown.length > earlier.length ? least : Math.max(least, beforeNext);
  const past = recordsIn(lines.slice(0, least));
  const diedIn = truth.crashed.get(card.lane);
  if (card.state === "down" && (diedIn === undefined || next?.epoch === diedIn)) return "is drawn as down while it ran";
  if (card.state === "silent" && !truth.hung.has(card.lane)) return "is drawn as silent while it answered";
  const [, unknown] = KNOWLEDGE.find(([words, record]) => words.test(card.says) && !has(past, txns, record)) ?? [];
  if (unknown) return `says "${card.says}", but had no record "${unknown}"`;
  const hasCrashed = diedIn !== undefined || lines.some(({ epoch }) => epoch > 1);
  let error: string | undefined;
  for (let count = most; count >= least; count -= 1) {
    error = cardError(card, lines.slice(0, count), hasCrashed);
    if (error === undefined) break;
  }
  return error;
}

function captionErrors({ caption, cards, steps }: Frame, txns: readonly string[], truth: Truth): string[] {
  const isCommitted = has(recordsIn(truth.lines), txns, "committed");
  const arePrepared = REPLICAS.every((id) => has(recordsIn(steps.filter(({ node }) => node === id)), txns, "prepared"));
  const cardOf = (lane: string | undefined) => cards.find((card) => card.lane === lane);
  const [, voter, key = ""] = /At (\w+), "(.*?)" is locked by/.exec(caption) ?? [];
  const errors = [
    /commit point/.test(caption) && !(isCommitted && arePrepared) && "this is no commit point",
    /committed/.test(cardOf("client")?.says ?? "") &&
      !(isCommitted && arePrepared) &&
      "the client is told of a commit too early",
    voter !== undefined && !cardOf(voter)?.locks?.includes(key) && `${voter} is drawn without that lock`,
    / crashes/.test(caption) && cardOf(namesIn(caption)[0])?.state !== "down" && "the node is not drawn as down",
  ];
  return errors.flatMap((error) => error || []);
}
