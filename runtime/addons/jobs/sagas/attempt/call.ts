/** Runs one attempt of a call within its deadline. */

import { AsyncLocalStorage } from "node:async_hooks";
import { AyesError } from "../../../../api/errors.js";
import type { CallContext } from "../../../../api/sagas.js";

/** `isUnfinished` says that the call was cut off, and may still be acting. */
type Answer = ({ value: unknown } | { error: unknown }) & { isUnfinished?: true };

/** `attempt` tells jobs apart, because the function of a call may run the handler of another job with `drain()`. */
export type Call = { attempt: object; name: string };

const inside = new AsyncLocalStorage<Call>();
const running = new Set<Call>();

export function enclosingCall(attempt: object): Call | undefined {
  const call = inside.getStore();
  return call?.attempt === attempt && running.has(call) ? call : undefined;
}

/** A job is suspended only when its calls have ended, so a wait within a call would hang until the call's deadline. */
export function requireOutsideCall(attempt: object, wait: string): void {
  const call = enclosingCall(attempt);
  if (!call) return;
  const detail = `${wait} cannot be nested in call "${call.name}", because a running call cannot be suspended. The wait was not stored`;
  throw new AyesError("invalid", detail, { next: "return from the call, and wait in the handler" });
}

/** Ends at the timeout or when `outer` is aborted, even if the function ignores its signal. */
export function callWithin(
  timeoutMs: number,
  outer: AbortSignal,
  call: Call,
  work: (signal: CallContext["signal"]) => unknown,
): Promise<Answer> {
  const controller = new AbortController();
  return new Promise((resolve) => {
    const end = (answer: Answer): void => {
      clearTimeout(timer);
      outer.removeEventListener("abort", onAbort);
      running.delete(call);
      resolve(answer);
    };
    const cutOff = (error: unknown): void => {
      end({ error, isUnfinished: true });
      controller.abort(error);
    };
    const onAbort = (): void => cutOff(outer.reason);
    const onTimeout = (): void => {
      const detail = `call "${call.name}" did not finish within its deadlineMs. It may still take effect`;
      cutOff(new AyesError("timeout", detail, { next: "raise deadlineMs if the service needs longer" }));
    };
    const timer = setTimeout(onTimeout, timeoutMs);
    if (outer.aborted) return end({ error: outer.reason });
    if (timeoutMs <= 0) return onTimeout();
    outer.addEventListener("abort", onAbort);
    running.add(call);
    new Promise((settle) => settle(inside.run(call, work, controller.signal))).then(
      (value) => end({ value }),
      (error: unknown) => end({ error }),
    );
  });
}
