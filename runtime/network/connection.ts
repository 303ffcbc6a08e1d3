/**
 * Lines between machines: frames both ways over one connection, which both ends watch. A line is lost when the other end
 * has ended it or says nothing for some seconds; then it is dialled again.
 */

import { request as requestPlain } from "node:http";
import { request as requestTls } from "node:https";
import type { Duplex } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import type { PeerCertificate } from "node:tls";
import { type Fields, isNumber, isOne, isText, optional, record } from "../../actors/data/shape.js";
import type { Envelope } from "../../actors/message.js";
import type { Millis, NodeId } from "../../actors/transaction.js";
import type { MachineAddress } from "../api/cluster/shape.js";
import { AyesError } from "../api/errors.js";
import { type Backoff, backoffMs } from "../async/backoff.js";
import { withAdvice } from "../support/text.js";
import { messageOf } from "../support/thrown-values.js";
import { VERSION as RELEASE } from "../support/version.js";
import { endpointOf } from "../validation/machine-addresses.js";
import { type CertificateFailure, failureOf, ownFailure, rejectionOf } from "./certificate-failures.js";
import type { Certificates } from "./certificates.js";
import { CONGESTED_BYTES, withoutReadResults } from "./congestion.js";
import { encodeFrame, FrameReader } from "./frames.js";
import { findOwnerToken, OWNER_HEADER } from "./owner-token.js";

/** Where a machine listens for lines, by the header `upgrade`. */
export const LINE_PATH = "/v1/line";
export const LINE_NAME = "ayes-line";
/** The version of the frames. Raised when older machines would misread what is said, or vote other writes. */
const VERSION = 5;

const SAME_RELEASE = "Install the same release on all machines";

/** Who dials whom, in the first frame. This frame and a refusal also have the field `release`. */
export type Greeting = { version: number; cluster: string; source: NodeId; target: NodeId };
const GREETING: Fields<Greeting> = { version: isNumber, cluster: isText, source: isText, target: isText };
const isGreeting = record(GREETING) as (frame: unknown) => frame is Greeting;

/** Each second both ends ask for the time of the other one. That shows too that they are there. */
type Tick = { tick: Millis };
type Tock = { tock: Millis; here: Millis };
const isTick = record<Tick>({ tick: isNumber }) as (frame: unknown) => frame is Tick;
const isTock = record<Tock>({ tock: isNumber, here: isNumber }) as (frame: unknown) => frame is Tock;

/** Why the other end ends the line. */
type Refusal = { refused: { code: string; message: string; outdated?: Outdated } };
/** The part of a coordinator's data folder that a participant has found to be an older copy. */
export type Outdated = "log" | "members";
const isRefusal = record<Refusal>({
  refused: record<Refusal["refused"]>({ code: isText, message: isText, outdated: optional(isOne("log", "members")) }),
}) as (frame: unknown) => frame is Refusal;

const TICK_MS = 1000;
/** After so many ticks without a word a line is lost. Ticks are counted, so that a busy machine does not blame the other. */
const QUIET_TICKS = 5;
const ANSWER_WITHIN_MS = 5000;
const BACKOFF: Backoff = { firstMs: 50, maxMs: 1000 };

export type LineEvents = {
  hear(frame: unknown): void;
  /** Called once. `refused`: the other end does not want this line, for this reason. */
  end(reason: string, refused?: Refusal["refused"]): void;
};

export class Line {
  readonly #socket: Duplex;
  readonly #reader = new FrameReader();
  readonly #ticker: NodeJS.Timeout;
  #events: LineEvents | undefined;
  /** What came before there was anybody to hear it. */
  #early: unknown[] = [];
  readonly #now: () => Millis;
  #quiet = 0;
  /** The shortest time from a tick to its tock, by which the clocks were compared. */
  #awayMs = Number.POSITIVE_INFINITY;
  /** How far the clock of the other machine is behind ours. */
  behindMs: Millis = 0;
  #reason: string | undefined;
  /** The callers of `roundTrip`, by the number of their tick. */
  readonly #probes = new Map<number, (isAnswered: boolean) => void>();
  #lastProbe = 0;
  #refused: Refusal["refused"] | undefined;

  constructor(socket: Duplex, head: Buffer, now: () => Millis = Date.now) {
    this.#socket = socket;
    this.#now = now;
    this.#ticker = setInterval(() => this.#tick(), TICK_MS).unref();
    socket.on("error", (error) => this.end(error.message));
    socket.on("end", () => socket.end());
    socket.on("close", () => this.#close());
    socket.on("data", (chunk: Buffer) => this.#receive(chunk));
    if (head.length > 0) this.#receive(head);
  }

  /** Begins to tell what arrives. */
  open(events: LineEvents): void {
    this.#events = events;
    this.send({ tick: this.#now() });
    for (const frame of this.#early.splice(0)) this.#hear(frame);
    if (this.#socket.destroyed) this.#close();
  }

  send(frame: unknown): void {
    if (this.#socket.writable && this.#socket.writableLength < CONGESTED_BYTES) this.#socket.write(encodeFrame(frame));
  }

  /** Unlike other frames, the messages of the protocols are also sent over a congested line. */
  sendEnvelope(whole: Envelope): void {
    const envelope = this.#socket.writableLength < CONGESTED_BYTES ? whole : withoutReadResults(whole);
    if (this.#socket.writable) this.#socket.write(encodeFrame({ envelope }));
  }

  /** Resolves with true if the other end still had the connection open after this call, and with false if it is lost. */
  roundTrip(): Promise<boolean> {
    if (!this.#socket.writable) return Promise.resolve(false);
    // The other end returns the number of a tick, and a negative number is no time.
    const tick = --this.#lastProbe;
    this.send({ tick });
    return new Promise((resolve) => this.#probes.set(tick, resolve));
  }

  /** Tells the other end why it is not wanted, and ends the line. */
  refuse(error: Pick<AyesError, "code" | "message">, outdated?: Outdated): void {
    const { code, message } = error;
    this.send({ refused: { code, message, ...(outdated && { outdated }) }, release: RELEASE });
    this.#reason ??= message;
    this.#socket.end();
  }

  end(reason: string): void {
    this.#reason ??= reason;
    this.#socket.destroy();
  }

  #tick(): void {
    this.#quiet += 1;
    if (this.#quiet > QUIET_TICKS) this.end(`the other machine sent nothing for ${(QUIET_TICKS * TICK_MS) / 1000} s`);
    else this.send({ tick: this.#now() });
  }

  #receive(chunk: Buffer): void {
    this.#quiet = 0;
    try {
      for (const frame of this.#reader.push(chunk)) {
        if (this.#events) this.#hear(frame);
        else this.#early.push(frame);
      }
    } catch (error) {
      this.end(`the other machine sent an invalid message: ${messageOf(error)}`);
    }
  }

  #hear(frame: unknown): void {
    if (isTick(frame)) this.send({ tock: frame.tick, here: this.#now() });
    else if (isTock(frame)) this.#compare(frame);
    else if (isRefusal(frame)) this.#refused = frame.refused;
    else this.#events?.hear(frame);
  }

  #compare({ tock, here }: Tock): void {
    this.#probes.get(tock)?.(true);
    if (this.#probes.delete(tock)) return;
    const now = this.#now();
    if (now - tock > this.#awayMs) return;
    this.#awayMs = now - tock;
    this.behindMs = Math.round((tock + now) / 2 - here);
  }

  #close(): void {
    clearInterval(this.#ticker);
    for (const resolve of this.#probes.values()) resolve(false);
    this.#probes.clear();
    const events = this.#events;
    this.#events = undefined;
    events?.end(this.#refused?.message ?? this.#reason ?? "the other machine closed the connection", this.#refused);
  }
}

/** The other end of a line, and how this machine proves who it is. */
export type Dialled = {
  at: MachineAddress;
  /** With more than who dials whom, if the other end knows what to do with it. */
  greeting: Omit<Greeting, "version">;
  certificates: Certificates | undefined;
};

/**
 * Dials until there is an answer, or `signal` ends it. A function is asked each time: the other end may move. `failed` gets
 * a remedy if the cause is a certificate.
 */
export async function dialPatiently(
  asked: Dialled | (() => Dialled),
  { signal, failed }: { signal: AbortSignal; failed?(reason: string, remedy?: string): void },
): Promise<Line> {
  for (let failures = 1; ; failures += 1) {
    const dialled = typeof asked === "function" ? asked() : asked;
    try {
      return await dialLine(dialled, signal);
    } catch (error) {
      signal.throwIfAborted();
      const { reason = reasonOf(error), next } = certificateFailure(error, dialled) ?? {};
      failed?.(`${dialled.greeting.target} cannot be reached at ${dialled.at}: ${reason}`, next);
      await sleep(backoffMs(BACKOFF, failures), undefined, { signal });
    }
  }
}

/** Like `dialPatiently`. The message of the rejection is the last failure, or `fallback` if no attempt has failed. */
export function dialOrExplain(dialled: Dialled, signal: AbortSignal, fallback: string): Promise<Line> {
  let reason = fallback;
  const dialling = dialPatiently(dialled, {
    signal,
    failed: (latest, remedy) => (reason = withAdvice(latest, remedy)),
  });
  return dialling.catch(() => Promise.reject(new Error(reason)));
}

/** Dials once. */
export function dialLine({ at, greeting, certificates }: Dialled, signal: AbortSignal): Promise<Line> {
  const { host, port } = endpointOf(at);
  const owner = certificates ? undefined : findOwnerToken(host, port);
  return new Promise((resolve, reject) => {
    const attempt = (certificates ? requestTls : requestPlain)({
      host: owner?.address ?? host,
      port,
      path: LINE_PATH,
      agent: false,
      signal,
      timeout: ANSWER_WITHIN_MS,
      headers: { connection: "Upgrade", upgrade: LINE_NAME, ...(owner && { [OWNER_HEADER]: owner.token }) },
      ...(certificates && proofOf(certificates, greeting.target)),
    });
    attempt.once("upgrade", (_, socket, head) => {
      socket.setTimeout(0);
      socket.setNoDelay(true);
      const line = new Line(socket, head);
      line.send({ version: VERSION, release: RELEASE, ...greeting });
      resolve(line);
    });
    attempt.once("response", (response) => {
      response.destroy();
      const message = `the server at that address is not an Ayes participant (HTTP status ${response.statusCode})`;
      reject(Object.assign(new Error(message), { code: `HTTP_${response.statusCode}` }));
    });
    attempt.once("timeout", () => attempt.destroy(new Error("the connection timed out")));
    attempt.on("error", reject);
    attempt.end();
  });
}

/** An address proves nothing: the certificate has to name the node that is dialled. */
function proofOf({ ca, cert, key }: Certificates, target: NodeId) {
  const checkServerIdentity = (_host: string, shown: PeerCertificate) => flawOf(shown, target);
  return { ca, cert, key, minVersion: "TLSv1.3", checkServerIdentity } as const;
}

/** Why a certificate does not prove that its bearer is this node. */
export function flawOf({ subject }: Pick<PeerCertificate, "subject">, node: NodeId): Error | undefined {
  const named = subject?.CN;
  return named === node
    ? undefined
    : new Error(`its certificate was issued for ${JSON.stringify(named)}, not for ${node}`);
}

/** Reads the first frame of a line. */
export function readGreeting(frame: unknown): Greeting {
  if (!isGreeting(frame)) {
    throw new AyesError(
      "other-version",
      `the other machine did not send a valid handshake for version ${VERSION} of the protocol between Ayes machines`,
    );
  }
  if (frame.version === VERSION) return frame;
  // The machine that has dialled shows this message, so it names both nodes.
  const { source, target, version } = frame;
  const release = "release" in frame ? `Ayes ${frame.release}` : "another release of Ayes";
  throw new AyesError(
    "other-version",
    `${source || "the coordinator"} runs ${release} (protocol ${version}), but ${target} runs Ayes ${RELEASE} (protocol ${VERSION}). ${SAME_RELEASE}`,
  );
}

function certificateFailure(error: unknown, { certificates, greeting }: Dialled): CertificateFailure | undefined {
  if (!certificates) return undefined;
  const { code = "" } = error as NodeJS.ErrnoException;
  const theirs = code === "HTTP_401" ? rejectionOf(certificates, greeting.target) : failureOf(code, greeting.target);
  return theirs && (ownFailure(certificates) ?? theirs);
}

function reasonOf(error: unknown): string {
  const { message, code } = error as NodeJS.ErrnoException;
  if (code === "ECONNREFUSED") return "nothing is listening there (connection refused)";
  if (code === "ECONNRESET" || code === "EPROTO")
    return `${message}. Check that both machines were started with --cert, or both without it`;
  const [first] = error instanceof AggregateError ? (error.errors as Error[]) : [];
  return message || first?.message || "the connection failed";
}
