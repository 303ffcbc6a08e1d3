/** Votes by people: the ballots of all participants with a form for proposals, or the ballots of one participant. */

import type { NodeStatus } from "../../../../runtime/api/cluster/status.js";
import type { Validator } from "../../../../runtime/api/operations.js";
import { part, type Refusal, tell } from "../../live/ask.js";
import { ballots, useBallots } from "../../live/ballots.js";
import { cluster, hurry } from "../../live/cluster.js";
import { usePolled } from "../../live/polled.js";
import { type Answered, readAnswered } from "../../live/questions.js";
import { may } from "../../live/session.js";
import { ballotsAt } from "../../live/states.js";
import { confirm } from "../../parts/confirm.js";
import { hrefOf } from "../../parts/route.js";
import { Text } from "../../parts/text.js";
import { BallotCard } from "./ballot.js";
import { Adopted, ProposalForm } from "./proposals.js";
import { QuestionCard } from "./question.js";

/** Counts the ballots that wait for people. */
export function openBallots(): number {
  return (cluster.value?.nodes ?? []).reduce((sum, node) => sum + ballotsAt(node), 0);
}

const EVERY_MS = 800;

export function VoteView({ subject }: { subject: string | undefined }) {
  const problem = useBallots();
  const read = () => readAnswered(subject);
  const { answer = [], again } = usePolled<Answered[]>(read, `answered ${subject}`, EVERY_MS);
  const voters = (cluster.value?.nodes ?? []).filter(({ role }) => role !== "coordinator");
  const reload = (): void => void setTimeout(again, SOON_MS);
  const waiting = ballots.value.filter(({ node }) => subject === undefined || node === subject);
  return (
    <section>
      {problem && (
        <p class="notice bad">
          <Text>{problem.text}</Text>
        </p>
      )}
      {subject === undefined ? (
        <div class="head">
          <h1>Vote</h1>
          <p class="faint">A proposal commits only if every participant votes Commit.</p>
        </div>
      ) : (
        <Participant node={subject} voters={voters} />
      )}
      {waiting.map((ballot) => (
        <BallotCard key={`${ballot.node} ${ballot.txn}`} ballot={ballot} voted={reload} />
      ))}
      {waiting.length === 0 && <p class="card empty">No ballot is waiting.</p>}
      {subject === undefined && <Proposer voters={voters} asked={reload} />}
      <Answers answered={answer} node={subject} />
      <Adopted />
    </section>
  );
}

/** After a question or a vote its effects are on their way. */
const SOON_MS = 80;

/** Leaves out a proposal whose ballot is shown above, on the page of its participant. */
function Answers({ answered, node }: { answered: readonly Answered[]; node: string | undefined }) {
  const waits = (txn: string) => ballots.value.some((ballot) => ballot.txn === txn && ballot.node === node);
  const shown = answered.filter(({ txn }) => !waits(txn));
  if (shown.length === 0) return null;
  return (
    <>
      <h2>Recent proposals</h2>
      {shown.map((asked) => (
        <QuestionCard key={asked.txn} asked={asked} {...(node !== undefined && { node })} />
      ))}
    </>
  );
}

type Voters = { voters: readonly NodeStatus[] };

function Proposer({ voters, asked }: Voters & { asked(): void }) {
  return (
    <>
      {may("transact") && (
        <>
          <p>
            <a href="room">Open the room</a> to chat and vote with a group, with one person as the coordinator.
          </p>
          <h2>New proposal</h2>
          <ProposalForm asked={asked} />
        </>
      )}
      <h2>Participants</h2>
      <p class="faint">
        A participant that asks a person gets a ballot for every write. Its name links to its ballots.
      </p>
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
  return (
    <tr>
      <th scope="row">
        <a href={hrefOf("vote", id)}>
          <Text>{id}</Text>
        </a>
      </th>
      <td>{ruleText(validator)}</td>
      <td>
        <PersonButton id={id} validator={validator} />
      </td>
    </tr>
  );
}

function Participant({ node, voters }: Voters & { node: string }) {
  const found = voters.find(({ id }) => id === node);
  return (
    <>
      <div class="head">
        <a href={hrefOf("vote")}>Vote</a>
        <h1>
          Participant <Text>{node}</Text>
        </h1>
        {found && isPerson(found.validator) && <PersonButton id={node} validator={found.validator} />}
      </div>
      {cluster.value && !found && <p class="notice bad">The cluster has no participant with this name.</p>}
      {found && !isPerson(found.validator) && (
        <p class="notice warn">
          <Text>{`${node} gets no ballots, because it ${ruleText(found.validator)}.`}</Text>{" "}
          <PersonButton id={node} validator={found.validator} />
        </p>
      )}
    </>
  );
}

function isPerson(validator: Validator | undefined): boolean {
  return validator?.rule === "person";
}

function ruleText(validator: Validator | undefined): string {
  const { rule } = validator ?? { rule: "always" };
  if (rule === "person") return "asks a person";
  return rule === "always" ? "votes automatically" : `votes by the rule ${rule}`;
}

/** Asks for confirmation only if the person would replace a rule, such as a minimum. */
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
      title: `Ask a person at ${id}?`,
      body: <p>{`${id} ${ruleText(validator)}. The person replaces that rule.`}</p>,
      yes: "Ask a person",
      act,
    });
  const quick = () => void act().catch((error: Refusal) => alertOf(error));
  return (
    <button type="button" onClick={before === "always" || person ? quick : ask}>
      {person ? "Vote automatically" : "Ask a person"}
    </button>
  );
}

function alertOf({ text }: Refusal): void {
  confirm({
    title: "The validator was not changed",
    body: <Text>{text}</Text>,
    yes: "OK",
    act: async () => undefined,
  });
}
