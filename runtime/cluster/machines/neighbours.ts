/** The lines of a participant to the others of its cluster: over them nodes in doubt ask each other, and learn who is up. */

import { setTimeout as sleep } from "node:timers/promises";
import type { NodeId } from "../../../actors/transaction.js";
import type { Log } from "../../api/log.js";
import type { Certificates } from "../../network/certificates.js";
import { dialPatiently, type Line, type LineEvents } from "../../network/connection.js";
import type { Enrolment } from "../../nodes/hosts/machine.js";
import type { Child } from "../../nodes/supervisor/child.js";
import { withAdvice } from "../../support/text.js";
import { hasSameMembers } from "./enrolment.js";
import { watchForRemoval } from "./removal-notice.js";
import type { Switchboard } from "./switchboard.js";

export type NeighbourOptions = {
  id: NodeId;
  certificates: Certificates | undefined;
  switchboard: Switchboard;
  log: Log | undefined;
  enrolment(): Enrolment | undefined;
  /** The node of this machine, once it was started. */
  node(): Child | undefined;
};

/** Frames behind the greeting. */
type Frame = { up: number | undefined } | { down: number | undefined } | { envelope?: { epoch?: number } };

/** How long to wait before a neighbour is dialled again. */
const PAUSE_MS = 300;
/** After so many refusals in a row there is no hope that the other end only has to hear the news. */
const REFUSALS_TOLD = 20;

export class Neighbours {
  readonly #options: NeighbourOptions;
  readonly #lines = new Map<Line, NodeId>();
  /** Ends the dialling of each participant. */
  readonly #dialled = new Map<NodeId, AbortController>();
  readonly #closing = new AbortController();

  constructor(options: NeighbourOptions) {
    this.#options = options;
    void watchForRemoval(options, this.#closing.signal).catch(() => undefined);
  }

  /** Of two participants the one whose name comes first dials the other. */
  dial(): void {
    const { id, enrolment } = this.#options;
    for (const node of enrolment()?.spec.replicas ?? []) {
      if (node <= id || this.#dialled.has(node) || this.#closing.signal.aborted) continue;
      const ending = new AbortController();
      this.#dialled.set(node, ending);
      void this.#keepLine(node, ending.signal).catch(() => undefined);
    }
  }

  /** Serves a line after its greeting. `forget` is to be called when it is lost. */
  serve(line: Line, source: NodeId): LineEvents["hear"] {
    const { switchboard, node } = this.#options;
    this.#lines.set(line, source);
    switchboard.connect([source], line);
    const { state, epoch } = node() ?? {};
    if (state === "up") line.send({ up: epoch });
    // MEM11. This machine may have been unreachable when the neighbour's epoch was chosen. The node would drop every message of a
    // lower epoch, even the question by which the neighbour finds out whether its storage is current.
    const lifted = (told: number | undefined): number | undefined =>
      told && Math.max(told, switchboard.epochOf(source));
    return (said) => {
      const frame = said as Frame;
      if ("up" in frame) switchboard.peer(source, true, lifted(frame.up), { link: "remote" });
      else if ("down" in frame) switchboard.peer(source, false, lifted(frame.down));
      else switchboard.receive({ ...frame.envelope, epoch: lifted(frame.envelope?.epoch) }, line);
    };
  }

  forget(line: Line): void {
    this.#lines.delete(line);
  }

  tell(frame: Frame): void {
    for (const line of this.#lines.keys()) line.send(frame);
  }

  /** Ends all connections if the members change, so that a connection proves that both of its ends know the same members. */
  follow(enrolment: Enrolment): void {
    if (!hasSameMembers(enrolment, this.#options.enrolment())) this.#disconnect("the members have changed");
  }

  /** The connections to all other participants, or undefined if one is missing. */
  get all(): Line[] | undefined {
    const { id, enrolment } = this.#options;
    const newest = new Map([...this.#lines].map(([line, node]) => [node, line]));
    const isComplete = enrolment()?.spec.replicas.every((node) => node === id || newest.has(node));
    return isComplete ? [...newest.values()] : undefined;
  }

  close(): void {
    this.#closing.abort();
    this.#disconnect("the participant was stopped");
  }

  #disconnect(reason: string): void {
    for (const ending of this.#dialled.values()) ending.abort();
    this.#dialled.clear();
    for (const line of this.#lines.keys()) line.end(reason);
  }

  async #keepLine(target: NodeId, signal: AbortSignal): Promise<void> {
    const { id: source, certificates, enrolment } = this.#options;
    const dialled = () => {
      const { spec, machines, generations = {} } = enrolment() as Enrolment;
      const greeting = { cluster: spec.cluster, source, target, at: machines[source], generations };
      return { at: machines[target] ?? "", greeting, certificates };
    };
    let reported: string | undefined;
    const failed = (reason: string, remedy?: string): void => {
      if (remedy !== undefined && remedy !== reported)
        this.#options.log?.({
          level: "warn",
          event: "neighbour-refuses",
          says: withAdvice(reason, remedy),
          node: target,
        });
      reported = remedy;
    };
    for (let refusals = 0; !signal.aborted; await sleep(PAUSE_MS, undefined, { signal })) {
      const line = await dialPatiently(dialled, { signal, failed });
      const refused = await this.#untilLost(line, target);
      refusals = refused === undefined ? 0 : refusals + 1;
      if (refusals === REFUSALS_TOLD) this.#tellRefusal(target, `${refused}`);
    }
  }

  /** Resolves with the reason if the other end did not want the line. */
  #untilLost(line: Line, target: NodeId): Promise<string | undefined> {
    return new Promise((resolve) => {
      const end: LineEvents["end"] = (_, refused) => {
        this.#options.switchboard.disconnect(line);
        this.forget(line);
        resolve(refused?.message);
      };
      line.open({ hear: this.serve(line, target), end });
    });
  }

  #tellRefusal(node: NodeId, reason: string): void {
    const says = `${node} refused a connection from this participant: ${reason}`;
    this.#options.log?.({ level: "warn", event: "neighbour-refuses", says, node });
  }
}
