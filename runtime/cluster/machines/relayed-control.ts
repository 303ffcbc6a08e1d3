/** The control of a node for a coordinator on another machine: what it asks is passed on, unless it is answered before. */

import type { Line } from "../../network/connection.js";
import type { NodeControl, NodeDoubts, NodeReport, RemoteControl } from "../../nodes/control.js";
import type { MachineControl } from "../../nodes/hosts/machine.js";

type AskNode = (ask: (node: RemoteControl) => Promise<unknown>) => Promise<unknown>;
type Answers = { [Name in keyof MachineControl]?: (...asked: Parameters<MachineControl[Name]>) => unknown };

export function relayedControl(askNode: AskNode, line: Pick<Line, "behindMs">, before: Answers): NodeControl {
  const passOn = (name: keyof NodeControl) => {
    return (...asked: unknown[]) =>
      askNode((node) =>
        node.call((control) => Reflect.apply(control[name] as never, control, asked) as Promise<unknown>),
      );
  };
  /** Counts ages by the clock of the coordinator. */
  const byItsClock = async (name: "inspect" | "doubts") => {
    const answer = (await passOn(name)()) as NodeReport | NodeDoubts;
    return { ...answer, inDoubt: answer.inDoubt.map((open) => ({ ...open, at: open.at - line.behindMs })) };
  };
  const answers: Answers = { inspect: () => byItsClock("inspect"), doubts: () => byItsClock("doubts"), ...before };
  return new Proxy({} as NodeControl, {
    get: (_, name) => answers[name as keyof NodeControl] ?? passOn(name as keyof NodeControl),
  });
}
