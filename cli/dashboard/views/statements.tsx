/** A line for statements of the prompt, and what they answered. */

import { signal } from "@preact/signals";
import { useState } from "preact/hooks";
import { type Refusal, tell } from "../live/ask.js";
import { hurry } from "../live/cluster.js";
import { LinesField } from "../parts/fields.js";
import { Lines } from "../parts/text.js";

type Ran = { number: number; text: string; answer: string; good: boolean };

const REMEMBERED = 50;

/** Statements that ran since the page was opened, oldest first. */
const ran = signal<readonly Ran[]>([]);

const text = signal("");

export function StatementLine() {
  const [busy, setBusy] = useState(false);
  const [back, setBack] = useState(0);
  const run = async (event: Event) => {
    event.preventDefault();
    if (text.value.trim() === "") return;
    setBusy(true);
    remember(text.value, await answerTo(text.value));
    setBusy(false);
    text.value = "";
    setBack(0);
    hurry();
    document.querySelector<HTMLElement>(".line textarea")?.focus();
  };
  const recall = (event: KeyboardEvent & { currentTarget: HTMLTextAreaElement }) => {
    const step = event.key === "ArrowUp" ? 1 : event.key === "ArrowDown" ? -1 : 0;
    const place = Math.max(0, Math.min(ran.value.length, back + step));
    const caret = event.currentTarget.selectionStart;
    // The arrows move through the lines of the text before they move through the history.
    if (step === 0 || (step > 0 ? text.value.slice(0, caret) : text.value.slice(caret)).includes("\n")) return;
    event.preventDefault();
    setBack(place);
    text.value = place === 0 ? "" : (ran.value.at(-place)?.text ?? "");
  };
  return (
    <>
      <form class="line" onSubmit={run}>
        <LinesField
          class="mono"
          aria-label="Statements"
          placeholder="put a 1; get a — help shows all"
          autocomplete="off"
          spellcheck={false}
          value={text.value}
          change={(typed) => {
            text.value = typed;
          }}
          onKeyDown={recall}
        />
        <button type="submit" class="strong" disabled={busy}>
          Run
        </button>
      </form>
      <Answers />
    </>
  );
}

function Answers() {
  return (
    <div class="ran" aria-live="polite">
      {ran.value.toReversed().map(({ number, text: typed, answer, good }) => (
        <div key={number} class="answer">
          <Lines class="faint">{`› ${typed}`}</Lines>
          <Lines class={good ? undefined : "bad"}>{answer}</Lines>
        </div>
      ))}
    </div>
  );
}

function remember(text: string, { answer, good }: Omit<Ran, "number" | "text">): void {
  const number = (ran.value.at(-1)?.number ?? 0) + 1;
  ran.value = [...ran.value.slice(1 - REMEMBERED), { number, text, answer, good }];
}

async function answerTo(text: string): Promise<Omit<Ran, "number" | "text">> {
  try {
    const body = { text, interactive: true, byLine: true };
    const { text: answer, code } = await tell<{ text: string; code: number }>("v1/statements", "statement", body);
    return { answer: answer.trimEnd(), good: code === 0 };
  } catch (error) {
    return { answer: (error as Refusal).text, good: false };
  }
}
