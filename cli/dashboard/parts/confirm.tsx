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
  act(): Promise<unknown>;
};

const asked = signal<Question | undefined>(undefined);

/** Asks; what was agreed to is done. */
export function confirm(question: Question): void {
  asked.value = question;
}

/** The question that is open, if any. Escape is no. */
export function Confirmation() {
  const question = asked.value;
  return question ? <Dialog key={question.title} question={question} /> : null;
}

function Dialog({ question: { title, body, yes, no = "Cancel", act } }: { question: Question }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [busy, setBusy] = useState(false);
  const [failure, setFailure] = useState<string | undefined>(undefined);
  const close = () => dialog.current?.close();
  useEffect(() => {
    dialog.current?.showModal();
    // Another view is another subject.
    addEventListener("hashchange", close);
    return () => removeEventListener("hashchange", close);
  }, []);
  const agree = async (event: Event) => {
    event.preventDefault();
    setBusy(true);
    try {
      await act();
      close();
    } catch (error) {
      setFailure(error instanceof Refusal ? error.text : String(error));
      setBusy(false);
    }
  };
  const closed = () => {
    asked.value = undefined;
  };
  return (
    <dialog ref={dialog} onClose={closed} aria-labelledby="question">
      <form onSubmit={agree}>
        <h2 id="question">{title}</h2>
        {body}
        <Alert>{failure}</Alert>
        <p class="actions">
          <button type="button" onClick={close}>
            {no}
          </button>
          <button type="submit" class="strong" disabled={busy}>
            {busy ? "…" : yes}
          </button>
        </p>
      </form>
    </dialog>
  );
}
