/** Asks before an action that cannot be undone, and shows its result. */

import { signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { Refusal } from "../live/ask.js";
import { Alert } from "./text.js";

export type Question = {
  title: string;
  /** Explanation of the action, and fields for further choices. */
  body: ComponentChildren;
  /** Label of the button that agrees. */
  yes: string;
  /** Label of the button that declines. Default: "Cancel". */
  no?: string | undefined;
  /** If it resolves with a text, the dialog stays open to report that. */
  act(fields: FormData): Promise<unknown>;
};

const asked = signal<Question | undefined>(undefined);

/** Asks; what was agreed to is done. */
export function confirm(question: Question): void {
  asked.value = question;
}

function withdraw(): void {
  asked.value = undefined;
}

/** For an action that needs no question. A failure opens a dialog, which offers another try. */
export function attempt(title: string, act: () => Promise<unknown>): void {
  act().catch((error: Refusal) =>
    confirm({ title, body: <Alert>{error.text}</Alert>, yes: "Try again", no: "Close", act }),
  );
}

/** The question that is open, if any. Escape is no. */
export function Confirmation() {
  const question = asked.value;
  return question ? <Dialog key={question.title} question={question} /> : null;
}

/** A refusal moves the buttons, so the second half of a double click would press another one. */
function ignoreSecondClick(event: MouseEvent): void {
  if (event.detail < 2 || !(event.target instanceof HTMLButtonElement)) return;
  event.preventDefault();
  event.stopPropagation();
}

function Dialog({ question: { title, body, yes, no = "Cancel", act } }: { question: Question }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [busy, setBusy] = useState(false);
  const [failure, setFailure] = useState<string | undefined>(undefined);
  const [report, setReport] = useState<string | undefined>(undefined);
  const close = () => dialog.current?.close();
  useEffect(() => {
    dialog.current?.showModal();
    // Another view is another subject.
    addEventListener("hashchange", close);
    return () => {
      removeEventListener("hashchange", close);
      if (asked.value?.title === title) withdraw();
    };
  }, []);
  const agree = async (event: Event) => {
    event.preventDefault();
    setBusy(true);
    try {
      const result = await act(new FormData(event.target as HTMLFormElement));
      // An action may have asked the next question.
      if (typeof result !== "string") return asked.value?.title === title ? close() : undefined;
      setFailure(undefined);
      setReport(result);
    } catch (error) {
      setFailure(error instanceof Refusal ? error.text : String(error));
      setBusy(false);
    }
  };
  return (
    <dialog ref={dialog} onClose={withdraw} aria-labelledby="question">
      <form onSubmit={agree} onClickCapture={ignoreSecondClick}>
        <h2 id="question">{title}</h2>
        {report === undefined ? body : <p role="status">{report}</p>}
        <Alert>{failure}</Alert>
        <p class="actions">
          <button type="button" onClick={close} ref={(button) => void (report && button?.focus())}>
            {report === undefined ? no : "Close"}
          </button>
          {report === undefined && (
            <button type="submit" class="strong" disabled={busy}>
              {busy ? "…" : yes}
            </button>
          )}
        </p>
      </form>
    </dialog>
  );
}
