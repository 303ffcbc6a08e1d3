/** Passes envelopes between the node of this machine, which runs in a thread, and nodes on other machines. */

import { MessageChannel } from "node:worker_threads";
import type { Envelope } from "../../../actors/message.js";
import type { Address, NodeId } from "../../../actors/transaction.js";
import type { Link } from "../../../actors/vouching/vouching.js";
import type { Life } from "../../api/cluster/tracing.js";
import { deferred } from "../../async/deferred.js";
import type { Line } from "../../network/connection.js";
import type { Host } from "../../nodes/hosts/host.js";
import { ROUTER } from "../../nodes/node-spec.js";
import { isEnvelope } from "../../nodes/transport/message-shape.js";
import { hearFrom, PortSender } from "../../nodes/transport/port.js";

/** VOUCH1. How long a node that has started waits for a machine to connect, before it takes that machine for down. */
const CONNECTED_WITHIN_MS = 1000;

/** The envelopes of a coordinator that has not reported its own node yet. */
type Introduction = { early: Envelope[]; done: ReturnType<typeof deferred<void>> };

export class Switchboard {
  readonly #ports = new Map<Address, PortSender>();
  /** The line to each address elsewhere. */
  readonly #lines = new Map<Address, Line>();
  /** The incarnations of nodes elsewhere that are up. */
  readonly #up = new Map<NodeId, { epoch: number; link: Link | undefined }>();
  /** The last incarnation of each node elsewhere. */
  readonly #known = new Map<NodeId, number>();
  readonly #highest = new Map<NodeId, number>();
  readonly #live: (life: Life) => void;
  readonly #introductions = new Map<Line, Introduction>();
  /** Resolves when the node has taken in the latest report. */
  #told: Promise<unknown> = Promise.resolve();
  #host: Host | undefined;
  #patience: NodeJS.Timeout | undefined;
  #routerEpoch = 0;

  /** `live` is told when a node elsewhere comes or goes, as far as that can be seen from here. */
  constructor(live: (life: Life) => void) {
    this.#live = live;
  }

  /** Links a node that has just started to all addresses elsewhere, and reports who is up. */
  attach(host: Host, nodes: readonly NodeId[], router: Address): void {
    this.detach();
    this.#host = host;
    this.link([...nodes, router]);
    for (const [node, { epoch, link }] of this.#up) this.#tell(node, true, epoch, link);
    this.#patience = setTimeout(() => {
      for (const node of nodes) if (!this.isUp(node)) this.#tell(node, false, 0);
    }, CONNECTED_WITHIN_MS).unref();
  }

  /** Links the running node to the addresses that are new to it. */
  link(addresses: readonly Address[]): void {
    const host = this.#host;
    for (const address of addresses) {
      if (!host || this.#ports.has(address)) continue;
      const { port1: near, port2: far } = new MessageChannel();
      hearFrom(near, (envelope) => this.#lines.get(address)?.sendEnvelope(envelope));
      this.#ports.set(address, new PortSender(near));
      void host.control.link(address, far).catch(() => undefined);
    }
  }

  detach(): void {
    clearTimeout(this.#patience);
    this.#host = undefined;
    for (const port of this.#ports.values()) port.close();
    this.#ports.clear();
  }

  connect(addresses: readonly Address[], line: Line): void {
    for (const address of addresses) this.#lines.set(address, line);
  }

  /** VOUCH4. Holds back the requests on this connection until `introduced`, so that no read overtakes the check. */
  awaitIntroduction(line: Line): void {
    this.#introductions.set(line, { early: [], done: deferred() });
  }

  /** To be called when the coordinator has reported whether its node is up. */
  async introduced(line: Line): Promise<void> {
    await this.#told;
    const { early = [], done } = this.#introductions.get(line) ?? {};
    this.#introductions.delete(line);
    for (const envelope of early) this.receive(envelope, line);
    done?.resolve();
  }

  /** Like `Line.roundTrip`, but resolves only when the node knows of the witness at the other end. */
  async confirm(line: Line): Promise<boolean> {
    await this.#introductions.get(line)?.done.promise;
    const isOpen = await line.roundTrip();
    await this.#told;
    return isOpen;
  }

  /** Forgets a line that was lost, and reports its nodes as down. */
  disconnect(line: Line): void {
    this.#introductions.get(line)?.done.resolve();
    this.#introductions.delete(line);
    for (const [address, known] of this.#lines) {
      if (known !== line) continue;
      this.#lines.delete(address);
      this.peer(address, false, undefined, { reason: "there is no connection to its machine" });
    }
  }

  /** Takes what came over a line. An address that is behind another line is not believed. */
  receive(envelope: unknown, line: Line): void {
    if (!isEnvelope(envelope) || this.#lines.get(envelope.source) !== line) return;
    const early = this.#introductions.get(line)?.early;
    if (early) early.push(envelope);
    else this.#ports.get(envelope.source)?.send(envelope.source === ROUTER ? this.#ofLatestRouter(envelope) : envelope);
  }

  /** A router's epoch is its start time, and a node ignores earlier epochs. The clock of a new machine may be behind the old one. */
  #ofLatestRouter(envelope: Envelope): Envelope {
    this.#routerEpoch = Math.max(this.#routerEpoch, envelope.epoch);
    return { ...envelope, epoch: this.#routerEpoch };
  }

  /** Notes that a node elsewhere is up or down, and reports it to ours. */
  peer(
    node: NodeId,
    up: boolean,
    epoch = this.#up.get(node)?.epoch,
    { reason, link }: { reason?: string; link?: Link | undefined } = {},
  ): void {
    if (epoch === undefined) return;
    this.#highest.set(node, Math.max(epoch, this.epochOf(node)));
    if (this.isUp(node) !== up) this.#note(node, up, epoch, reason);
    if (up) this.#up.set(node, { epoch, link });
    else this.#up.delete(node);
    this.#tell(node, up, epoch, link);
  }

  /** Whether a node elsewhere is known to be up. */
  isUp(node: NodeId): boolean {
    return this.#up.has(node);
  }

  /** The highest epoch of a node elsewhere that was reported. The node here ignores lower ones. */
  epochOf(node: NodeId): number {
    return this.#highest.get(node) ?? 0;
  }

  #note(node: NodeId, up: boolean, epoch: number, why: string | undefined): void {
    const hasRunOn = up && this.#known.get(node) === epoch;
    const reason = hasRunOn ? "it was unreachable, but kept running" : why;
    const state = up ? "up" : reason === undefined ? "down" : "silent";
    this.#known.set(node, epoch);
    this.#live({ node, epoch, at: Date.now(), state, ...(reason !== undefined && { reason }) });
  }

  #tell(node: NodeId, up: boolean, epoch: number, link?: Link): void {
    const told = this.#host?.control.call((control) => control.peer(node, up, epoch, link));
    this.#told = Promise.resolve(told).catch(() => undefined);
  }
}
