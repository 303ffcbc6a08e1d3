/** Passes envelopes between the node of this machine, which runs in a thread, and nodes on other machines. */

import { MessageChannel } from "node:worker_threads";
import type { Address, NodeId } from "../../../../actors/transaction.js";
import type { Life } from "../../../api/cluster/tracing.js";
import type { Line } from "../../../network/connection.js";
import type { Host } from "../../../nodes/hosts/host.js";
import { isEnvelope } from "../../../nodes/transport/message-shape.js";
import { hearFrom, PortSender } from "../../../nodes/transport/port.js";

export class Switchboard {
  readonly #ports = new Map<Address, PortSender>();
  /** The line to each address elsewhere. */
  readonly #lines = new Map<Address, Line>();
  /** The incarnations of nodes elsewhere that are up. */
  readonly #up = new Map<NodeId, number>();
  /** The last incarnation of each node elsewhere. */
  readonly #known = new Map<NodeId, number>();
  readonly #live: (life: Life) => void;
  #host: Host | undefined;

  /** `live` is told when a node elsewhere comes or goes, as far as that can be seen from here. */
  constructor(live: (life: Life) => void) {
    this.#live = live;
  }

  /** Links a node that has just started to all addresses elsewhere, and reports who is up. */
  attach(host: Host, addresses: readonly Address[]): void {
    this.detach();
    this.#host = host;
    this.link(addresses);
    for (const [node, epoch] of this.#up) this.#tell(node, true, epoch);
  }

  /** Links the running node to the addresses that are new to it. */
  link(addresses: readonly Address[]): void {
    const host = this.#host;
    for (const address of addresses) {
      if (!host || this.#ports.has(address)) continue;
      const { port1: near, port2: far } = new MessageChannel();
      hearFrom(near, (envelope) => this.#lines.get(address)?.send({ envelope }));
      this.#ports.set(address, new PortSender(near));
      void host.control.link(address, far).catch(() => undefined);
    }
  }

  detach(): void {
    this.#host = undefined;
    for (const port of this.#ports.values()) port.close();
    this.#ports.clear();
  }

  connect(addresses: readonly Address[], line: Line): void {
    for (const address of addresses) this.#lines.set(address, line);
  }

  /** Forgets a line that was lost, and reports its nodes as down. */
  disconnect(line: Line): void {
    for (const [address, known] of this.#lines) {
      if (known !== line) continue;
      this.#lines.delete(address);
      this.peer(address, false, undefined, "there is no connection to its machine");
    }
  }

  /** Takes what came over a line. An address that is behind another line is not believed. */
  receive(envelope: unknown, line: Line): void {
    if (!isEnvelope(envelope) || this.#lines.get(envelope.source) !== line) return;
    this.#ports.get(envelope.source)?.send(envelope);
  }

  /** Notes that a node elsewhere is up or down, and reports it to ours. */
  peer(node: NodeId, up: boolean, epoch = this.#up.get(node), reason?: string): void {
    if (epoch === undefined) return;
    if (this.isUp(node) !== up) this.#note(node, up, epoch, reason);
    if (up) this.#up.set(node, epoch);
    else this.#up.delete(node);
    this.#tell(node, up, epoch);
  }

  /** Whether a node elsewhere is known to be up. */
  isUp(node: NodeId): boolean {
    return this.#up.has(node);
  }

  #note(node: NodeId, up: boolean, epoch: number, why: string | undefined): void {
    const hasRunOn = up && this.#known.get(node) === epoch;
    const reason = hasRunOn ? "it was unreachable, but kept running" : why;
    const state = up ? "up" : reason === undefined ? "down" : "silent";
    this.#known.set(node, epoch);
    this.#live({ node, epoch, at: Date.now(), state, ...(reason !== undefined && { reason }) });
  }

  #tell(node: NodeId, up: boolean, epoch: number): void {
    void this.#host?.control.call((control) => control.peer(node, up, epoch)).catch(() => undefined);
  }
}
