/** `step`: a person takes the steps of the protocol, one by one. */

import type { Message } from "../../../actors/message.js";
import type { Held, HeldList, StepPlan } from "../../../runtime/api/cluster/stepping.js";
import { DEFAULT_DEADLINE_MS } from "../../../runtime/api/limits.js";
import { TIMED_OUT, within } from "../../../runtime/async/deadline.js";
import { ROUTER } from "../../../runtime/nodes/node-spec.js";
import { CLIENT } from "../../diagram/causality.js";
import { messageLabel, type NamedRecord, recordLabel } from "../../diagram/terms.js";
import { harmlessTable } from "../../terminal/table.js";
import { harmless, paint, type Shown, type View } from "../../terminal/view.js";
import { type Arguments, integerOf, textOf } from "../parsing/arguments.js";
import type { Reply } from "../reply.js";
import type { Family } from "../statement-family.js";

export type SteppingStatement =
  { kind: "stepping"; plan: StepPlan | "off" } | { kind: "held" } | { kind: "release"; id: number | "next" };

/** `answers` are those of statements that had to wait for steps. */
export type SteppingReply =
  | { kind: "held"; list: HeldList; answers: Reply[] }
  /** `released` is undefined when nothing waited. */
  | { kind: "released"; released: Held | undefined; answers: Reply[] };

const ORDERS: readonly string[] = ["next", "list", "on", "off"];

export const STEPPING = {
  commands: {
    step: {
      usage: "step [next | ID | list | on [TXN] | off | TXN]",
      says: "run the protocol one step at a time",
      details: [
        "on      hold all messages, log flushes and timeouts from now on",
        "TXN     hold only those of one transaction. You can start the transaction later, with `tx --id TXN ...`",
        "list    list the held steps in order",
        "next    release the oldest step (the default). Waits up to a second for a step",
        "ID      release the step with this id",
        "off     release all steps and stop holding new ones",
        "",
        "If a statement has to wait for a step, its result is printed after the step that completes it.",
      ],
      examples: ["step on", "put a 1", "step list", "step", "step 3", "step off"],
      choices: ORDERS,
      parse: parseStep,
    },
  },
  handlers: {
    stepping: async ({ plan }, session) => {
      const list = await (await session.cluster()).step(plan);
      if (plan === "off") await session.postponed?.finish();
      const answers = await answersOf(session.postponed);
      session.postponed = plan === "off" ? undefined : (session.postponed ?? new Postponed());
      return { kind: "held", list, answers };
    },
    held: async (_, session) => {
      const list = await (await session.cluster()).held();
      return { kind: "held", list, answers: await answersOf(session.postponed) };
    },
    release: async ({ id }, session) => {
      const released = await (await session.cluster()).release(id);
      return { kind: "released", released, answers: await answersOf(session.postponed) };
    },
  },
  outputs: {
    held: { text: (view, { list }) => heldText(view, list), json: ({ list }) => [list] },
    released: {
      text: (view, { released }) => releasedText(view, released),
      json: ({ released }) => [{ released: released ?? null }],
    },
  },
} satisfies Family<SteppingStatement, SteppingReply>;

/** Takes a whole number as the id of a held step, and any other word as a transaction. */
function parseStep(input: Arguments): SteppingStatement {
  const first = input.takeAny();
  const word = first?.text.toLowerCase() ?? "next";
  if (first && !(first.bare && (ORDERS.includes(word) || /^\d+$/.test(word)))) {
    return { kind: "stepping", plan: { txn: textOf(first, "the transaction") } };
  }
  if (word === "list") return { kind: "held" };
  if (word === "off") return { kind: "stepping", plan: "off" };
  if (word === "on") {
    const txn = input.takeAny();
    return { kind: "stepping", plan: txn ? { txn: textOf(txn, "the transaction") } : {} };
  }
  return { kind: "release", id: first && word !== "next" ? integerOf(first, "the step id", 1) : "next" };
}

/** A statement that takes longer than this waits for a step. */
const AT_ONCE_MS = 300;
/** How long a step waits for the statement that it ends. */
const SOON_MS = 100;

/** Statements that wait for steps of the protocol: their answers come with the step that ends them. */
export class Postponed {
  readonly #open = new Set<Promise<Reply>>();
  #answers: Reply[] = [];

  /** Resolves with the reply, or with a note that it comes later. */
  async first(answer: Promise<Reply>): Promise<Reply> {
    const reply = await within(AT_ONCE_MS, answer);
    if (reply !== TIMED_OUT) return reply;
    this.#open.add(answer);
    void answer.then((late) => {
      this.#open.delete(answer);
      this.#answers.push(late);
    });
    const text = "waiting for held steps. Type `step` to release the next one. The result follows the last step";
    return { kind: "note", text, facts: { waits: true } };
  }

  /** When stepping ends, no later step can print a reply. */
  async finish(): Promise<void> {
    await within(DEFAULT_DEADLINE_MS, Promise.all(this.#open));
  }

  /** Replies that have come since the last call. */
  async answers(): Promise<Reply[]> {
    if (this.#open.size > 0 && this.#answers.length === 0) await within(SOON_MS, Promise.race(this.#open));
    const answers = this.#answers;
    this.#answers = [];
    return answers;
  }
}

async function answersOf(postponed: Postponed | undefined): Promise<Reply[]> {
  return (await postponed?.answers()) ?? [];
}

function heldText(view: View, { stepping, held, more }: HeldList): Shown {
  const what = stepping?.txn === undefined ? "all transactions" : `transaction ${stepping.txn}`;
  const state = stepping ? `stepping ${what}` : "not stepping";
  const rows = held.map((item) => {
    return [
      String(item.id),
      item.node,
      sourceOf(view, item),
      view.terminal ? heldLabel(item) : item.says,
      item.after === undefined ? "" : `after ${item.after}`,
    ];
  });
  const remark = [state, rows.length === 0 && "no step is held", more > 0 && `${more} more held`]
    .filter(Boolean)
    .join(", ");
  const said = { remark: paint(view, "dim", harmless(remark)) };
  return rows.length > 0 ? { result: harmlessTable(view, ["id", "node", "from", "what", ""], rows), ...said } : said;
}

function releasedText(view: View, released: Held | undefined): Shown {
  if (!released) return { remark: paint(view, "dim", "no step is held") };
  const { id, node, says } = released;
  const what = view.terminal ? heldLabel(released) : says;
  const done =
    released.kind === "commit"
      ? what.replace(/^about to (force|flush)/, "flushed")
      : `received ${what} from ${sourceOf(view, released)}`;
  return { result: harmless(`${id}  ${node} ${done}`) };
}

/** A pipe keeps the names of the journal, which scripts may parse. */
function sourceOf({ terminal }: View, item: Held): string {
  if (item.kind !== "message") return "";
  return terminal && item.source === ROUTER ? CLIENT : item.source;
}

/** Names a held message or flush as `trace` and the playground do. */
function heldLabel(item: Held): string {
  if (item.kind === "message") {
    const label = messageLabel(item.body as Message, item.node);
    return `${label}${item.body.kind === "begin" ? "" : " for"} ${item.txn}`;
  }
  const flushed = item.records.filter(({ forced }) => forced || item.keys.length > 0);
  const names = flushed.map(
    ({ txn, ...record }) => `the ${recordLabel(record as NamedRecord)} record of ${txn ?? item.node}`,
  );
  return `about to flush ${names.join(", ") || "its log"}`;
}
