/** Scripts for processes of the course's playlist, as cases. */

import type { Framing } from "../../../compat/lines.js";
import { type Case, environmentOf, WrongLine } from "../grading.js";
import { Master } from "./master.js";
import type { Script, Step } from "./script.js";

export type PlaylistOptions = {
  framing: Framing;
  /** After each line. */
  pauseMs: number;
  /** How long a process may take until it listens. */
  startMs: number;
  /** How long an answer may take. */
  patienceMs: number;
};

/** Ports of a script, and of peers, lie within so many of each other. */
export const LANE_PORTS = 100;
export const PEER_PORTS = 20_000;

export function caseOf({ name, steps, expected }: Script, options: PlaylistOptions): Case {
  const play = async (folder: string, lane: number) => {
    const env = variablesOf(options, lane);
    const master = new Master({ ...options, folder, env, portOffset: lane * LANE_PORTS });
    try {
      await master.play(steps);
    } finally {
      await master.exit();
    }
    compare(steps, expected, master.printed);
  };
  return { name, play };
}

/** Only `ayes compat` reads them: other processes have ports of their own for each other. */
function variablesOf({ framing }: PlaylistOptions, lane: number): Record<string, string | undefined> {
  return environmentOf({
    AYES_COMPAT_FRAMING: framing,
    AYES_COMPAT_PEER_PORTS: String(PEER_PORTS + lane * LANE_PORTS),
    // The edition with lengths has this rule, too.
    ...(framing === "length" && { AYES_COMPAT_VETO_LONGER: "1" }),
  });
}

/** The handout leaves the words after `error` to the student, so they count neither in a script nor in a response. */
function graded(line: string | undefined): string | undefined {
  return line?.replace(/^\['error', .*\]$/, "['error']");
}

/** Throws at the first line that was not answered as expected. */
function compare(steps: readonly Step[], expected: string, printed: Master["printed"]): void {
  const wanted = expected.split("\n").filter((line) => line !== "");
  const at = Array.from({ length: Math.max(wanted.length, printed.length) }).findIndex(
    (_, index) => graded(wanted[index]) !== graded(printed[index]?.text),
  );
  if (at < 0) return;
  const gets = steps.flatMap((step, index) => (step.kind === "send" && step.word === "get" ? [index] : []));
  const index = printed[at]?.step ?? gets[at] ?? steps.length - 1;
  const why = `expected ${wanted[at] ?? "nothing"}, but got ${printed[at]?.text ?? "nothing"}`;
  throw new WrongLine(index + 1, steps[index]?.text ?? "", why);
}
