/** Puts a question to the vote, and lists the texts that were adopted. */

import { useState } from "preact/hooks";
import { ask, Refusal, tell } from "../../live/ask.js";
import { textbook } from "../../live/cluster.js";
import { usePolled } from "../../live/polled.js";
import { operationsFor, TEXTS } from "../../live/questions.js";
import { session } from "../../live/session.js";
import { type Shown, valueText } from "../../parts/key.js";
import { recall, remember } from "../../parts/remembered.js";
import { Alert, Text } from "../../parts/text.js";

const ADOPTED_EVERY_MS = 2000;
const PATIENCES = { "20 s": 20_000, "1 min": 60_000, "5 min": 300_000, "10 min": 600_000 } as const;
/** Who asked last on this page is likely to ask again. */
const STORED = "name";

export function ProposalForm({ asked }: { asked(): void }) {
  const [text, setText] = useState("");
  const [name, setName] = useState("");
  const [by, setBy] = useState(recall(STORED) ?? session.value?.name ?? "");
  const [deadlineMs, setDeadline] = useState<number>(PATIENCES["1 min"]);
  const [problem, setProblem] = useState<Refusal | undefined>(undefined);
  const submit = (event: Event) => {
    event.preventDefault();
    remember(STORED, by);
    setProblem(undefined);
    void propose({ text, name: name.trim(), by: by.trim(), deadlineMs }).catch(setProblem);
    setText("");
    setName("");
    asked();
  };
  return (
    <form class="card" onSubmit={submit}>
      <p class="line">
        <Field label="Question" hint="Shall we paint the roof blue?" value={text} change={setText} required />
        <button type="submit" class="strong">
          Ask
        </button>
      </p>
      <p class="filters">
        <span class="named">
          <span class="faint">you are</span>
          <Field label="Your name" hint="ann" value={by} change={setBy} />
        </span>
        <span class="named">
          <span class="faint">kept as</span>
          <Field label="Name of the text" hint="roof" value={name} change={setName} />
        </span>
        <Patience ms={deadlineMs} change={setDeadline} />
      </p>
      <Alert>{problem?.text}</Alert>
    </form>
  );
}

function Patience({ ms: chosen, change }: { ms: number; change(ms: number): void }) {
  return (
    <label>
      <span class="faint">everybody has</span>
      <select value={chosen} onChange={({ currentTarget }) => change(Number(currentTarget.value))}>
        {Object.entries(PATIENCES).map(([span, ms]) => (
          <option key={ms} value={ms}>
            {span}
          </option>
        ))}
      </select>
    </label>
  );
}

type FieldProps = { label: string; hint: string; value: string; change(value: string): void; required?: boolean };

function Field({ label, hint, value, change, required = false }: FieldProps) {
  return (
    <input
      aria-label={label}
      placeholder={hint}
      required={required}
      value={value}
      onInput={({ currentTarget }) => change(currentTarget.value)}
    />
  );
}

type Proposed = { text: string; name: string; by: string; deadlineMs: number };

/** People may take long to vote, so the outcome is read from the list, not awaited. Rejects for bad input alone. */
async function propose({ text, name, by, deadlineMs }: Proposed): Promise<void> {
  const operations = operationsFor({ text, name: name || nameFor(text), by });
  try {
    await tell("v1/transactions", "transaction", { ...textbook(), deadlineMs, operations });
  } catch (error) {
    if (error instanceof Refusal && (error.code === "invalid" || error.code === "too-large")) throw error;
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

/** Lists the adopted texts, as the cluster has them. */
export function Adopted() {
  const read = () => ask<Page>("v1/scan", { prefix: TEXTS, read: "committed" });
  const { answer } = usePolled(read, "adopted", ADOPTED_EVERY_MS);
  const entries = answer?.entries ?? [];
  return (
    <>
      <h2>Adopted</h2>
      {entries.length === 0 && <p class="faint">Nothing yet: a text is kept when all commit.</p>}
      {entries.length > 0 && (
        <div class="wide narrow">
          <table class="adopted">
            <tbody>
              {entries.map(({ key, ...shown }) => (
                <tr key={String(key)}>
                  <th scope="row">
                    <Text>{String(key).slice(TEXTS.length)}</Text>
                  </th>
                  <td>
                    <Text>{typeof shown.value === "string" ? shown.value : valueText(shown)}</Text>
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </>
  );
}
