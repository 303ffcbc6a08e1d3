/** One vote that a person is asked for: the proposal, a countdown, and two buttons. */

import { useState } from "preact/hooks";
import type { Cast } from "../../../../runtime/api/cluster/ballots.js";
import type { Refusal } from "../../live/ask.js";
import { type Ballot, type BallotEntry, cast } from "../../live/ballots.js";
import { questionIn } from "../../live/questions.js";
import { may } from "../../live/session.js";
import { hrefOf } from "../../parts/route.js";
import { Alert, Text, visible } from "../../parts/text.js";
import { Heading, Origin } from "./question.js";

const SOON_MS = 10_000;

export function BallotCard({ ballot, voted }: { ballot: Ballot; voted(): void }) {
  const { txn, node, leftMs, askedAt, deadlineAt, operations, checks } = ballot;
  const [reason, setReason] = useState("");
  const [problem, setProblem] = useState<Refusal | undefined>(undefined);
  const question = checks.length === 0 ? questionIn(operations) : undefined;
  const vote = (choice: Cast["vote"], click: MouseEvent) => {
    // After a vote, the next ballot moves under the pointer. The second half of a double click must not answer it.
    if (click.detail > 1) return;
    void cast(node, txn, choice, choice === "abort" ? reason : "").then(voted, setProblem);
  };
  return (
    <article class="card ballot" data-txn={txn} data-node={node}>
      <header>
        <Heading question={question} txn={txn} />
        <span class={leftMs < SOON_MS ? "bad" : "faint"} role="timer">
          Timeout in {Math.ceil(leftMs / 1000)} s, which counts as Abort
        </span>
      </header>
      <progress max={deadlineAt - askedAt} value={leftMs} aria-label="Time left" />
      <Origin question={question} askedAt={askedAt} />
      {!question && <Contents ballot={ballot} />}
      <Alert class="bad">{problem?.message}</Alert>
      <p>
        Participant <strong>{visible(node)}</strong> waits for {may("castVote") ? "your vote" : "an admin to vote"}.{" "}
        <a href={hrefOf("transactions", txn)}>See the messages</a>
      </p>
      {may("castVote") && (
        <div class="filters choice">
          <button type="button" class="strong" onClick={(click) => vote("commit", click)}>
            Commit
          </button>
          <button type="button" onClick={(click) => vote("abort", click)}>
            Abort
          </button>
          <input
            class="reason"
            aria-label="Reason for an abort"
            placeholder="Reason for an abort (optional, public)"
            maxLength={1000}
            value={reason}
            onInput={({ currentTarget }) => setReason(currentTarget.value)}
          />
        </div>
      )}
    </article>
  );
}

/** A transaction that is more than one text is shown as its operations. */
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
