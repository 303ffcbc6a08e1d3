/** A line for statements of the prompt, and what they answered. */

import { signal } from "@preact/signals";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { type Refusal, tell } from "../live/ask.js";
import { hurry } from "../live/cluster.js";
import { confirm } from "../parts/confirm.js";
import { LinesField } from "../parts/fields.js";
import { Lines, visible } from "../parts/text.js";

type Ran = { number: number; text: string; answer: string; good: boolean };
type Answer = { text: string; code: number; question?: string };

const REMEMBERED = 50;

/** Statements that ran since the page was opened, oldest first. */
const ran = signal<readonly Ran[]>([]);

const text = signal("");
/** What was typed before the arrows went into the history. */
let draft = "";

export function StatementLine() {
  const [busy, setBusy] = useState(false);
  const [back, setBack] = useState(0);
  const run = async (event: Event) => {
    event.preventDefault();
    const typed = text.value;
    if (typed.trim() === "") return;
    [text.value, draft] = ["", ""];
    setBack(0);
    setBusy(true);
    await execute(typed).catch((error: Refusal) => giveBack(typed, error));
    setBusy(false);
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
    text.value = place === 0 ? draft : (ran.value.at(-place)?.text ?? "");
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
            if (back === 0) draft = typed;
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
  const box = useRef<HTMLDivElement>(null);
  // The newest answer comes first, and its last lines say how it has ended.
  useLayoutEffect(() => {
    box.current?.scrollTo(0, (box.current.firstElementChild?.clientHeight ?? 0) - box.current.clientHeight);
  }, [ran.value]);
  return (
    <div ref={box} class="ran" aria-live="polite">
      {ran.value.toReversed().map(({ number, text: typed, answer, good }) => (
        <div key={number} class="answer">
          <Lines class="faint">{`› ${typed}`}</Lines>
          <Lines class={good ? undefined : "bad"}>{answer}</Lines>
        </div>
      ))}
    </div>
  );
}

function giveBack(typed: string, error: Refusal): void {
  remember(typed, error.text, false);
  text.value ||= typed;
  draft = text.value;
}

function remember(text: string, answer: string, good: boolean): void {
  const number = (ran.value.at(-1)?.number ?? 0) + 1;
  ran.value = [...ran.value.slice(1 - REMEMBERED), { number, text, answer, good }];
}

/** A deletion by prefix answers with a question, and runs when the same question comes back as `confirmed`. */
async function execute(text: string, confirmed?: string): Promise<void> {
  const body = { text, interactive: true, byLine: true, confirmed };
  const { question, ...answer } = await tell<Answer>("v1/statements", "statement", body);
  hurry();
  if (question === undefined) return remember(text, answer.text.trimEnd(), answer.code === 0);
  confirm({
    title: visible(question),
    body: <p>{confirmed && "The number has changed, so nothing was deleted yet. "}This cannot be undone.</p>,
    yes: "Delete",
    act: () => execute(text, question),
  });
}
