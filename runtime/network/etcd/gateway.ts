/**
 * Asks the JSON gateway of an etcd cluster: the member that answered last, then the others. An error says whether the request
 * may have taken effect.
 */

import { type IncomingMessage, Agent as PlainAgent, request as requestPlain } from "node:http";
import { request as requestTls, Agent as TlsAgent } from "node:https";
import { setTimeout as sleep } from "node:timers/promises";
import type { ConnectOptions } from "../../api/connect-options.js";
import { AyesError, withoutAdvice } from "../../api/errors.js";
import { SLOWEST_BYTES_PER_MS } from "../../api/limits.js";
import { Admission } from "../../async/admission.js";
import { type Backoff, backoffMs } from "../../async/backoff.js";
import { Deadline, within } from "../../async/deadline.js";
import { SingleFlight } from "../../async/single-flight.js";
import { Waiters } from "../../async/wake-up.js";
import { compact } from "../../support/defined-properties.js";
import { adviceOnCa, tlsIn } from "../tls-options.js";
import type { EtcdAddress } from "./address.js";
import { answerIn, type Failure, failureIn, lostAt } from "./failures.js";
import { SilenceTimer } from "./silence.js";

export type GatewayOptions = Pick<ConnectOptions, "ca" | "cert" | "key">;

export type AskOptions = {
  /** Whether a second arrival changes nothing. Then the request is sent again after a lost answer. */
  isRepeatable: boolean;
  /** Whether it changes nothing at all. Then a lost answer is `unavailable`. */
  isRead?: boolean;
  /** Milliseconds for all tries together. */
  withinMs?: number | undefined;
  /** Whether a try that makes progress may outlast `withinMs`, because no caller has set that deadline. */
  isTransfer?: boolean;
  /** Called when an answer was lost: then the request may still arrive, even after its repetition was answered. */
  onLost?: () => void;
};

const RANGE = "/v3/kv/range";
const TXN = "/v3/kv/txn";
/** A member without a leader then refuses the request before it proposes it. Otherwise it holds the request, and may commit it later. */
const REQUIRE_LEADER: Headers = { "grpc-metadata-hasleader": "true" };
const WITHIN_MS = 5000;
/** How long a member may be silent before the next member is asked. It grows with each round, because all members may be slow. */
const SILENCE_MS = 2000;
const PROBE_MS = 500;
/**
 * When no member has responded for this long, requests wait in this process. The kernel accepts connections for a frozen member, which
 * would have to work through all their requests when it is back.
 */
const OUTAGE_MS = 5000;
/** They wait sooner if requests of this size together have timed out since the last response. */
const OUTAGE_BYTES = 4 * 1024 * 1024;
/** The interval of the small reads that show when an outage is over. */
const PING_MS = 4000;
/** A small read stays open after the next one is sent, because a slow etcd would otherwise count as down for ever. */
const PING_TIMEOUT_MS = 20_000;
/** The concurrency of the requests that have waited. As one burst they would time out, and delay the renewal of the lease. */
const RESUMING = 16;
/** After each round in which all members have failed. */
const BACKOFF: Backoff = { firstMs: 50, maxMs: 500 };
/** The least time for another try: an answer that comes too late would turn a refusal into a doubt. */
const LEAST_MS = 2 * BACKOFF.firstMs;

export class EtcdGateway {
  readonly #address: EtcdAddress;
  readonly #agent: PlainAgent;
  readonly #isEncrypted: boolean;
  /** The member to ask first. */
  #place: number;
  #token: Promise<Login> | undefined;
  readonly #adviceOnCa: string | undefined;
  /** The Raft term of the latest answer. */
  #term: string | undefined;
  #isClosed = false;
  #heardAt = 0;
  /** When the first try was sent that has timed out since the last response. */
  #silentSince: number | undefined;
  #lostBytes = 0;
  #isDown = false;
  readonly #pinging = new SingleFlight();
  readonly #recovery = new Waiters();
  readonly #resuming = new Admission(RESUMING, { maxRequests: Number.POSITIVE_INFINITY });
  /** Counts lost connections and answers: after each, etcd may have been restored. */
  breaks = 0;

  constructor(address: EtcdAddress, certificates: GatewayOptions = {}) {
    this.#address = address;
    this.#isEncrypted = address.members[0]?.protocol === "https:";
    this.#adviceOnCa = adviceOnCa(certificates);
    const how = { keepAlive: true };
    this.#agent = this.#isEncrypted ? new TlsAgent({ ...how, ...tlsIn(certificates) }) : new PlainAgent(how);
    this.#place = Math.floor(Math.random() * address.members.length);
  }

  /**
   * Rejects with `gateway-lost` when it may have taken effect, and with `unavailable` or the reason of etcd when it certainly
   * has not. `disk-full` alone leaves that open.
   */
  ask<Answer>(path: string, body: object, how: AskOptions): Promise<Answer> {
    const headers = path === TXN && !how.isRead ? REQUIRE_LEADER : {};
    return this.#untilAnswered({ path, body: JSON.stringify(body), headers, read: readAnswer<Answer> }, how);
  }

  /** Opens an answer that goes on until it is destroyed. */
  open(path: string, body: object, withinMs?: number): Promise<IncomingMessage> {
    const read: Read<IncomingMessage> = async (response, timer) =>
      response.statusCode === 200 ? { answer: response } : readAnswer(response, timer);
    const how = { isRepeatable: true, isRead: true, withinMs };
    return this.#untilAnswered({ path, body: JSON.stringify(body), read }, how);
  }

  /** Has the next request get a new token: etcd does not always say that one is too old. */
  renewToken(): void {
    this.#token = undefined;
  }

  /** Ends all connections. Requests under way reject. */
  close(): void {
    this.#isClosed = true;
    this.#resuming.close();
    this.#recovery.wakeAll();
    this.#agent.destroy();
  }

  /** After a failure, every later request goes to the next member first, unless another request has already moved on. */
  async #tryPreferred<Answer>(request: Request<Answer>, timer: SilenceTimer): Promise<Tried<Answer>> {
    const [place, { members }] = [this.#place, this.#address];
    const tried = await this.#try(members[place] as URL, request, timer);
    if ("error" in tried && !tried.isFinal && this.#place === place) this.#place = (place + 1) % members.length;
    return tried;
  }

  async #untilAnswered<Answer>(request: Request<Answer>, how: AskOptions): Promise<Answer> {
    const { isRepeatable, isRead = false, withinMs = WITHIN_MS, onLost } = how;
    let until = performance.now() + withinMs;
    const failures: Failure[] = [];
    for (;;) {
      const round = 1 + Math.floor(failures.length / this.#address.members.length);
      const send = () => this.#tryPreferred(request, new SilenceTimer(round * SILENCE_MS, tryDeadline(how, until)));
      const tried = await this.#whenUp(request.path, until, send);
      if ("answer" in tried) return tried.answer;
      failures.push(tried);
      until = laterDeadline(how, until, failures.length);
      this.breaks += 1;
      if (tried.isLost) onLost?.();
      const mayRepeat = !tried.isFinal && (isRepeatable || !tried.isLost) && !this.#isClosed;
      const restMs = until - performance.now() - LEAST_MS;
      if (!mayRepeat || restMs < 0) throw errorOf(failures, isRead);
      const isRound = failures.length % this.#address.members.length === 0;
      if (isRound) await sleep(Math.min(backoffMs(BACKOFF, round), restMs));
      // A stall has used up the time that the next try needs.
      if (isRound && until - performance.now() < LEAST_MS / 2) throw errorOf(failures, isRead);
    }
  }

  /** Calls `send` at once, or after the outage if there is still time then. */
  async #whenUp<Answer>(path: string, until: number, send: () => Promise<Tried<Answer>>): Promise<Tried<Answer>> {
    if (!this.#isDown) return send();
    const deadline = new Deadline(until - performance.now());
    const ping = () => this.#ping();
    while (this.#isDown && !this.#isClosed && deadline.leftMs > 0)
      await within(deadline.leftMs, this.#pinging.run(ping));
    const hosts = this.#address.members.map(({ host }) => host).join(", ");
    const refuse = async () => ({ ...lostAt(hosts, { name: "TimeoutError" }, false), isFinal: true });
    if (this.#isClosed || deadline.leftMs < LEAST_MS) return refuse();
    if (path.startsWith("/v3/lease/")) return send();
    return this.#resuming.run(deadline, { send, refuse, isServed: (tried) => "answer" in tried });
  }

  /** Sends a small read to all members. Any response ends the outage, and so do failures without a timeout, which leave nothing queued. */
  #ping(): Promise<void> {
    const timer = new SilenceTimer(PING_TIMEOUT_MS, Number.POSITIVE_INFINITY);
    const ask = async (member: URL, place: number): Promise<void> => {
      const { answer } = this.#send(new URL(RANGE, member), this.#smallRead, timer.signal);
      (await answer).on("error", () => undefined).resume();
      if (this.#isDown) this.#place = place;
      this.#endSilence();
    };
    const asked = this.#address.members.map(ask);
    void Promise.allSettled(asked).then(() => timer.end());
    Promise.any(asked).catch(() => timer.signal.aborted || this.#endSilence());
    return this.#recovery.wait(PING_MS);
  }

  #endSilence(): void {
    this.#heardAt = performance.now();
    this.#silentSince = undefined;
    this.#lostBytes = 0;
    this.#isDown = false;
    this.#recovery.wakeAll();
  }

  get #smallRead(): string {
    return JSON.stringify({ key: Buffer.from(this.#address.prefix).toString("base64") });
  }

  async #try<Answer>(member: URL, request: Request<Answer>, timer: SilenceTimer): Promise<Tried<Answer>> {
    const { path, body, read } = request;
    const sentAt = performance.now();
    let sent: Sent | undefined;
    try {
      const asked = this.#login(member, timer);
      const login = await asked;
      // It was not sent, whatever has become of the question for a token.
      if ("error" in login) return { ...login, isLost: false };
      const sendingMs = body.length / SLOWEST_BYTES_PER_MS;
      const probe = (): void => void this.#probe(member, timer, performance.now() + sendingMs);
      const headers = { ...request.headers, ...compact({ authorization: login.token }) };
      sent = this.#send(new URL(path, member), body, timer.signal, headers, sendingMs > PROBE_MS && probe);
      const response = await sent.answer;
      this.#endSilence();
      const tried = await read(response, timer);
      if ("answer" in tried) this.#term = (tried.answer as Headed).header?.raft_term ?? this.#term;
      if ("answer" in tried || !tried.isStale || !this.#address.user) return tried;
      if (this.#token === asked) this.#token = undefined;
      return { ...tried, error: new AyesError("unavailable", withoutAdvice(tried.error)), isFinal: false };
    } catch (error) {
      if (timer.signal.aborted) {
        this.#closeIdle();
        this.#silentSince ??= Math.max(sentAt, this.#heardAt);
        this.#lostBytes += body.length;
        this.#isDown = performance.now() - this.#silentSince >= OUTAGE_MS || this.#lostBytes >= OUTAGE_BYTES;
      }
      return lostAt(
        member.host,
        timer.signal.aborted ? timer.signal.reason : error,
        sent?.hasLeft() ?? false,
        this.#adviceOnCa,
      );
    } finally {
      timer.end();
    }
  }

  /**
   * Buffers in the kernel and in proxies hide whether a large request still moves. So its member does not count as silent while it
   * answers small reads on another connection. An election ends that, because etcd drops the writes that the old leader has not taken.
   */
  async #probe(member: URL, timer: SilenceTimer, until: number): Promise<void> {
    timer.reset();
    const request: Request<Headed> = { path: RANGE, body: this.#smallRead, read: readAnswer };
    for (let term = this.#term; performance.now() < until; term ??= this.#term) {
      await sleep(PROBE_MS, undefined, { ref: false });
      if (!timer.isRunning) return;
      const tried = await this.#try(member, request, new SilenceTimer(timer.silenceMs, Number.POSITIVE_INFINITY));
      if ("answer" in tried && (term ?? this.#term) === this.#term) timer.reset();
    }
  }

  /** After a timeout, the idle connections may be silent too, and each of them would cost a request another timeout. */
  #closeIdle(): void {
    for (const socket of Object.values(this.#agent.freeSockets).flat()) socket?.destroy();
  }

  /** `onAlive` runs when the member confirms the head of the request. A connection that a firewall has dropped never gets that far. */
  #send(url: URL, body: string, signal: AbortSignal, headers?: Headers, onAlive?: false | (() => void)): Sent {
    const expecting = onAlive && { expect: "100-continue", "content-length": Buffer.byteLength(body) };
    const request = (this.#isEncrypted ? requestTls : requestPlain)(url, {
      method: "POST",
      agent: this.#agent,
      signal,
      headers: {
        "content-type": "application/json",
        ...headers,
        ...expecting,
      },
    });
    if (onAlive) request.once("continue", onAlive);
    let hasLeft = false;
    const leave = () => {
      hasLeft = true;
    };
    request.once("socket", (socket) => {
      if (request.reusedSocket || !socket.connecting) return leave();
      socket.once(this.#isEncrypted ? "secureConnect" : "connect", leave);
      socket.once("close", () => {
        this.breaks += 1;
      });
    });
    const answer = new Promise<IncomingMessage>((resolve, reject) => {
      request.once("response", resolve);
      request.on("error", reject);
    });
    request.end(body);
    return { answer, hasLeft: () => hasLeft };
  }

  /** The token of the user, if the address names one and etcd asks for users. Kept until it is too old. */
  #login(member: URL, timer: SilenceTimer): Promise<Login> {
    const { user } = this.#address;
    if (!user) return NOBODY;
    if (this.#token) return this.#token;
    const asked = this.#authenticate(member, timer);
    this.#token = asked;
    const forget = () => {
      if (this.#token === asked) this.#token = undefined;
    };
    asked.then((login) => "error" in login && forget(), forget);
    return asked;
  }

  async #authenticate(member: URL, timer: SilenceTimer): Promise<Login> {
    const sent = this.#send(new URL("/v3/auth/authenticate", member), JSON.stringify(this.#address.user), timer.signal);
    const tried = await readAnswer<{ token: string }>(await sent.answer, timer);
    if ("answer" in tried) return tried.answer;
    return /authentication is not enabled/.test(tried.error.message) ? {} : tried;
  }
}

function tryDeadline({ isTransfer }: AskOptions, until: number): number {
  return isTransfer ? Number.POSITIVE_INFINITY : until;
}

/** The first try of a transfer has no deadline, so it must not use up the time of the later tries. */
function laterDeadline({ isTransfer, withinMs = WITHIN_MS }: AskOptions, until: number, failures: number): number {
  return isTransfer && failures === 1 ? performance.now() + withinMs : until;
}

async function readAnswer<Answer>(response: IncomingMessage, timer: SilenceTimer): Promise<Tried<Answer>> {
  let said = "";
  for await (const piece of response.setEncoding("utf8")) {
    timer.reset();
    said += piece;
  }
  const answer = response.statusCode === 200 ? answerIn<Answer>(said) : undefined;
  return answer === undefined ? failureIn(response.statusCode, said) : { answer };
}

/** What all tries together say. The first one had the most time to learn a reason. */
function errorOf(failures: readonly Failure[], isRead: boolean): AyesError {
  const [first, last] = [failures[0] as Failure, failures.at(-1) as Failure];
  if (!isRead && failures.some(({ isLost }) => isLost)) return new AyesError("gateway-lost", first.error.message);
  return last.isFinal ? last.error : first.error;
}

type Tried<Answer> = { answer: Answer } | Failure;
type Read<Answer> = (response: IncomingMessage, timer: SilenceTimer) => Promise<Tried<Answer>>;
type Headers = Readonly<Record<string, string>>;
type Request<Answer> = { path: string; body: string; headers?: Headers; read: Read<Answer> };
type Headed = { header?: { raft_term?: string } };
type Login = { token?: string } | Failure;
const NOBODY: Promise<Login> = Promise.resolve({});

/** A request under way, and whether it may have reached the member. */
type Sent = { answer: Promise<IncomingMessage>; hasLeft(): boolean };
