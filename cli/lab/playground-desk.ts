/** Serves playgrounds over HTTP. Each one has its own temporary cluster, and has no access to the cluster that is served. */

import { AyesError } from "../../runtime/api/errors.js";
import { newId } from "../../runtime/encoding/ids.js";
import type { Extra } from "../../runtime/server/http/routes/extra.js";
import { checkChoice, mustBe } from "../../runtime/validation/expectations.js";
import { checkFlag, checkHeldNumber, checkNode } from "../../runtime/validation/requests.js";
import { requireFields } from "../../runtime/validation/transactions.js";
import { type Action, Playground, type PlaygroundState } from "./playground.js";

/** A playground as a page sees it. */
export type PlaygroundReply = PlaygroundState & { id: string };

type Entry = { playground: Promise<Playground>; idle: NodeJS.Timeout };

/** Each playground runs four or five threads. A further one replaces the playground that was used least recently. */
const OPEN_MOST = 4;
const IDLE_MS = 10 * 60_000;
const ACTIONS = [
  "read",
  "end",
  "step",
  "kill",
  "restart",
  "vote-no",
  "deliver",
  "drop",
  "delay",
  "cut",
  "mend",
  "timeout-means-dead",
] as const;
const FIELDS: Partial<Record<(typeof ACTIONS)[number], readonly string[]>> = {
  kill: ["node"],
  restart: ["node"],
  "vote-no": ["node"],
  deliver: ["messages"],
  drop: ["messages"],
  delay: ["messages"],
  cut: ["between"],
  mend: ["between"],
  "timeout-means-dead": ["on"],
};

export class PlaygroundDesk {
  /** The least recently used playground comes first. */
  readonly #entries = new Map<string, Entry>();
  readonly #closing = new Set<Promise<void>>();

  readonly extras: readonly Extra[] = [
    {
      name: "startPlayground",
      path: "/v1/playgrounds",
      summary: "Start a transaction on a temporary cluster, to step through it",
      word: "lab",
      fields: ["protocol", "race"],
      answer: ({ protocol = "2pc", race }) => this.start(protocol, race),
    },
    {
      name: "actInPlayground",
      path: "/v1/playgrounds/{id}",
      summary: "Take a step in a playground, inject a fault, or end it",
      word: "lab",
      fields: ["action", "node", "messages", "between", "on"],
      answer: (body, id = "") => this.act(id, body),
    },
  ];

  async start(asked: unknown, race: unknown = false): Promise<PlaygroundReply> {
    if (typeof race !== "boolean") throw mustBe("race", "true or false", race);
    const protocol = checkChoice(asked, ["2pc", "3pc", "counted"] as const, "protocol");
    if (race && protocol === "counted") throw mustBe("the protocol of a race", '"2pc" or "3pc"', protocol);
    const [oldest] = this.#entries.keys();
    const room = oldest !== undefined && this.#entries.size >= OPEN_MOST ? this.#end(oldest) : Promise.resolve();
    const id = newId();
    const playground = room.then(() => Playground.start(protocol, race));
    this.#entries.set(id, { playground, idle: setTimeout(() => void this.#end(id), IDLE_MS).unref() });
    try {
      return { id, ...(await playground).state };
    } catch (error) {
      await this.#end(id);
      throw error;
    }
  }

  async act(id: string, body: Record<string, unknown>): Promise<PlaygroundReply> {
    const action = checkChoice(body.action, ACTIONS, "action");
    requireFields(body, ["action", ...(FIELDS[action] ?? [])], `the action "${action}"`);
    const entry = this.#entries.get(id);
    if (!entry) {
      const detail = "this playground was closed, because it was idle or because newer ones were started";
      throw new AyesError("not-found", detail, { next: "start over" });
    }
    this.#entries.delete(id);
    this.#entries.set(id, entry);
    entry.idle.refresh();
    const playground = await entry.playground;
    if (action === "end") await this.#end(id);
    if (action === "read" || action === "end") return { id, ...playground.state };
    return { id, ...(await playground.act(actionOf(action, body))) };
  }

  async close(): Promise<void> {
    await Promise.all([...this.#closing, ...[...this.#entries.keys()].map((id) => this.#end(id))]);
  }

  #end(id: string): Promise<void> {
    const entry = this.#entries.get(id);
    if (!entry) return Promise.resolve();
    this.#entries.delete(id);
    clearTimeout(entry.idle);
    // A playground that failed to start has closed its cluster, and its caller has received the error.
    const closing: Promise<void> = entry.playground
      .then(
        (playground) => playground.close(),
        () => undefined,
      )
      .finally(() => this.#closing.delete(closing));
    this.#closing.add(closing);
    return closing;
  }
}

function actionOf(action: Action["action"], { node, messages, between, on }: Record<string, unknown>): Action {
  if (action === "step") return { action };
  if (action === "timeout-means-dead") return { action, on: checkFlag(on, "on") };
  if (action === "kill" || action === "restart" || action === "vote-no") return { action, node: checkNode(node) };
  if (action === "cut" || action === "mend") {
    if (!Array.isArray(between) || between.length !== 2) throw mustBe("between", "an array of two nodes", between);
    return { action, between: [checkNode(between[0]), checkNode(between[1])] };
  }
  if (!Array.isArray(messages)) throw mustBe("messages", "an array of message ids", messages);
  return { action, messages: messages.map(checkHeldNumber) };
}
