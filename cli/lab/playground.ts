/**
 * Runs one transaction, or two that race, on a temporary cluster, one action at a time. The nodes are real, but they hold every
 * message and their clocks stand still, so nothing happens between two actions.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { ProtocolName } from "../../actors/transaction.js";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import { VOTE_NO } from "../../runtime/api/cluster/crash-points.js";
import { AyesError } from "../../runtime/api/errors.js";
import type { Supervisor } from "../../runtime/nodes/supervisor/supervisor.js";
import { checkTransaction } from "../../runtime/validation/transactions.js";
import { CLIENT, type PlayedTrace } from "../diagram/causality.js";
import { isAmong } from "../diagram/shows/links.js";
import type { Recorded } from "../diagram/shows/playground-show.js";
import type { Pair } from "../diagram/stage.js";
import { until } from "../terminal/polling.js";
import { type HeldMessage, PlaygroundClient } from "./playground-client.js";
import { PlaygroundRecorder } from "./playground-recorder.js";

/** `counted` is the two-phase commit in which the client counts the votes. */
export type PlaygroundProtocol = ProtocolName | "counted";

/** `step` delivers all messages that are not delayed, and loses those on cut links. If there are none, time passes until the next timeout. */
export type Action =
  | { action: "step" }
  | { action: "timeout-means-dead"; on: boolean }
  | { action: "kill" | "restart" | "vote-no"; node: string }
  | { action: "cut" | "mend"; between: Pair }
  | { action: "deliver" | "drop" | "delay"; messages: readonly number[] };

/** A message that was sent and has not been received. A message that `isNext` is the oldest one on its link. */
export type InFlight = {
  id: number;
  txn: string | undefined;
  source: string;
  target: string;
  kind: string;
  isDelayed: boolean;
  isNext: boolean;
};

export type PlaygroundState = Recorded & {
  protocol: PlaygroundProtocol;
  inFlight: InFlight[];
  /** The participants that were told to vote no. */
  refusing: string[];
  /** Whether more steps would change nothing: the transaction is finished, or it waits for a node or a link. */
  isSettled: boolean;
};

type Write = { id: string; key: string; value: string | number };

const ALONE: readonly Write[] = [{ id: "order-1", key: "stock", value: 8 }];
/** A link keeps its order, so only requests from two coordinators can arrive in different orders. These ids belong to c1 and c2. */
const RACE: readonly Write[] = ["Alice", "Bob"].map((id) => ({ id, key: "seat", value: id }));
/** The coordinator's timeout is the shortest, so a lost PREPARE or vote leads straight to an abort. */
const VOTE_TIMEOUT_MS = 2000;
const RETRY_MS = 3000;
/** A delayed message outlasts every timeout. */
const DELAY_MS = 4000;
const TICK_MS = 500;
const LONGEST_WAIT_MS = 6000;
/** A message reaches the mailbox of its target a moment after the sender's step has ended. */
const QUIET_MS = 10;
/** Drawing a trace takes quadratic time. */
const STEPS_MOST = 600;

export class Playground {
  readonly cluster: ReturningCluster;
  readonly #protocol: PlaygroundProtocol;
  readonly #supervisor: Supervisor;
  readonly #recorder: PlaygroundRecorder;
  readonly #refusing = new Set<string>();
  /** The cluster time until which each delayed message is held. */
  readonly #delayed = new Map<number, number>();
  /** The nodes that have declared a running peer dead. A restart of either node ends that belief. */
  #suspicions: Pair[] = [];
  #timeoutMeansDead = false;
  #client: PlaygroundClient | undefined;
  #held: HeldMessage[] = [];
  #elapsedMs = 0;
  /** The recorder's progress when time last passed. */
  #progressAtWait: number | undefined;
  /** The cluster time of the last progress. Every timer of the nodes expires within `RETRY_MS` of it. */
  #lastProgress = { count: 0, atMs: 0 };
  #queue: Promise<unknown> = Promise.resolve();

  private constructor(
    cluster: ReturningCluster,
    supervisor: Supervisor,
    protocol: PlaygroundProtocol,
    recorder: PlaygroundRecorder,
  ) {
    this.#supervisor = supervisor;
    this.cluster = cluster;
    this.#protocol = protocol;
    this.#recorder = recorder;
    cluster.tracing.observe((event) => this.#recorder.observe(event));
  }

  /** Resolves when every PREPARE is in flight. */
  static async start(protocol: PlaygroundProtocol, isRace = false): Promise<Playground> {
    const writes = isRace ? RACE : ALONE;
    const { openEmbedded } = await import("../../runtime/open-embedded.js");
    const { ClusterStore } = await import("../../runtime/transactions/cluster-store.js");
    const engine = await openEmbedded({
      temporary: true,
      chaos: true,
      trace: true,
      coordinators: writes.length,
      protocol: protocol === "counted" ? "2pc" : protocol,
      settings: { resendAfterMs: RETRY_MS, inquireAfterMs: RETRY_MS },
    });
    const cluster = new ClusterStore(engine);
    try {
      const { supervisor } = engine.forPlayground;
      const [txns, nodes] = [writes.map(({ id }) => id), (await cluster.status()).nodes.map(({ id }) => id)];
      const playground = new Playground(cluster, supervisor, protocol, new PlaygroundRecorder(txns, nodes));
      await cluster.step({});
      for (const { id, key, value } of writes) {
        if (protocol === "counted") {
          const { operations, checks } = checkTransaction([{ op: "put", key, value }]);
          const request = { txn: id, operations, checks, deadlineMs: VOTE_TIMEOUT_MS };
          playground.#client = new PlaygroundClient(request, supervisor, playground.#recorder);
          await playground.#client.begin();
        } else {
          // The picture shows the reply.
          cluster.put(key, value, { id, deadlineMs: VOTE_TIMEOUT_MS, retry: false }).catch(() => undefined);
        }
        await until("a node has the transaction", async () =>
          (await cluster.held()).held.some(({ txn }) => txn === id),
        );
        // A busy replica could otherwise receive the second PREPARE before the first one.
        await playground.#settle();
      }
      return playground;
    } catch (error) {
      await cluster.close();
      throw error;
    }
  }

  get state(): PlaygroundState {
    const inFlight = this.#held.map(({ id, txn, source, node, body, after }) => {
      return {
        id,
        txn,
        source,
        target: node,
        kind: body.kind,
        isDelayed: this.#delayed.has(id),
        isNext: after === undefined,
      };
    });
    const hasWaited =
      this.#progressAtWait === this.#recorder.progress && this.#elapsedMs - this.#lastProgress.atMs >= RETRY_MS;
    const isSettled = inFlight.length === 0 && hasWaited;
    const [trace, rival] = this.#recorder.traces as [PlayedTrace, PlayedTrace?];
    return {
      protocol: this.#protocol,
      trace,
      ...(rival && { rival }),
      links: this.#recorder.links,
      timeoutMeansDead: this.#timeoutMeansDead,
      inFlight,
      refusing: [...this.#refusing],
      isSettled,
    };
  }

  /** Runs the actions of all callers in order. */
  act(action: Action): Promise<PlaygroundState> {
    const result = this.#queue.then(async () => {
      if (this.#recorder.events > STEPS_MOST) {
        throw new AyesError("too-large", `this transaction has more than ${STEPS_MOST} steps`, { next: "start over" });
      }
      this.#recorder.beginAction();
      await this.#run(action).finally(() => this.#settle());
      const count = this.#recorder.progress;
      if (count !== this.#lastProgress.count) this.#lastProgress = { count, atMs: this.#elapsedMs };
      return this.state;
    });
    this.#queue = result.catch(() => undefined);
    return result;
  }

  async close(): Promise<void> {
    await this.#queue;
    await this.cluster.close();
  }

  async #run(asked: Action): Promise<void> {
    const { cluster } = this;
    switch (asked.action) {
      case "step":
        return this.#step();
      case "kill":
        return this.#kill(asked.node);
      case "timeout-means-dead":
        if (this.#protocol !== "3pc")
          throw new AyesError("invalid", "only three-phase commit relies on a failure detector");
        this.#timeoutMeansDead = asked.on;
        this.#progressAtWait = undefined;
        return;
      case "restart":
        return this.#restart(asked.node);
      case VOTE_NO:
        await cluster.crash(asked.node, { at: VOTE_NO });
        return void this.#refusing.add(asked.node);
      case "deliver":
        return this.#deliver(this.#find(asked.messages));
      case "delay":
        for (const { id } of this.#find(asked.messages)) this.#delayed.set(id, this.#elapsedMs + DELAY_MS);
        return;
      case "drop":
        return this.#drop(this.#find(asked.messages));
      case "cut":
      case "mend":
        return this.#changeLink(asked.between, asked.action === "cut");
    }
  }

  async #kill(node: string): Promise<void> {
    if (node === CLIENT && this.#client) {
      this.#client.kill();
      for (const { id, source } of this.#held) if (source === CLIENT) await this.cluster.drop(id);
      return;
    }
    // A node forgets in a crash that it was told to vote no.
    this.#refusing.delete(node);
    this.#suspicions = this.#suspicions.filter((pair) => !pair.includes(node));
    await this.cluster.crash(node, { restart: false });
    this.#client?.onNodeDown(node);
  }

  /** A failure detector that uses timeouts receives no heartbeat over a cut link, so it reports a running node as dead. */
  async #suspectUnreachable(): Promise<void> {
    const running = this.#supervisor.children().filter(({ state }) => state === "up");
    const known = [...this.#suspicions];
    for (const { spec, host } of running) {
      this.#recorder.beginAction();
      for (const { spec: peer, epoch = 0 } of running) {
        const pair: Pair = [spec.self, peer.self];
        if (peer === spec || !this.#recorder.isCut(...pair) || isAmong(known, ...pair)) continue;
        this.#suspicions.push(pair);
        await host?.control.call((control) => control.peer(peer.self, false, epoch));
        await this.#settle();
      }
      await this.#drop(this.#held.filter(({ source, node }) => this.#recorder.isCut(source, node)));
      this.#held = await this.#releaseUnseen();
    }
  }

  #holderOf({ node }: HeldMessage): PlaygroundClient | ReturningCluster {
    return node === CLIENT && this.#client ? this.#client : this.cluster;
  }

  #changeLink(between: Pair, isCut: boolean): void {
    const unknown = between.find((node) => !this.#recorder.nodes.includes(node));
    if (unknown !== undefined) throw new AyesError("no-such-node", `this playground has no node ${unknown}`);
    if (between[0] === between[1]) throw new AyesError("invalid", "a link needs two different nodes");
    if (!isCut && isAmong(this.#suspicions, ...between)) {
      const detail = `${between.join(" and ")} have declared each other dead, so they would ignore a mended link`;
      throw new AyesError("invalid", detail, { next: "kill one of them first, or start over" });
    }
    this.#recorder.changeLink(between, isCut);
  }

  async #drop(messages: readonly HeldMessage[]): Promise<void> {
    for (const message of messages) {
      await this.#holderOf(message).drop(message.id);
      this.#recorder.lose(message);
    }
  }

  async #restart(node: string): Promise<void> {
    const { nodes } = await this.cluster.status();
    if (nodes.some(({ id, state }) => id === node && state === "up")) return;
    await this.cluster.restart(node);
    await this.#settle();
    this.#recorder.removeUnsent(node, this.#held);
    await this.#client?.onNodeUp(node);
  }

  #find(ids: readonly number[]): HeldMessage[] {
    const missing = ids.find((id) => !this.#held.some((message) => message.id === id));
    if (missing !== undefined) throw new AyesError("not-waiting", `message ${missing} is no longer in flight`);
    return this.#held.filter(({ id }) => ids.includes(id));
  }

  async #step(): Promise<void> {
    const [progress, events] = [this.#recorder.progress, this.#recorder.events];
    if (this.#timeoutMeansDead && this.#ready().length === 0) await this.#suspectUnreachable();
    if (this.#recorder.events > events) return;
    for (let waitedMs = 0; waitedMs < LONGEST_WAIT_MS; waitedMs += TICK_MS) {
      const ready = this.#ready();
      if (ready.length > 0) return this.#deliver(ready);
      this.#progressAtWait = progress;
      this.#elapsedMs += TICK_MS;
      await this.#recorder.timing(async () => {
        await this.cluster.advance(TICK_MS);
        this.#client?.advance(TICK_MS);
        await this.cluster.held();
      });
      if (this.#recorder.events > events) return;
    }
  }

  /** A link keeps its order, so a delayed message also holds back the later messages on its link. */
  #ready(): HeldMessage[] {
    const isDelayed = ({ id }: HeldMessage) => (this.#delayed.get(id) ?? 0) > this.#elapsedMs;
    return this.#held.filter(({ id, source, node }) => {
      return !this.#held.some((one) => one.source === source && one.node === node && one.id <= id && isDelayed(one));
    });
  }

  async #deliver(sent: readonly HeldMessage[]): Promise<void> {
    const lost = sent.filter(({ source, node }) => this.#recorder.isCut(source, node));
    await this.#drop(lost);
    // The losses get a frame of their own.
    if (lost.length > 0) this.#recorder.beginAction();
    const messages = sent.filter((message) => !lost.includes(message));
    // Decisions arrive first, so that no node answers "don't know" in the frame in which it learns the outcome.
    const decisions = messages.filter(({ body }) => body.kind === "decide");
    const rank = ({ source, node }: HeldMessage) =>
      decisions.some((one) => one.source === source && one.node === node) ? 0 : 1;
    for (const message of messages.toSorted((one, other) => rank(one) - rank(other))) {
      await this.#holderOf(message).release(message.id);
      await this.#releaseUnseen();
    }
  }

  /** Releases the flushes and the request to the coordinator. A crash before a flush looks like a crash before the message arrived. */
  async #releaseUnseen(): Promise<HeldMessage[]> {
    for (;;) {
      const { held } = await this.cluster.held();
      const unseen = held.find(
        (item) => item.after === undefined && (item.kind === "commit" || item.body.kind === "begin"),
      );
      if (!unseen) return [...held.filter((item) => item.kind === "message"), ...(this.#client?.held ?? [])];
      await this.cluster.release(unseen.id);
    }
  }

  /** Waits until two polls in a row find the same held messages and the same trace. */
  async #settle(): Promise<void> {
    for (let before = ""; ; await sleep(QUIET_MS)) {
      this.#held = await this.#releaseUnseen();
      const now = JSON.stringify([this.#recorder.events, this.#held.map(({ id }) => id)]);
      if (now === before) return;
      before = now;
    }
  }
}
