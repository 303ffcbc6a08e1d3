/** Turns the end of a call into a word that a judge can compare. */

/** Resolves with the string that the call has read, with the code of its error or abort, or with `ok`. */
export async function answerOf(call: Promise<unknown>): Promise<string> {
  try {
    const result = await call;
    return typeof result === "string" ? result : (Object(result).why?.code ?? "ok");
  } catch (error) {
    return Object(error).code ?? String(error);
  }
}
