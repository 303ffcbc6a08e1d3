/**
 * Runs a node on another machine. `ayes participant` keeps it there; this end dials it until it answers, and again when
 * the line is lost. The node lives on without it.
 */

import type { MessagePort } from "node:worker_threads";
import type { Envelope, Message } from "../../../actors/message.js";
import type { Address, Millis, NodeId } from "../../../actors/transaction.js";
import type { MachineAddress } from "../../api/cluster/shape.js";
import { isErrorCode } from "../../api/error-codes.js";
import { AyesError } from "../../api/errors.js";
import { dialPatiently, type Line } from "../../network/connection.js";
import { type ControlPort, type NodeControl, RemoteControl } from "../control.js";
import type { NodeSpec } from "../node-spec.js";
import { isEnvelope } from "../transport/message-shape.js";
import { PortTransport } from "../transport/transport.js";
import type { Distance } from "./distance.js";
import { type Host, type HostEvents, type Notice, NoticeBoard, type StartHost } from "./host.js";

/** What a participant has to know of its cluster. It keeps that, and needs nobody to start again. */
export type Enrolment = {
  spec: Omit<NodeSpec, "folder" | "sockets" | "signals">;
  /** Where the machines of all participants are. */
  machines: Readonly<Record<NodeId, MachineAddress>>;
  /** See `Shape`. An enrolment that was stored by 0.4.0 or earlier has none. */
  generations?: Distance["generations"] | undefined;
  /** When the coordinator's program has started. */
  since: Millis;
  /** The latest incarnation of the coordinator that the participant knows, and when its program had started. */
  seen?: { epoch: number; since: Millis } | undefined;
  /** Whether the coordinator requires tokens, so that a rebuilt coordinator requires them too. */
  requiresTokens?: boolean | undefined;
};

/** The part of an enrolment that a change of members replaces. */
export type Roster = Pick<Enrolment, "machines" | "generations"> & { replicas: NodeId[] };

/** The calls that a participant answers for its coordinator. `follow` resolves when the roster is on the participant's disk. */
export type MachineControl = NodeControl & {
  follow(roster: Roster): Promise<void>;
  /** The highest epoch of another node that this participant has seen. */
  epochOf(node: NodeId): number;
  /** Returns whether the participant has stored the setting. */
  noteTokens(areRequired: boolean): boolean;
};

/** Frames on the line between a coordinator's machine and a participant, behind the greeting with the enrolment. */
export type CoordinatorFrame = { control: unknown } | { envelope: Envelope } | Notice;

/** What moves a transaction on to its next phase. */
const ENDS_PHASE: ReadonlySet<Message["kind"]> = new Set(["vote", "precommit-ack"]);

const TOKENS_EVERY_MS = 1000;

/** Starts nodes on other machines. */
export function startsAt(distance: Distance): StartHost {
  return (spec, events) => new DistantHost(spec, events, distance);
}

class DistantHost implements Host {
  readonly kind = "machine";
  readonly pid = undefined;
  readonly control: LineControl;
  seenEpoch = 0;
  readonly #spec: NodeSpec;
  readonly #distance: Distance;
  readonly #board: NoticeBoard;
  readonly #ending = new AbortController();
  /** Ports to the nodes of this machine, and to its router. */
  readonly #ports = new PortTransport((envelope) => this.#send(envelope));
  /** Votes that are kept back. */
  readonly #late = new Set<Envelope>();
  #line: Line | undefined;
  #hearControl: (message: unknown) => void = () => undefined;

  constructor(spec: NodeSpec, events: HostEvents, distance: Distance) {
    this.#spec = spec;
    this.#distance = distance;
    this.#board = new NoticeBoard(events);
    const port: ControlPort = {
      post: (control) => this.#line?.send({ control }),
      listen: (listener) => {
        this.#hearControl = listener;
      },
    };
    this.control = new LineControl(spec.self, port, this.#board.exited, (peer, link) => this.#ports.link(peer, link));
    void this.#dial(events);
  }

  /** Lets go of the node, which runs on. */
  kill(): void {
    this.#ending.abort();
    if (this.#line) this.#line.end("the coordinator closed the connection");
    else this.#exit("the coordinator closed the connection");
  }

  async #dial(events: HostEvents): Promise<void> {
    const { machines, generations, since, self: source, certificates } = this.#distance;
    const { folder: _folder, sockets: _sockets, signals: _signals, ...spec } = this.#spec;
    const { cluster, self: target } = spec;
    const enrolment: Enrolment = { spec, machines, generations, since };
    const dialled = { at: machines[target] ?? "", greeting: { cluster, source, target, enrolment }, certificates };
    const failed = (reason: string, remedy?: string) => events.away?.(reason, remedy);
    try {
      const line = await dialPatiently(dialled, { signal: this.#ending.signal, failed });
      this.#line = line;
      line.open({
        hear: (frame) => this.#hear(frame as CoordinatorFrame),
        end: (reason, refused) => {
          if (refused?.outdated) events.report({ notice: "outdated", what: refused.outdated, reason });
          else if (refused && isErrorCode(refused.code)) this.#board.fail(refused.code, refused.message);
          this.#exit(`the connection to ${dialled.at} was lost: ${reason}`);
        },
      });
    } catch {
      // It was let go.
    }
  }

  #hear(frame: CoordinatorFrame): void {
    if ("notice" in frame && frame.notice === "ready") this.#onReady(frame);
    else if ("notice" in frame) this.#board.take(this.#byOurClock(frame));
    else if ("control" in frame) this.#hearControl(frame.control);
    else if ("envelope" in frame && isEnvelope(frame.envelope)) this.#receive(frame.envelope);
  }

  #onReady(notice: Extract<Notice, { notice: "ready" }>): void {
    this.seenEpoch = notice.seen ?? 0;
    void this.#reportTokens();
    this.#board.take(notice);
  }

  /** `ayes token` changes the folder without telling this process, so it polls. The participant logs a failure to store the setting. */
  async #reportTokens(told?: boolean): Promise<void> {
    const now = this.#distance.requiresTokens();
    const note = async (control: unknown): Promise<boolean> => (control as MachineControl).noteTokens(now);
    const isDone = now === told || (await this.control.call(note).catch(() => false));
    if (!this.#ending.signal.aborted)
      setTimeout(() => this.#reportTokens(isDone ? now : told), TOKENS_EVERY_MS).unref();
  }

  /** A trace compares times of all machines. A recording runs turns again, by the clock that they had. */
  #byOurClock(notice: Notice): Notice {
    if (notice.notice !== "journal" || notice.line.whole) return notice;
    return { ...notice, line: { ...notice.line, at: notice.line.at + (this.#line?.behindMs ?? 0) } };
  }

  #receive(envelope: Envelope): void {
    const { delayMs } = this.#distance;
    if (envelope.source !== this.#spec.self) return;
    const [kept, rest] = delayMs > 0 ? partedBy(envelope, ({ kind }) => ENDS_PHASE.has(kind)) : [undefined, envelope];
    if (rest) this.#deliver(rest);
    if (!kept) return;
    this.#late.add(kept);
    setTimeout(() => this.#late.has(kept) && this.#deliver(kept), delayMs).unref();
  }

  #deliver(envelope: Envelope): void {
    this.#late.delete(envelope);
    this.#ports.send(envelope);
  }

  #send(envelope: Envelope): void {
    const { tellDelayMs } = this.#distance;
    const [decisions, rest] =
      tellDelayMs > 0 ? partedBy(envelope, ({ kind }) => kind === "decide") : [undefined, envelope];
    if (rest) this.#line?.sendEnvelope(rest);
    if (decisions) setTimeout(() => this.#line?.sendEnvelope(decisions), tellDelayMs).unref();
  }

  /** A vote that has come counts, also when its node has ended since. */
  #exit(reason: string): void {
    for (const kept of this.#late) this.#deliver(kept);
    this.#ending.abort();
    this.#ports.close();
    this.#board.exit(reason, new AyesError("unavailable", `${this.#spec.self} is unavailable: ${reason}`));
  }
}

/** The envelope with the messages that are meant, and the one with the others; undefined for one that would be empty. */
function partedBy(envelope: Envelope, isMeant: (body: Message) => boolean): (Envelope | undefined)[] {
  const [meant, others] = [envelope.bodies.filter(isMeant), envelope.bodies.filter((body) => !isMeant(body))];
  return [meant, others].map((bodies) => (bodies.length > 0 ? { ...envelope, bodies } : undefined));
}

/** Ports cannot leave this computer: what arrives at them goes over the line. */
class LineControl extends RemoteControl {
  readonly #take: (peer: Address, port: MessagePort) => void;

  constructor(
    node: NodeId,
    port: ControlPort,
    exited: Promise<never>,
    take: (peer: Address, port: MessagePort) => void,
  ) {
    super(node, port, exited);
    this.#take = take;
  }

  override async link(peer: Address, port: MessagePort): Promise<void> {
    this.#take(peer, port);
  }
}
