/** A proposal with its proposer, the vote of each participant, and its outcome. */

import { listed } from "../../../../runtime/support/text.js";
import { outcomeText } from "../../../diagram/terms.js";
import type { Answered, Question, Vote } from "../../live/questions.js";
import { hrefOf } from "../../parts/route.js";
import { Lines, Text } from "../../parts/text.js";
import { Learned } from "../learned.js";

const TONES = { committed: "good", aborted: "bad", undecided: "warn" } as const;

/** With the votes of all; `node` is the one whose person looks on. */
export function QuestionCard({ asked, node }: { asked: Answered; node?: string }) {
  const { txn, question, votes, end, askedAt } = asked;
  const own = votes.find((vote) => vote.node === node);
  return (
    <article class="card question" data-txn={txn} data-outcome={end.outcome}>
      <header>
        <Heading question={question} txn={txn} />
        <span class={`mark ${TONES[end.outcome]}`}>
          {outcomeText(
            end.outcome,
            votes.some(({ said }) => said === "yes"),
          )}
        </span>
      </header>
      <Origin question={question} askedAt={askedAt} />
      {own?.said === "missed" && (
        <p class="notice warn" role="status">
          You missed this vote. A timeout counts as Abort.
        </p>
      )}
      <p class="chips">
        {votes.map((vote) => (
          <Chip key={vote.node} vote={vote} isOpen={end.outcome === "undecided"} isOwn={vote.node === node} />
        ))}
      </p>
      <p class="faint">
        <Text most={2000}>{resultOf(asked)}</Text> <a href={hrefOf("transactions", txn)}>See the messages</a>
      </p>
      <Learned sentences={end.learned} />
    </article>
  );
}

export function Heading({ question, txn }: { question: Question | undefined; txn: string }) {
  return <h2 class="asks">{question ? <Lines class="proposal">{question.text}</Lines> : <Text>{txn}</Text>}</h2>;
}

export function Origin({ question, askedAt }: { question: Question | undefined; askedAt: number }) {
  return (
    <p class="faint origin">
      Proposed{" "}
      {question?.by !== undefined && (
        <>
          by <Text>{question.by}</Text>{" "}
        </>
      )}
      at {new Date(askedAt).toLocaleTimeString("en-GB")}
      {question && (
        <>
          , for the key <Text>{question.key}</Text>
        </>
      )}
    </p>
  );
}

/** Explains the outcome by the votes. The diagram's sentence is used only if the votes do not explain it. */
function resultOf({ votes, end }: Answered): string {
  const those = (said: Vote["said"]) => votes.filter((vote) => vote.said === said).map(({ node }) => node);
  const [against, missed, waiting] = [those("no"), those("missed"), those("nothing")];
  if (end.blocked) return end.sentence;
  if (end.outcome === "committed") return "No participant voted Abort.";
  if (end.outcome === "undecided") return waiting.length > 0 ? `Waiting for ${listed(waiting)} to vote.` : end.sentence;
  if (against.length > 0) return `${listed(against)} voted Abort.`;
  return missed.length > 0 ? `${listed(missed)} did not vote before the timeout.` : end.sentence;
}

const SAYS: Record<Vote["said"], [word: string, tone: string]> = {
  yes: ["commit", "good"],
  no: ["abort", "bad"],
  missed: ["timed out", "warn"],
  nothing: ["", "faint"],
};

function Chip({ vote: { node, said, reason }, isOpen, isOwn }: { vote: Vote; isOpen: boolean; isOwn: boolean }) {
  const [word, tone] = SAYS[said];
  return (
    <span class="chip" data-vote={`${node} ${said}`}>
      <Text>{node}</Text> {isOwn && "(you) "}
      <span class={tone}>{word || (isOpen ? "has not voted yet" : "did not vote")}</span>
      {said === "no" && reason !== undefined && (
        <>
          : <Text>{reason}</Text>
        </>
      )}
    </span>
  );
}
