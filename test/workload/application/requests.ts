/** Draws the requests of the operations. It remembers recent ids, so that calls of different processes meet at the same jobs. */

import type { Random } from "../../../cli/prove/simulation/random.js";
import type { Behavior, Request, Send } from "../model/history.js";
import { DRAINED, LEASE_MS } from "../model/queues.js";
import { SagaPlans } from "./saga-plans.js";

const BEHAVIORS: Behavior[] = [
  "return",
  "return",
  "return",
  "return",
  "commit",
  "commit",
  "commit",
  "throw",
  "throw-once",
  "fail",
  "snooze",
];
const STYLES = ["plain", "named", "repeated", "replacing", "grouped", "prioritized", "mixed"] as const;
/** A dead-lettered job blocks its group, so new groups take over after this many sends. */
const SENDS_PER_GROUP = 40;

type Style = (typeof STYLES)[number];
type Named = Send & { id: string };

export class Requests {
  readonly random: Random;
  readonly sagas: SagaPlans;
  readonly #queues: readonly string[];
  readonly #named: Named[] = [];
  #count = 0;
  readonly #sent: Send[] = [];

  constructor(random: Random, queues: readonly string[]) {
    this.random = random;
    this.sagas = new SagaPlans(random);
    // The drained queue runs one job at a time, so it gets half as many jobs as the others.
    const others = queues.filter((queue) => queue !== "quick" && queue !== DRAINED);
    this.#queues = [DRAINED, ...others, ...others];
  }

  quickSend(): Send {
    this.#count += 1;
    return { kind: "send", queue: "quick", token: `job-${this.#count}`, behavior: "return", workMs: 0 };
  }

  /** The sends of one call tend to be alike, as in an application that loops over its rows. */
  sends(most: number): Send[] {
    const { random } = this;
    const [queue, style] = [random.pick(this.#queues), random.pick(STYLES)];
    return Array.from({ length: random.whole(1, most) }, () => ({
      ...this.#send(queue, style),
      ...(this.#count % 5 === 0 && { maxAttempts: 1 + (this.#count % 4) }),
    }));
  }

  /** Two sends with one id. That id is new, or another process may be sending it too. */
  rivals(): Send[] {
    const first = this.#send(this.random.pick(this.#queues), this.random.pick(["named", "repeated"] as const));
    return [first, { ...this.quickSend(), queue: first.queue, id: first.id ?? "" }];
  }

  /** A request about a recent job, and about a job with one of these behaviors if there is one. */
  about(kind: "cancel" | "retry" | "get", behaviors: readonly Behavior[] = BEHAVIORS): Request {
    const { queue, id } = this.#recent(
      this.#named.filter(({ behavior }) => behaviors.includes(behavior)),
      4,
    );
    return { kind, queue, id };
  }

  aboutGroup(): Request {
    const { queue = "plain", group = "none" } = this.#sent.findLast((send) => send.group) ?? {};
    return { kind: "bulk", action: this.random.pick(["cancel", "retry", "retry", "run"] as const), queue, group };
  }

  #recent(sends: readonly Named[], count: number): { queue: string; id: string } {
    const { queue, id } = sends.length > 0 ? this.random.pick(sends.slice(-count)) : { queue: "plain", id: "first" };
    return { queue, id };
  }

  #send(queue: string, style: Style): Send {
    const { random } = this;
    const has = (wanted: Style): boolean => style === wanted || (style === "mixed" && random.chance(0.4));
    const send: Send = { ...this.quickSend(), queue, behavior: random.pick(BEHAVIORS) };
    if (has("replacing")) Object.assign(send, this.#recent(this.#named, random.pick([3, 30])), { replace: true });
    else if (has("repeated")) Object.assign(send, this.#recent(this.#named, random.pick([3, 300])));
    else if (has("named") || (style === "grouped" && random.chance(0.5)))
      this.#named.push(Object.assign(send, { id: `id-${this.#count}` }));
    if (has("grouped")) send.group = `group-${Math.floor(this.#count / SENDS_PER_GROUP)}`;
    if (has("prioritized") || (send.group && random.chance(0.3))) send.priority = random.whole(-2, 2);
    if (random.chance(0.12)) send.delayMs = random.whole(1, 2000);
    if (send.id && random.chance(0.15)) send.cancelled = random.pick(["before", "racing"] as const);

    // Some jobs outlast a lease, so they depend on heartbeats.
    const isLong =
      !send.behavior.startsWith("throw") &&
      send.queue !== DRAINED &&
      random.chance(send.queue === "plain" ? 0.15 : 0.02);
    send.workMs = isLong ? 1.7 * LEASE_MS : random.pick([0, 20, 200, 600]);
    this.#sent.push(send);
    return send;
  }
}
