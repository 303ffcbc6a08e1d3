/** One vote that a person is asked for: the question, a countdown, and two buttons. */

import { useState } from "preact/hooks";
import type { Cast } from "../../../../runtime/api/cluster/ballots.js";
import type { Refusal } from "../../live/ask.js";
import { type Ballot, type BallotEntry, cast } from "../../live/ballots.js";
import { questionIn } from "../../live/questions.js";
import { may } from "../../live/session.js";
import { hrefOf } from "../../parts/route.js";
import { Alert, Text } from "../../parts/text.js";
import { Heading, Origin } from "./question.js";

const SOON_MS = 10_000;

export function BallotCard({ ballot, voted }: { ballot: Ballot; voted(): void }) {
  const { txn, node, leftMs, askedAt, deadlineAt, operations, checks } = ballot;
  const [reason, setReason] = useState("");
  const [problem, setProblem] = useState<Refusal | undefined>(undefined);
  const question = checks.length === 0 ? questionIn(operations) : undefined;
  const vote = (choice: Cast["vote"]) => {
    void cast(node, txn, choice, choice === "abort" ? reason : "").then(voted, setProblem);
  };
  return (
    <article class="card ballot" data-txn={txn}>
      <header>
        <Heading question={question} txn={txn} />
        <span class={leftMs < SOON_MS ? "bad" : "faint"} role="timer">
          {Math.ceil(leftMs / 1000)} s left, then it is a no
        </span>
      </header>
      <progress max={deadlineAt - askedAt} value={leftMs} aria-label="Time left" />
      <Origin question={question} askedAt={askedAt} />
      {!question && <Contents ballot={ballot} />}
      <Alert class="bad">{problem?.message}</Alert>
      <div class="filters choice" hidden={!may("castVote")}>
        <button type="button" class="strong" onClick={() => vote("commit")}>
          Commit
        </button>
        <button type="button" onClick={() => vote("abort")}>
          Abort
        </button>
        <input
          class="reason"
          aria-label="Why not"
          placeholder="why not (all can read this)"
          maxLength={1000}
          value={reason}
          onInput={({ currentTarget }) => setReason(currentTarget.value)}
        />
        <a href={hrefOf("transactions", txn)}>What the nodes say to each other</a>
      </div>
    </article>
  );
}

/** Anything but a question is shown as operations. */
function Contents({ ballot: { operations, checks } }: { ballot: Ballot }) {
  return (
    <ul>
      {operations.map((entry) => (
        <li key={nameOf(entry)}>
          <Text>{entryText(entry)}</Text>
        </li>
      ))}
      {checks.map((entry, place) => (
        <li key={`${place}`} class="faint">
          <Text>{`only if ${entryText(entry)}`}</Text>
        </li>
      ))}
    </ul>
  );
}

function nameOf({ key, path }: BallotEntry): string {
  const name = key ?? path;
  return typeof name === "string" ? name : JSON.stringify(name);
}

function entryText({ op, is, key, path, ...rest }: BallotEntry): string {
  const [first, ...others] = Object.values(rest);
  const left = first === undefined ? "" : ` ${JSON.stringify(others.length === 0 ? first : rest)}`;
  const what = key === undefined && path === undefined ? "" : ` ${nameOf({ key, path } as BallotEntry)}`;
  return `${op ?? ""}${what}${is === undefined ? "" : ` ${is}`}${left}`.trim();
}
