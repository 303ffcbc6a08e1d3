/** Asks one replica, and also another one when that is down or silent, unless it was named. The first answer counts. */

import type { Answer, Follow, Message, Read } from "../../../../actors/message.js";
import type { Millis, NodeId } from "../../../../actors/transaction.js";
import { AyesError } from "../../../api/errors.js";
import type { Responders } from "./outbox.js";
import type { Handlers, OpenQuestions } from "./pending-requests.js";

type Unnumbered = Omit<Read, "request"> | Omit<Follow, "request">;

type ReplicasParts = {
  names: readonly NodeId[];
  up: ReadonlySet<NodeId>;
  responders: Responders;
  questions: OpenQuestions;
  /** Whether no more can be asked. */
  isFull(node: NodeId): boolean;
  ask(node: NodeId, deadlineMs: Millis, handlers: Handlers): number;
  post(node: NodeId, body: Message): void;
  /** Asks another node the same. */
  move(request: number, node: NodeId, question: Message): void;
};

export class Replicas {
  readonly #parts: ReplicasParts;

  constructor(parts: ReplicasParts) {
    this.#parts = parts;
  }

  /** One that is up, and answers. */
  get live(): NodeId | undefined {
    return this.#parts.responders.preferred(this.#all())[0];
  }

  #all(): NodeId[] {
    const { names, up } = this.#parts;
    return names.filter((replica) => up.has(replica));
  }

  #choose(named: NodeId | undefined): NodeId {
    const { names, up, responders } = this.#parts;
    if (named !== undefined) {
      if (!names.includes(named)) {
        throw new AyesError("no-such-node", `there is no replica ${named}. The replicas are ${names.join(", ")}`);
      }
      if (!up.has(named)) throw new AyesError("unavailable", `${named} is down`, { node: named });
      return named;
    }
    const live = responders.preferred(this.#all());
    const chosen = live[Math.floor(Math.random() * live.length)];
    if (chosen === undefined) throw new AyesError("unavailable", "no replica is up");
    return chosen;
  }

  ask(named: NodeId | undefined, question: Unnumbered): Promise<[Answer, NodeId]> {
    const { responders, questions, isFull, ask, post, move } = this.#parts;
    return new Promise((resolve, reject) => {
      const node = this.#choose(named);
      if (isFull(node)) throw new AyesError("overloaded");
      const asked = new Set([node]);
      const askAnother = () => {
        // A replica that is asked for changes says nothing while there are none.
        if (question.kind === "read") for (const replica of asked) responders.avoid(replica);
        const [other] = responders.preferred(this.#all().filter((replica) => !asked.has(replica)));
        if (other === undefined || isFull(other)) return;
        asked.add(other);
        move(request, other, { ...question, request });
      };
      const request = ask(node, question.deadlineMs, {
        ...(named === undefined && { onQuiet: askAnother }),
        onAnswer: (body, replica) => questions.end(request, () => resolve([body, replica])),
        onLate: () =>
          reject(new AyesError("timeout", `${node} did not respond within ${question.deadlineMs} ms`, { node })),
        onPeer: (up) => {
          try {
            if (!up) move(request, this.#choose(named), { ...question, request });
          } catch (error) {
            questions.end(request, () => reject(error));
          }
        },
      });
      post(node, { ...question, request });
    });
  }
}
