/** Runs one attempt of a call within its deadline. */

import { AyesError } from "../../api/errors.js";
import type { CallContext } from "../../api/sagas.js";

/** `isUnfinished` says that the call was cut off, and may still be acting. */
type Answer = ({ value: unknown } | { error: unknown }) & { isUnfinished?: true };

/** Ends at the timeout or when `outer` is aborted, even if the function ignores its signal. */
export function callWithin(
  timeoutMs: number,
  outer: AbortSignal,
  name: string,
  work: (signal: CallContext["signal"]) => unknown,
): Promise<Answer> {
  const controller = new AbortController();
  return new Promise((resolve) => {
    const end = (answer: Answer): void => {
      clearTimeout(timer);
      outer.removeEventListener("abort", onAbort);
      resolve(answer);
    };
    const cutOff = (error: unknown): void => {
      end({ error, isUnfinished: true });
      controller.abort(error);
    };
    const onAbort = (): void => cutOff(outer.reason);
    const onTimeout = (): void => {
      const detail = `call "${name}" did not finish within its deadlineMs. It may still take effect`;
      cutOff(new AyesError("timeout", detail, { next: "raise deadlineMs if the service needs longer" }));
    };
    const timer = setTimeout(onTimeout, timeoutMs);
    if (outer.aborted) return end({ error: outer.reason });
    if (timeoutMs <= 0) return onTimeout();
    outer.addEventListener("abort", onAbort);
    new Promise((settle) => settle(work(controller.signal))).then(
      (value) => end({ value }),
      (error: unknown) => end({ error }),
    );
  });
}
