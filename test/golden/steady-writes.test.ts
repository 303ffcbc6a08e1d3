/** READ2, READ3. What a read costs among overlapping writes, counted in rows and in message delays. */

import { prefixRange } from "../../actors/data/key-order.js";
import type { Message, Read, Values } from "../../actors/message.js";
import type { Check, Millis, NodeId, ProtocolName, TxnId } from "../../actors/transaction.js";
import { decisionOf, requestOf } from "../../actors/two-phase/variants/vote-count.js";
import { t } from "../tap.js";
import { Stage } from "./stage.js";

const KEYS = Array.from({ length: 200 }, (_, index) => `session/${1000 + index}`);
const RANGE = prefixRange("session/");
const PAGE = { range: RANGE, limit: 1000, reverse: false };
const DEADLINE_MS = 60_000;

type Variant = { protocol: ProtocolName; nodes: NodeId[]; isUpSet?: boolean; countsVotes?: boolean };

const VARIANTS: Record<string, Variant> = {
  "2pc": { protocol: "2pc", nodes: ["c1", "n1", "n2"] },
  "2pc counted by the client": { protocol: "2pc", nodes: ["c1", "n1", "n2"], countsVotes: true },
  "3pc": { protocol: "3pc", nodes: ["c1", "n1", "n2"] },
  "3pc led by the replica that is read": { protocol: "3pc", nodes: ["n1", "n2"], isUpSet: true },
};

const READS: Record<string, Pick<Read, "keys" | "ranges" | "held">> = {
  count: { keys: [], ranges: [{ ...PAGE, counted: true }] },
  "reverse scan": { keys: [], ranges: [{ ...PAGE, reverse: true }] },
  getMany: { keys: KEYS },
  "read of a function": { keys: ["other"], held: KEYS.map((key): Check => ({ key, is: "exists" })) },
};

/** Begins a write in every step. A step is one message delay, so several writes are always prepared. */
class SteadyWrites {
  readonly #stage: Stage;
  readonly #variant: Variant;
  readonly #delayMs: Millis;
  readonly #votes = new Map<TxnId, number[]>();
  readonly #begunAt = new Map<TxnId, number>();
  step = 0;
  rowsRead = 0;
  /** The steps that each committed write took. */
  readonly durations: number[] = [];
  answer: Values | undefined;
  answers = 0;
  #requests = 0;

  constructor(variant: Variant, delayMs: Millis) {
    const { nodes, protocol, isUpSet } = variant;
    const patient = { resendAfterMs: 5000, inquireAfterMs: 5000 };
    this.#stage = new Stage(nodes, protocol, { ...patient, ...(isUpSet && { founders: nodes }) });
    this.#variant = variant;
    this.#delayMs = delayMs;
    this.#stage.run();
    for (const node of this.#stage.replicas) for (const key of KEYS) this.#stage.hold(node, key);
    const { storage } = this.#stage.actor("n1");
    const scan = storage.scan.bind(storage);
    storage.scan = (...asked) => {
      const entries = scan(...asked);
      this.rowsRead += entries.length;
      return entries;
    };
  }

  read(about: Pick<Read, "keys" | "ranges" | "held">): void {
    const how = { consistency: "linearizable", deadlineMs: DEADLINE_MS } as const;
    this.#stage.send("client", "n1", { kind: "read", request: ++this.#requests, ...about, ...how });
  }

  advance(begins = true): void {
    this.step += 1;
    if (begins) this.#begin(`t${this.step}`);
    this.#stage.deliver(this.#stage.flights(() => true));
    this.#stage.wait(this.#delayMs);
    for (const body of this.#stage.takeAnswers()) {
      if (body.kind === "values") [this.answer, this.answers] = [body, this.answers + 1];
      if (body.kind === "outcome" && body.standing.state === "committed") this.#end(body.txn);
      if (body.kind === "vote" && body.vote === "yes") this.#count(body.txn, body.position ?? 0);
    }
  }

  #begin(txn: TxnId): void {
    const { protocol, nodes, countsVotes } = this.#variant;
    const operations = [{ op: "put" as const, key: KEYS[(this.step * 37) % KEYS.length] as string, value: "2" }];
    const write = { txn, operations, checks: [], deadlineMs: DEADLINE_MS };
    const { replicas } = this.#stage;
    this.#begunAt.set(txn, this.step);
    if (countsVotes) for (const node of replicas) this.#stage.send("client", node, requestOf(write, replicas, "c1", 0));
    else this.#stage.send("client", nodes[0] as NodeId, { kind: "begin", request: this.step, protocol, ...write });
  }

  #count(txn: TxnId, proposal: number): void {
    const proposals = [...(this.#votes.get(txn) ?? []), proposal];
    this.#votes.set(txn, proposals);
    if (proposals.length < this.#stage.replicas.length) return;
    const decision = decisionOf({ txn, silent: [], yes: [], position: Math.max(...proposals) }, undefined);
    for (const node of this.#stage.replicas) this.#stage.send("client", node, decision);
    this.#end(txn);
  }

  #end(txn: TxnId): void {
    this.durations.push(this.step - (this.#begunAt.get(txn) ?? 0) + 1);
  }
}

for (const [variantName, variant] of Object.entries(VARIANTS)) {
  t.test(`${variantName}: steady writes do not starve a read, and all of them commit`, async (t) => {
    for (const [readName, about] of Object.entries(READS)) {
      // With the longer delay, a commit outlasts the first hold.
      for (const delayMs of [1, 100]) {
        const name = `${readName}, ${delayMs} ms for each message`;
        const load = new SteadyWrites(variant, delayMs);
        while (load.step < 10) load.advance();
        const commit = Math.max(...load.durations);
        load.read(about);
        while (!load.answer && load.step < 10 + 5 * commit) load.advance();
        t.match(load.answer, { waited: true, values: Array }, `${name}: it is answered within five commits`);
        const passes = Math.round(load.rowsRead / KEYS.length);
        t.equal(passes, { count: 1, "reverse scan": 2 }[readName] ?? 0, `${name}: passes over the range`);
        const begun = load.step;
        while (load.step < begun + 3 * commit) load.advance(false);
        t.equal(load.durations.length, begun, `${name}: every write commits`);
        t.ok(Math.max(...load.durations) <= 2 * commit, `${name}: no write is held for more than one commit`);
      }
    }
  });
}

t.test("steady reads do not starve writes", async (t) => {
  const load = new SteadyWrites(VARIANTS["2pc"] as Variant, 1);
  while (load.step < 10) load.advance();
  const commit = Math.max(...load.durations);
  while (load.step < 50) {
    load.read({ keys: KEYS.slice(load.step, load.step + 150) });
    load.advance();
  }
  while (load.step < 50 + 3 * commit) load.advance(false);
  t.equal(load.durations.length, 50);
  t.ok(Math.max(...load.durations) <= 2 * commit, "no write is held for more than one commit");
  t.equal(load.answers, 40);
});

t.test("a write with a short deadline is held for only half of it", async (t) => {
  const stage = new Stage(["c1", "n1"], "2pc");
  const send = (body: Message): void => {
    stage.send("client", "n1", body);
    stage.deliver(stage.flights(({ target }) => target === "n1"));
  };
  const prepare = (txn: TxnId, deadlineMs: Millis): void => {
    const operations = [{ op: "put" as const, key: `session/${txn}`, value: "1" }];
    send(requestOf({ txn, operations, checks: [], deadlineMs }, ["n1"], "c1", 0));
  };
  const prepared = (): TxnId[] =>
    stage
      .actor("n1")
      .core.locks()
      .map(({ txn }) => txn);
  prepare("t1", DEADLINE_MS);
  send({ kind: "read", request: 0, keys: [], ranges: [PAGE], consistency: "linearizable", deadlineMs: DEADLINE_MS });
  prepare("t2", DEADLINE_MS);
  send(decisionOf({ txn: "t1", silent: [], yes: [], position: 1 }, undefined));
  prepare("hurried", 10);
  prepare("patient", DEADLINE_MS);
  t.same(prepared(), ["t2"]);
  stage.wait(5);
  t.same(prepared(), ["t2", "hurried"]);
});
