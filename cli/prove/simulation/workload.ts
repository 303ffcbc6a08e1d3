/** Draws the requests of simulated clients from a seed, and those of the clients that remove expired keys. */

import { mayExpire } from "../../../actors/data/expiry.js";
import type { Consistency } from "../../../actors/message.js";
import type { Check, Key, Millis, NodeId, Operation, ProtocolName, TxnId } from "../../../actors/transaction.js";
import type { Joinable } from "../../../actors/two-phase/variants/vote-count.js";
import type { Send } from "./connections.js";
import type { Deed } from "./deeds.js";
import type { Upload } from "./files.js";
import type { Mix, Plan } from "./plan.js";
import type { Random } from "./random.js";

/** The reaction of a client without an answer: it goes on, asks for the outcome, or sends the request again. */
type Insistence = "no" | "asks" | "repeats";
type Led = {
  protocol: ProtocolName;
  /** The node that leads a three-phase commit while it is up; otherwise the one that the id belongs to. */
  leader?: NodeId;
};

export type TransactRequest = Led & {
  kind: "transact";
  afterMs: Millis;
  /** Instead of some time after what came before: at this moment, if its client is free then. */
  atMs?: Millis;
  txn: TxnId;
  operations: Operation[];
  checks: Check[];
  /** Before it begins. What was uploaded is taken back when its client knows how it ended, or gives up. */
  uploads?: Upload[];
  insists: Insistence;
  /** Other requests use the same id, so it is not fresh (VOTE6). */
  isShared?: true;
  /** Another request uses the same id with the other protocol. */
  hasBothProtocols?: true;
  /** A coordinator leads it, though its client could count the votes (VOTE1). */
  isLed?: true;
  /** JOINT1. Others that commit with it, if its client counts the votes. */
  joined?: Joinable[];
  /** VOTE7. The request goes through a server, which decides whether the votes are counted. */
  send?: Send;
};
export type ReadRequest = { kind: "read"; afterMs: Millis; replica: NodeId; keys: Key[]; consistency: Consistency };
/** A transaction function. Each attempt is a transaction of its own. */
export type FunctionRequest = Led & {
  kind: "function";
  afterMs: Millis;
  name: string;
  deed: Deed;
  /** Each attempt asks the next one of them. */
  replicas: NodeId[];
  attempts: number;
  /** Before another attempt. */
  pauseMs: Millis;
  insists: Insistence;
};
/** Looks for what is due by a clock that is so far ahead, and removes it. */
export type ExpireRequest = Led & {
  kind: "expire";
  afterMs: Millis;
  aheadMs: Millis;
  replica: NodeId;
  limit: number;
  txn: TxnId;
  insists: Insistence;
};
export type Request = TransactRequest | ReadRequest | FunctionRequest | ExpireRequest;

export type Setting = {
  protocol: Mix;
  coordinators: readonly NodeId[];
  replicas: readonly NodeId[];
  /** Whether ids have an order in time, for nodes that forget. */
  forgetful: boolean;
  /** One transaction in so many is led by a coordinator, though clients could count the votes. */
  ledEvery: number;
  /** One in so many goes with others, if clients count the votes. */
  joinsEvery: number;
};

/** Draws the time to live of the next put, if it has one. */
type Lifetimes = () => { ttlMs?: Millis };

export type Clients = Plan["clients"];

const TRANSACTIONS_LEAST = 30;
const TRANSACTIONS_MOST = 60;
/** The least time of a request, roughly. */
const REQUEST_MS = 10;

/** `lifetimes` says how long what they put lives. */
export function drawClients(random: Random, setting: Setting, lifetimes: Lifetimes): Clients {
  return new Draw(random, setting, lifetimes).clients();
}

/** About how long the clients are busy when nothing goes wrong. */
export function spanOf(clients: Clients): Millis {
  const spans = clients.map(({ requests }) => requests.reduce((sum, { afterMs }) => sum + afterMs + REQUEST_MS, 0));
  return Math.max(...spans);
}

/** Draws the protocol, and the node that leads. */
export function led(random: Random, { protocol: mix, coordinators, replicas }: Setting, anyNode: boolean): Led {
  const protocol = mix === "mixed" ? random.pick(["2pc", "3pc"] as const) : mix;
  if (protocol === "2pc" || !anyNode) return { protocol };
  return { protocol, leader: random.pick([...coordinators, ...replicas]) };
}

export function names(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}${index + 1}`);
}

class Draw {
  readonly #random: Random;
  readonly #setting: Setting;
  readonly #lifetimes: Lifetimes;
  readonly #keys: Key[];
  /** Whether any node leads three-phase commits, or only the one that the id belongs to while it is up. */
  readonly #anyNode: boolean;

  constructor(random: Random, setting: Setting, lifetimes: Lifetimes) {
    this.#random = random;
    this.#setting = setting;
    this.#lifetimes = lifetimes;
    this.#keys = names("k", random.whole(2, 8));
    this.#anyNode = random.chance(0.3);
  }

  clients(): Clients {
    const random = this.#random;
    const clients = names("client-", random.whole(1, 10)).map((address) => ({
      address,
      patienceMs: random.pick([15, 30, 300, 1000]),
      requests: [] as Request[],
    }));
    const count = random.whole(TRANSACTIONS_LEAST, TRANSACTIONS_MOST);
    const reads = random.chance(0.8) ? Math.floor(count / 2) : 0;
    const thinkMs = random.pick([1, 1, 20, 200]);
    const { forgetful, joinsEvery } = this.#setting;
    const isOrdered = forgetful || Number.isFinite(joinsEvery);
    const txns = Array.from({ length: count }, (_, index) => nameOf(index + 1, isOrdered));
    for (const [index, txn] of txns.entries()) {
      const request = this.#transact(txn, thinkMs);
      if (index % this.#setting.ledEvery === 0) Object.assign(request, { isLed: true });
      // JOINT1. A transaction that only reads waits for no key, so no client puts it into a batch.
      const writes = request.kind === "transact" && request.operations.length > 0;
      if (writes && index % joinsEvery === 1) Object.assign(request, { joined: joinedTo(request) });
      random.pick(clients).requests.push(request);
    }
    for (let read = 0; read < reads; read += 1) {
      const { requests } = random.pick(clients);
      requests.splice(random.whole(0, requests.length), 0, this.#read(thinkMs));
    }
    if (random.chance(0.4)) this.#repeat(clients);
    return clients;
  }

  /** Sends some requests once more, under the same id, from any client. In a mixed run, every second one changes its protocol. */
  #repeat(clients: Clients): void {
    const all = clients.flatMap(({ requests }) => requests.filter((request) => request.kind === "transact"));
    for (const [index, request] of this.#random.some(all, 0.1).entries()) {
      request.isShared = true;
      if (this.#setting.protocol === "mixed" && index % 2 === 0) request.hasBothProtocols = true;
      const other = request.protocol === "2pc" ? "3pc" : "2pc";
      const again = { ...request, protocol: request.hasBothProtocols ? other : request.protocol };
      const { requests } = this.#random.pick(clients);
      requests.splice(this.#random.whole(0, requests.length), 0, { ...again, afterMs: this.#random.whole(0, 300) });
    }
  }

  #transact(txn: TxnId, thinkMs: Millis): Request {
    const random = this.#random;
    const keys = random.some(this.#keys, random.pick([0.2, 0.4]));
    const written = keys.length > 0 ? keys : [random.pick(this.#keys)];
    const operations = written.map((key): Operation => {
      const count = key.replace("k", "n");
      if (random.chance(0.35)) return { op: "add", key: count, delta: random.whole(-5, 9) };
      if (random.chance(0.12)) return { op: "del", key };
      return { op: "put", key, value: JSON.stringify(txn), ...this.#lifetimes() };
    });
    const checks = random.chance(0.2) ? [this.#check(operations.map(({ key }) => key))] : [];
    const readsOnly = checks.length > 0 && random.chance(0.2);
    return {
      kind: "transact",
      afterMs: random.skewed(0, thinkMs),
      txn,
      ...led(random, this.#setting, this.#anyNode),
      operations: readsOnly ? [] : operations,
      checks,
      insists: random.pick(["no", "asks", "repeats", "repeats"]),
    };
  }

  /** On a key that it writes itself, or another. */
  #check(written: readonly Key[]): Check {
    const random = this.#random;
    const key = random.pick([...written, ...this.#keys]);
    return { key, is: random.pick(["exists", "absent"]) };
  }

  #read(thinkMs: Millis): Request {
    const random = this.#random;
    const keys = random.some([...this.#keys, ...this.#keys.map((key) => key.replace("k", "n"))], 0.2);
    return {
      kind: "read",
      afterMs: random.skewed(0, thinkMs),
      replica: random.pick(this.#setting.replicas),
      keys: keys.length > 0 ? keys : [random.pick(this.#keys)],
      consistency: random.chance(0.8) ? "linearizable" : "committed",
    };
  }
}

/** Two that add to the same number. One of them has a key of its own, and the other one wants a key to be there. */
function joinedTo(request: Request): Joinable[] {
  if (request.kind !== "transact") return [];
  const { txn, operations } = request;
  const key = operations.find(({ op }) => op === "add")?.key ?? "n1";
  const nameBy = (letter: string) => `${txn.slice(0, 10)}${letter}${txn.slice(11)}`;
  const own: Operation = { op: "put", key: "k1", value: JSON.stringify(nameBy("J")) };
  return [
    { txn: nameBy("J"), operations: [{ op: "add", key, delta: 1 }, own], checks: [] },
    { txn: nameBy("K"), operations: [{ op: "add", key, delta: 2 }], checks: [{ key: "k2", is: "exists" }] },
  ];
}

/** Short, or of the form that has an order in time. */
function nameOf(number: number, ordered: boolean): TxnId {
  return ordered ? String(number).padStart(26, "0") : `t${number}`;
}

const LIFETIMES_MS = [1, 20, 100, 500];
/** Clock errors of expirers, each for a while. */
const AHEAD_MS = [-2000, -100, 0, 0, 100, 2000];
const STEP = 0.2;
const LIMITS = [1, 2, 8, 64];

/** Lets some puts expire, in about half of the runs. */
export function lifetimesOf(random: Random): Lifetimes {
  const share = random.chance(0.5) ? random.pick([0.4, 0.9]) : 0;
  return () => (random.chance(share) ? { ttlMs: random.pick(LIFETIMES_MS) } : {});
}

/** Draws clients that remove expired keys, and clients that share a session. They are as busy as the others, and there are none if nothing expires. */
export function drawExpirers(random: Random, setting: Setting, clients: Clients): Clients {
  const requests = clients.flatMap((client) => client.requests);
  if (!requests.some((request) => request.kind === "transact" && request.operations.some(mayExpire))) return [];
  const spanMs = spanOf(clients);
  const expirers = names("expirer-", random.whole(1, 2)).map((address) => {
    return {
      address,
      patienceMs: random.pick([15, 30, 300]),
      requests: drawRequests(random, setting, address, spanMs),
    };
  });
  return [...expirers, ...drawVisitors(random, setting, spanMs)];
}

const SESSION = "session";
const VISITS = 16;

/** One client starts and extends a short-lived session while two others read it, so it often expires during an extension. */
function drawVisitors(random: Random, setting: Setting, spanMs: Millis): Clients {
  const ttlMs = random.pick([3, 10, 30]);
  const startMs = random.whole(0, Math.floor(spanMs));
  const put: Operation = { op: "put", key: SESSION, value: "1", ttlMs };
  const extensions: Pick<Joinable, "operations" | "checks">[] = [
    { operations: [put], checks: [{ key: SESSION, is: "exists" }] },
    { operations: [put], checks: [{ key: SESSION, is: "absent" }] },
    { operations: [{ op: "add", key: SESSION, delta: 1, ...(startMs % 2 === 0 && { ttlMs }) }], checks: [] },
  ];
  const writes = names("visit.", VISITS).map((txn, index): Request => {
    const deed = index % 2 === 0 ? { operations: [put], checks: [] } : random.pick(extensions);
    const afterMs = index === 0 ? startMs : (index % 2) * random.skewed(0, ttlMs);
    return { kind: "transact", afterMs, txn, ...led(random, setting, true), ...deed, insists: "asks" };
  });
  const reads = (): Request[] =>
    Array.from({ length: 2 * VISITS }, (_, index) => {
      const afterMs = index === 0 ? startMs : random.skewed(0, ttlMs / 3);
      return {
        kind: "read",
        afterMs,
        replica: random.pick(setting.replicas),
        keys: [SESSION],
        consistency: "linearizable",
      };
    });
  return [writes, reads(), reads()].map((requests, index) => ({
    address: `visitor-${index + 1}`,
    patienceMs: 300,
    requests,
  }));
}

function drawRequests(random: Random, setting: Setting, address: string, spanMs: Millis): Request[] {
  const count = random.whole(10, 40);
  let aheadMs = 0;
  return names(`${address}.`, count).map((txn) => {
    if (random.chance(STEP)) aheadMs = random.pick(AHEAD_MS);
    return {
      kind: "expire",
      afterMs: random.whole(0, Math.floor((2 * spanMs) / count)),
      aheadMs,
      replica: random.pick(setting.replicas),
      limit: random.pick(LIMITS),
      txn,
      ...led(random, setting, true),
      insists: random.pick(["no", "asks", "repeats"]),
    };
  });
}
