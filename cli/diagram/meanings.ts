/** Explains messages, records and phases of the protocols, each in a sentence, where it is pointed at. */

import type { Item } from "./drawing.js";

/** What one says to another by it. */
const MESSAGES: Readonly<Record<string, string>> = {
  begin: "A client asks the coordinator to run this transaction.",
  prepare: "The coordinator asks for a vote: can you commit this, whatever happens?",
  vote: "A yes is a promise to commit when told so. One no is enough to abort.",
  decide: "It tells the outcome. Who hears it unlocks its keys.",
  claim: "It asks the register to keep this decision. The first one that arrives stands.",
  ack: "It has the outcome on disk, and will not ask again.",
  outcome: "The answer to the client.",
  ask: "A client asks how it ended.",
  inquire: "It has promised and hears nothing, so it asks how this ended.",
  undecided: "It does not know either. That helps nobody: to have voted yes is no information.",
  precommit: "All voted yes. Everybody learns that before anybody commits.",
  "precommit-ack": "It knows that all voted yes, also after a crash.",
  "state-request": "A survivor has taken the lead, and asks what the others know.",
  "state-report": "What it knows: uncertain, pre-committed, or the outcome.",
  consult: "It has failed, or suspects the coordinator, and asks how this ended.",
  recovering: "It is still finding out what happened while it was down.",
  consider: "It asks a person or a rule outside of the node for its vote.",
  verdict: "The answer of that person or rule.",
};

const RECORDS: Readonly<Record<string, string>> = {
  prepared: "The promise: it holds after any crash, and keeps the keys locked.",
  precommitted: "It knows that all voted yes.",
  claimed: "It is going to ask the register to commit, and will ask again after a crash.",
  decided: "The decision. A commit counts from the moment at which this is on disk.",
  concluded: "It has the outcome, and the data of a commit. Its keys are free.",
  ended: "All have acknowledged, so nobody will ask about it any more.",
  regrouped: "It takes some for dead and goes on with the others, or a new round has begun.",
  forced: "A person decided in place of the coordinator.",
  mismatched: "What a person forced was wrong.",
};

const PHASES: Readonly<Record<string, string>> = {
  working: "It works on the transaction and has promised nothing.",
  prepared: "It has promised, so it can neither commit nor abort alone. Its keys are locked.",
  precommitted: "It knows that all voted yes. Survivors would commit.",
  committed: "It has committed.",
  aborted: "It has aborted.",
  ended: "It is over everywhere.",
};

const LIVES: Readonly<Record<string, string>> = {
  up: "It has read its log, and goes on where it was.",
  starting: "It reads its log, to know what it had promised.",
  "catching-up": "It gets from the others what it has missed.",
  silent: "It may be dead, slow or cut off: nobody can tell which.",
};

export function meaningOf(item: Item): string {
  switch (item.is) {
    case "message":
      return MESSAGES[item.of.body.kind] ?? "";
    case "record":
      return RECORDS[item.of.record.kind] ?? "";
    case "phase":
      return PHASES[item.of.phase] ?? "";
    case "wait":
      return `It has promised to commit, and only ${item.of.missing} knows whether that was decided. Its keys stay locked.`;
    case "life":
      return LIVES[item.of.state] ?? "What it had not forced to disk is lost.";
    case "fold":
      return "These rows say nothing new.";
  }
}
