/** Puts the answer that a caller got into one line, which the model can match and a failed test can show. */

import { AyesError, type FunctionResult } from "../../runtime/client.js";

/** `isOwn` tells whether an error is the very object that left the transaction function. */
export async function answerOf(
  call: () => Promise<FunctionResult<unknown>>,
  isOwn: (error: unknown) => boolean,
): Promise<string> {
  try {
    const result = await call();
    if (result.outcome === "committed") return `committed: ${result.value}`;
    return `${result.outcome} with ${result.why.code}: ${result.why.detail}`;
  } catch (error) {
    if (error instanceof AyesError) return `threw ${error.code}: ${error.message}`;
    return isOwn(error) ? "threw the function's own error" : `threw ${error}`;
  }
}
