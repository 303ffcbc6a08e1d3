/**
 * The register as one more actor of an explored cluster. Its letters may come late, again, or never, so it is out of reach
 * as often as can be; what it holds outlives everything. It forgets nothing: the explorer's network keeps every letter, and
 * an entry may go only when none is left that could write it again (REG5).
 */

import type { Claim } from "../../../actors/message.js";
import { Node } from "../../../actors/node.js";
import type { Decided, LogRecord } from "../../../actors/record.js";
import type { TxnId } from "../../../actors/transaction.js";
import { REGISTER, standing } from "../../../actors/two-phase/variants/register.js";
import { SETTINGS } from "../../../actors/waits/timeouts.js";
import { answersTo, claimIn } from "../deciding-store.js";
import type { Actor, Happening, Play, Turn } from "./actor.js";

/** An empty register. It has the shape of a node whose log holds the decisions, so that invariants see them too. */
export function emptyRegister(): Actor {
  const idle = new Node({ self: REGISTER, nodes: [], replicas: [], epoch: 1, settings: SETTINGS });
  const running = { core: { ...idle.snapshot(), peers: [] }, lazy: [], taken: [], resting: [] };
  return { node: REGISTER, disk: { epoch: 1, log: [], data: [] }, running };
}

/** REG2. Takes one letter, and answers with the decision that stands. */
export function takeLetter(register: Actor, happening: Happening, { decides, replicas }: Play): Turn {
  const turn: Turn = { actor: register, inputs: [], output: { records: [], writes: [], messages: [] }, sent: [] };
  if (happening.kind !== "letter") return turn;
  const { source, body } = happening;
  const claim = claimIn(source, body);
  if (!claim) return turn;
  const { disk } = register;
  const entry = entryIn(disk.log, claim.txn);
  const actor = entry ? register : { ...register, disk: { ...disk, log: [...disk.log, recordOf(claim)] } };
  const messages = decides
    ? answersTo(claim, entry, source, replicas)
    : [{ target: source, body: standing(entry, claim) }];
  return { actor, inputs: [{ kind: "message", source, body }], output: { ...turn.output, messages }, sent: messages };
}

function entryIn(log: readonly LogRecord[], txn: TxnId): Claim | undefined {
  const found = log.find((record): record is Decided => record.kind === "decided" && record.txn === txn);
  if (!found) return undefined;
  const { attempt, outcome, position, why } = found;
  return {
    kind: "claim",
    txn,
    attempt,
    coordinator: "",
    outcome,
    ...(position !== undefined && { position }),
    ...(why && { why }),
  };
}

function recordOf({ txn, attempt, outcome, position, why }: Claim): Decided {
  const about = { ...(position !== undefined && { position }), ...(why && { why }) };
  return { kind: "decided", txn, attempt, outcome, ...about, participants: [], fingerprint: 0, at: 0 };
}
