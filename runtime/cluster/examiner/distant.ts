/** Examines the store of a participant for its coordinator: the process runs there, and its messages go over a line. */

import type { NodeId } from "../../../actors/transaction.js";
import type { Target } from "../../../storage/maintenance/snapshot.js";
import type { Shape } from "../../api/cluster/shape.js";
import { isErrorCode } from "../../api/error-codes.js";
import { AyesError } from "../../api/errors.js";
import { abortedAfter } from "../../async/abort-signals.js";
import { type Dialled, dialOrExplain, type Line } from "../../network/connection.js";
import type { Distance } from "../../nodes/hosts/distance.js";
import { type Examiner, type Examiners, examineHere, type StartExaminer } from "./examiner.js";
import type { ExaminerMessage, Order } from "./examiner-entry.js";

/** Orders that only read. */
const READING = ["open", "examine", "entries", "latest", "past", "needed", "contents"];
const DIAL_WITHIN_MS = 5000;

/** Starts an examiner where the storage of a node is. */
export function examinerOf(
  target: NodeId,
  { shape, distance }: { shape: Shape; distance?: Distance | undefined },
  examiners: Examiners,
): Examiner {
  const at = distance?.machines[target];
  if (!distance || at === undefined) return examiners.start();
  const { self: source, certificates } = distance;
  const greeting = { cluster: shape.cluster, source, target, examine: true };
  return examiners.start(examineAt({ at, greeting, certificates }));
}

/** Starts an examiner at the other end of a line, which is dialled for it. */
function examineAt(dialled: Dialled): StartExaminer {
  const node = dialled.greeting.target;
  return ({ hear, exit }) => {
    const closing = new AbortController();
    const dial = (signal: AbortSignal): Promise<Line> => dialOrExplain(dialled, signal, "its machine did not respond");
    const lost = (reason: string, refused?: { code: string; message: string }) => {
      const code = refused && isErrorCode(refused.code) ? refused.code : "unavailable";
      exit(new AyesError(code, `cannot check the storage of ${node}: ${reason}`, { node }));
    };
    let line: Line | undefined;
    const begin = (found: Line) => {
      line = found;
      found.open({ hear: (message) => hear(message as ExaminerMessage), end: lost });
      if (closing.signal.aborted) found.end("the check was cancelled");
    };
    void abortedAfter(DIAL_WITHIN_MS, closing.signal, dial).then(begin, (error: Error) => lost(error.message));
    return {
      send: (order) => line?.send(order),
      close: () => {
        closing.abort();
        line?.end("the check has finished");
      },
    };
  };
}

/** Runs an examiner of this store for the other end of a line. `end` is to be called when the line is lost. */
export function lendExaminer(line: Line, target: Target): { hear(order: unknown): void; end(): void } {
  const end = (error: AyesError) => line.refuse(error);
  const channel = examineHere({ hear: (message) => line.send(message), fail: end, exit: end });
  return {
    hear: (said) => {
      const order = said as Order;
      if (!READING.some((name) => name in order))
        return line.refuse(new AyesError("invalid", "the storage of another machine can only be read, not changed"));
      channel.send("open" in order ? { open: target } : order);
    },
    // It lets go of the store by itself.
    end: () => channel.close(true),
  };
}
