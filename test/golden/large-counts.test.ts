/** READ4. A count of many pages gives the number of keys at its first turn, while writes commit. */

import { countIn, prefixRange } from "../../actors/data/key-order.js";
import type { Message } from "../../actors/message.js";
import type { Check, Operation } from "../../actors/transaction.js";
import { t } from "../tap.js";
import { Stage } from "./stage.js";

const KEYS = Array.from({ length: 600 }, (_, index) => `${"abc"[index % 3]}/${1000 + index}`);
const PREFIXES = ["a/", "c/"];
const EXPIRES_AT = 50_000;

class Counting {
  readonly stage = new Stage(["c1", "n1"], "2pc");
  readonly counts: number[][] = [];
  heartbeats = 0;
  #requests = 0;

  constructor() {
    // Without its alarm, the replica takes only the turns that the test causes.
    this.stage.actor("n1").clock.alarm = () => undefined;
  }

  write(operations: Operation[], checks: Check[] = []): string | undefined {
    const request = ++this.#requests;
    const write = { txn: `t${request}`, operations, checks, date: 1, deadlineMs: 1000 };
    this.stage.send("client", "c1", { kind: "begin", request, protocol: "2pc", ...write });
    return this.#run().find((body) => body.kind === "outcome")?.standing.state;
  }

  count(deadlineMs = 10_000): void {
    const query = { limit: 2, reverse: false, counted: true, whole: true };
    const ranges = PREFIXES.map((prefix) => ({ ...query, range: prefixRange(prefix) }));
    const how = { consistency: "linearizable", date: EXPIRES_AT, deadlineMs } as const;
    this.stage.send("client", "n1", { kind: "read", request: ++this.#requests, keys: [], ranges, ...how });
    this.#run();
  }

  idle(turns: number): void {
    for (let turn = 0; turn < turns; turn += 1) {
      this.stage.wait(1);
      this.stage.actor("n1").loop.turn();
    }
    this.#run();
  }

  #run(): Message[] {
    this.stage.run();
    this.stage.actor("c1").loop.flush();
    this.stage.run();
    const answers = this.stage.takeAnswers();
    for (const body of answers) {
      if (body.kind !== "values") continue;
      if (body.request === 0) this.heartbeats += 1;
      else this.counts.push(body.pages?.map(({ version }) => countIn(version)) ?? []);
    }
    return answers;
  }
}

function put(key: string, expiresAt?: number): Operation {
  return { op: "put", key, value: "1", ...(expiresAt !== undefined && { expiresAt }) };
}

t.test("writes commit during a count, and do not change it", async (t) => {
  const node = new Counting();
  const live = new Set<string>();
  let random = 1;
  const next = (below: number): number => {
    random = (random * 48_271) % 2_147_483_647;
    return random % below;
  };
  const change = (key: string): Operation => {
    const kind = next(4);
    if (kind < 2) live.add(key);
    else live.delete(key);
    return [put(key), put(key, EXPIRES_AT + 1), put(key, EXPIRES_AT)][kind] ?? { op: "del", key };
  };
  node.write(KEYS.map(change));
  for (let round = 0; round < 4; round += 1) {
    const expected = PREFIXES.map((prefix) => [...live].filter((key) => key.startsWith(prefix)).length);
    const outcomes: unknown[] = [];
    node.count();
    while (node.counts.length === 0 && outcomes.length < 1000)
      outcomes.push(node.write(KEYS.filter(() => next(20) === 0).map(change)));
    t.same(node.counts.splice(0), [expected]);
    t.ok(outcomes.length > 10 && outcomes.every((outcome) => outcome === "committed"));
  }
});

t.test("a late transaction cannot extend a key that the count will find expired", async (t) => {
  const node = new Counting();
  node.write([...KEYS.map((key) => put(key)), put("c/last", EXPIRES_AT)]);
  node.count();
  t.equal(node.write([put("c/last")], [{ key: "c/last", is: "exists" }]), "aborted");
  node.idle(300);
  t.same(node.counts, [[200, 200]]);
});

t.test("a count ends at its deadline, and does not delay another for longer", async (t) => {
  const node = new Counting();
  node.write(KEYS.map((key) => put(key)));
  node.count(10);
  node.count();
  node.idle(250);
  t.same(node.counts, [[200, 200]]);
  t.equal(node.stage.actor("n1").core.sizes().readers, 0);
});

t.test("a replica sends heartbeats for as long as it counts", async (t) => {
  const node = new Counting();
  node.write(KEYS.map((key) => put(key)));
  node.count();
  node.idle(40);
  t.equal(node.heartbeats, 0, "a short count needs none");
  node.idle(120);
  t.same([node.heartbeats, node.counts], [3, []], "one for every 50 ms");
  node.idle(300);
  t.same([node.heartbeats, node.counts], [3, [[200, 200]]]);
});
