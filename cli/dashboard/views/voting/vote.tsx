/** Votes by people: a page for each participant, and one for proposals. */

import type { NodeStatus } from "../../../../runtime/api/cluster/status.js";
import type { Validator } from "../../../../runtime/api/operations.js";
import { part, type Refusal, tell } from "../../live/ask.js";
import { ballots, useBallots } from "../../live/ballots.js";
import { cluster, hurry } from "../../live/cluster.js";
import { usePolled } from "../../live/polled.js";
import { type Answered, readAnswered } from "../../live/questions.js";
import { may } from "../../live/session.js";
import { confirm } from "../../parts/confirm.js";
import { hrefOf } from "../../parts/route.js";
import { Text } from "../../parts/text.js";
import { BallotCard } from "./ballot.js";
import { Adopted, ProposalForm } from "./proposals.js";
import { QuestionCard } from "./question.js";

/** Counts the ballots that wait for people. */
export function openBallots(): number {
  const asking = cluster.value?.nodes.filter(({ validator }) => isPerson(validator)) ?? [];
  return asking.reduce((sum, { details }) => sum + (details?.considering ?? 0), 0);
}

const EVERY_MS = 800;

export function VoteView({ subject }: { subject: string | undefined }) {
  const problem = useBallots();
  const read = () => readAnswered(subject);
  const { answer = [], again } = usePolled<Answered[]>(read, `answered ${subject}`, EVERY_MS);
  const voters = (cluster.value?.nodes ?? []).filter(({ role }) => role !== "coordinator");
  return (
    <section>
      {problem && (
        <p class="notice bad">
          <Text>{problem.text}</Text>
        </p>
      )}
      {subject === undefined ? (
        <Proposer voters={voters} asked={() => setTimeout(again, SOON_MS)} />
      ) : (
        <Participant node={subject} voters={voters} voted={() => setTimeout(again, SOON_MS)} />
      )}
      <Answers answered={answer} node={subject} />
      <Adopted />
    </section>
  );
}

/** After a question or a vote its effects are on their way. */
const SOON_MS = 80;

/** One that waits for the person of this page stands above them. */
function Answers({ answered, node }: { answered: readonly Answered[]; node: string | undefined }) {
  const waits = (txn: string) => ballots.value.some((ballot) => ballot.txn === txn && ballot.node === node);
  const shown = answered.filter(({ txn }) => !waits(txn));
  if (shown.length === 0) return null;
  return (
    <>
      <h2>Latest questions</h2>
      {shown.map((asked) => (
        <QuestionCard key={asked.txn} asked={asked} {...(node !== undefined && { node })} />
      ))}
    </>
  );
}

type Voters = { voters: readonly NodeStatus[] };

function Proposer({ voters, asked }: Voters & { asked(): void }) {
  const people = voters.filter(({ validator }) => isPerson(validator));
  return (
    <>
      <div class="head">
        <h1>Vote</h1>
        <p class="faint">Ask everybody. The text is kept only if all commit.</p>
      </div>
      {may("transact") && <ProposalForm asked={asked} />}
      <h2>Who votes</h2>
      {people.length === 0 && (
        <p class="faint">
          Nodes vote yes by themselves. Let one ask a person, and open its page on that person's screen.
        </p>
      )}
      <div class="wide narrow">
        <table class="voters">
          <tbody>
            {voters.map((node) => (
              <Voter key={node.id} node={node} />
            ))}
          </tbody>
        </table>
      </div>
    </>
  );
}

function Voter({ node: { id, validator } }: { node: NodeStatus }) {
  const waiting = ballots.value.filter(({ node }) => node === id).length;
  return (
    <tr>
      <th scope="row">
        <a href={hrefOf("vote", id)}>
          <Text>{id}</Text>
        </a>
      </th>
      <td>
        {isPerson(validator) ? "a person" : <Text>{ruleText(validator)}</Text>}
        {waiting > 0 && <span class="warn"> ({waiting} waiting)</span>}
      </td>
      <td>
        <PersonButton id={id} validator={validator} />
      </td>
    </tr>
  );
}

function Participant({ node, voters, voted }: Voters & { node: string; voted(): void }) {
  const found = voters.find(({ id }) => id === node);
  const mine = ballots.value.filter((ballot) => ballot.node === node);
  return (
    <>
      <div class="head">
        <a href={hrefOf("vote")}>Vote</a>
        <h1>
          The person at <Text>{node}</Text>
        </h1>
        {found && isPerson(found.validator) && <PersonButton id={node} validator={found.validator} />}
      </div>
      {cluster.value && !found && <p class="notice bad">There is no such node that votes.</p>}
      {found && !isPerson(found.validator) && (
        <p class="notice warn">
          <Text>{`${node} asks nobody: it ${ruleText(found.validator)}.`}</Text>{" "}
          <PersonButton id={node} validator={found.validator} />
        </p>
      )}
      {mine.map((ballot) => (
        <BallotCard key={ballot.txn} ballot={ballot} voted={voted} />
      ))}
      {mine.length === 0 && <p class="empty">Nothing waits for you.</p>}
    </>
  );
}

function isPerson(validator: Validator | undefined): boolean {
  return validator?.rule === "person";
}

function ruleText(validator: Validator | undefined): string {
  const { rule } = validator ?? { rule: "always" };
  return rule === "always" ? "votes yes to everything" : `votes by the rule ${rule}`;
}

/** Names the rule that ends before it is changed. */
function PersonButton({ id, validator }: { id: string; validator: Validator | undefined }) {
  if (!may("validate")) return null;
  const person = isPerson(validator);
  const rule = person ? "always" : "person";
  const act = async () => {
    await tell(`v1/nodes/${part(id)}/validator`, "validator", { rule }, "PUT");
    hurry();
  };
  const before = validator?.rule ?? "always";
  const ask = () =>
    confirm({
      title: person ? `Stop asking a person at ${id}?` : `Ask a person at ${id}?`,
      body: <p>{person ? "What waits already still waits." : `It ${ruleText(validator)}; that ends.`}</p>,
      yes: person ? "Vote without a person" : "Ask a person",
      act,
    });
  const quick = () => void act().catch((error: Refusal) => alertOf(error));
  return (
    <button type="button" onClick={before === "always" || person ? quick : ask}>
      {person ? "Vote without a person" : "Ask a person"}
    </button>
  );
}

function alertOf({ text }: Refusal): void {
  confirm({
    title: "That was refused",
    body: <Text>{text}</Text>,
    yes: "OK",
    act: async () => undefined,
  });
}
