/** The form for a new proposal, and the list of committed proposals. */

import { useState } from "preact/hooks";
import { ask, Refusal, tell } from "../../live/ask.js";
import { textbook } from "../../live/cluster.js";
import { usePolled } from "../../live/polled.js";
import { operationsFor, TEXTS } from "../../live/questions.js";
import { session } from "../../live/session.js";
import { LinesField, type LinesProps } from "../../parts/fields.js";
import { type Shown, valueText } from "../../parts/key.js";
import { recall, remember } from "../../parts/remembered.js";
import { Alert, Lines, Text } from "../../parts/text.js";

const ADOPTED_EVERY_MS = 2000;
const TIMEOUTS = { "20 s": 20_000, "1 min": 60_000, "5 min": 300_000, "10 min": 600_000 } as const;
/** Who asked last on this page is likely to ask again. */
const STORED = "name";

export function ProposalForm({ asked }: { asked(): void }) {
  const [text, setText] = useState("");
  const [name, setName] = useState("");
  const [by, setBy] = useState(recall(STORED) ?? session.value?.name ?? "");
  const [deadlineMs, setDeadline] = useState<number>(TIMEOUTS["1 min"]);
  const [problem, setProblem] = useState<Refusal | undefined>(undefined);
  const submit = (event: Event) => {
    event.preventDefault();
    remember(STORED, by);
    setProblem(undefined);
    void propose({ text, name: name.trim(), by: by.trim(), deadlineMs }).catch((error: Refusal) => {
      setProblem(error);
      setText((typed) => typed || text);
      setName((typed) => typed || name);
    });
    setText("");
    setName("");
    asked();
  };
  return (
    <form class="card" onSubmit={submit}>
      <div class="proposal-fields">
        <Field label="Proposal" placeholder="Paint the roof blue" value={text} change={setText} required />
        <Field label="Proposer" placeholder="optional" value={by} change={setBy} />
        <Field label="Key" placeholder="optional" value={name} change={setName} />
        <label>
          Timeout
          <select value={deadlineMs} onChange={({ currentTarget }) => setDeadline(Number(currentTarget.value))}>
            {Object.entries(TIMEOUTS).map(([span, ms]) => (
              <option key={ms} value={ms}>
                {span}
              </option>
            ))}
          </select>
        </label>
        <button type="submit" class="strong">
          Propose
        </button>
      </div>
      <Alert>{problem?.text}</Alert>
    </form>
  );
}

function Field({ label, ...field }: LinesProps & { label: string }) {
  return (
    <label htmlFor={label}>
      {label}
      <LinesField id={label} {...field} />
    </label>
  );
}

type Proposed = { text: string; name: string; by: string; deadlineMs: number };

/** People may take long to vote, so the outcome is read from the list, not awaited. A vote against it is no failure. */
async function propose({ text, name, by, deadlineMs }: Proposed): Promise<void> {
  const operations = operationsFor({ text, name: name || nameFor(text), by });
  try {
    await tell("v1/transactions", "transaction", { ...textbook(), deadlineMs, operations }, "POST", 2 * deadlineMs);
  } catch (error) {
    if (!(error instanceof Refusal && error.code === "vetoed")) throw error;
  }
}

const NAME_MOST = 24;

/** `shall-we-paint-the-3f2`: its first words, and something that is new each time. */
function nameFor(text: string): string {
  const words = text.toLowerCase().match(/[\p{L}\p{N}]+/gu) ?? [];
  const start = words.join("-").slice(0, NAME_MOST);
  return `${start}-${Math.random().toString(16).slice(2, 5)}`;
}

type Page = { entries: (Shown & { key: unknown })[] };

/** Lists the committed proposals, as the cluster stores them. */
export function Adopted() {
  const read = () => ask<Page>("v1/scan", { prefix: TEXTS, read: "committed" });
  const { answer } = usePolled(read, "adopted", ADOPTED_EVERY_MS);
  const entries = answer?.entries ?? [];
  if (entries.length === 0) return null;
  return (
    <>
      <h2>Committed proposals</h2>
      <div class="wide narrow">
        <table class="adopted">
          <tbody>
            {entries.map(({ key, ...shown }) => (
              <tr key={String(key)}>
                <th scope="row">
                  <Text>{String(key).slice(TEXTS.length)}</Text>
                </th>
                <td>
                  <Lines class="proposal">{typeof shown.value === "string" ? shown.value : valueText(shown)}</Lines>
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </>
  );
}
