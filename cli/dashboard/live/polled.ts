/** Polls an answer while a view that needs it is open. */

import { useEffect, useRef, useState } from "preact/hooks";
import type { Refusal } from "./ask.js";

export type Polled<Answer> = { answer: Answer | undefined; problem: Refusal | undefined; again(): void };

const MAX_REST_MS = 60_000;

/** Calls `asked` at once, whenever `about` changes, and every `everyMs`. After a slow call it rests `restFactor` times as long as that took. */
export function usePolled<Answer>(
  asked: () => Promise<Answer>,
  about: string,
  everyMs: number,
  restFactor = 0,
): Polled<Answer> {
  const [answer, setAnswer] = useState<Answer | undefined>(undefined);
  const [problem, setProblem] = useState<Refusal | undefined>(undefined);
  const latest = useRef(asked);
  const wake = useRef<() => void>(() => undefined);
  latest.current = asked;
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    let over = false;
    const look = async () => {
      clearTimeout(timer);
      const startedAt = performance.now();
      if (!document.hidden) {
        await latest.current().then(
          (found) => {
            if (over) return;
            setAnswer(() => found);
            setProblem(undefined);
          },
          (error: Refusal) => !over && setProblem(error),
        );
      }
      clearTimeout(timer);
      if (!over)
        timer = setTimeout(
          look,
          Math.max(everyMs, Math.min(MAX_REST_MS, (performance.now() - startedAt) * restFactor)),
        );
    };
    wake.current = () => void look();
    void look();
    document.addEventListener("visibilitychange", look);
    return () => {
      document.removeEventListener("visibilitychange", look);
      over = true;
      clearTimeout(timer);
    };
  }, [about, everyMs]);
  return { answer, problem, again: () => wake.current() };
}
