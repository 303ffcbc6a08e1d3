/** Asks a person at the terminal for a yes. */

/** Asks a question. Resolves with no where no person can answer. */
export type Confirm = (question: string) => Promise<boolean>;

export function isYes(answer: string): boolean {
  return /^\s*y(es)?\s*$/i.test(answer);
}

/** Asks on the terminal. Without one the answer is no. */
export async function confirm(question: string): Promise<boolean> {
  const { stdin: input, stderr: output } = process;
  if (!input.isTTY || !output.isTTY) return false;
  const { createInterface } = await import("node:readline");
  const asking = createInterface({ input, output });
  try {
    // Ctrl-C and Ctrl-D close the interface, which counts as a no.
    return await new Promise((resolve) => {
      asking.once("close", () => resolve(false)).question(`${question} [y/N] `, (answer) => resolve(isYes(answer)));
    });
  } finally {
    asking.close();
  }
}

/** Whether a person sits at the terminal. */
export function isInteractive(): boolean {
  return process.stdin.isTTY === true && process.stdout.isTTY === true;
}
