/**
 * Asks the JSON gateway of an etcd cluster: the member that answered last, then the others. An error says whether the request
 * may have taken effect.
 */

import { type IncomingMessage, Agent as PlainAgent, request as requestPlain } from "node:http";
import { request as requestTls, Agent as TlsAgent } from "node:https";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import type { ConnectOptions } from "../../api/connect-options.js";
import { AyesError } from "../../api/errors.js";
import { type Backoff, backoffMs } from "../../async/backoff.js";
import { tlsIn } from "../tls-options.js";
import type { EtcdAddress } from "./address.js";
import { answerIn, type Failure, failureIn, lostAt } from "./failures.js";

export type GatewayOptions = Pick<ConnectOptions, "ca" | "cert" | "key">;

export type AskOptions = {
  /** Whether a second arrival changes nothing. Then the request is sent again after a lost answer. */
  isRepeatable: boolean;
  /** Whether it changes nothing at all. Then a lost answer is `unavailable`. */
  isRead?: boolean;
  /** Milliseconds for all tries together. */
  withinMs?: number | undefined;
  /** Called when an answer was lost: then the request may still arrive, even after its repetition was answered. */
  onLost?: () => void;
};

const WITHIN_MS = 5000;
/** How long one member may take before the next one is asked; more with each round, since all may be slow. */
const TRY_MS = 2000;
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
  #isClosed = false;
  /** Counts lost connections and answers: after each, etcd may have been restored. */
  breaks = 0;

  constructor(address: EtcdAddress, certificates: GatewayOptions = {}) {
    this.#address = address;
    this.#isEncrypted = address.members[0]?.protocol === "https:";
    const how = { keepAlive: true, ...tlsIn(certificates) };
    this.#agent = this.#isEncrypted ? new TlsAgent(how) : new PlainAgent(how);
    this.#place = Math.floor(Math.random() * address.members.length);
  }

  /**
   * Rejects with `gateway-lost` when it may have taken effect, and with `unavailable` or the reason of etcd when it certainly
   * has not. `disk-full` alone leaves that open.
   */
  ask<Answer>(path: string, body: object, how: AskOptions): Promise<Answer> {
    return this.#untilAnswered(how, (ms) => {
      return this.#try(path, body, ms, async (response) => {
        const said = await text(response);
        const answer = response.statusCode === 200 ? answerIn<Answer>(said) : undefined;
        return answer === undefined ? failureIn(response.statusCode, said) : { answer };
      });
    });
  }

  /** Opens an answer that goes on until it is destroyed. */
  open(path: string, body: object): Promise<IncomingMessage> {
    return this.#untilAnswered({ isRepeatable: true, isRead: true }, (ms) => {
      return this.#try(path, body, ms, async (response) => {
        if (response.statusCode === 200) return { answer: response };
        return failureIn(response.statusCode, await text(response));
      });
    });
  }

  /** Has the next request get a new token: etcd does not always say that one is too old. */
  renewToken(): void {
    this.#token = undefined;
  }

  /** Ends all connections. Requests under way reject. */
  close(): void {
    this.#isClosed = true;
    this.#agent.destroy();
  }

  /** Turns to the next member, unless another request has done so. */
  #leave(place: number): void {
    if (this.#place === place) this.#place = (place + 1) % this.#address.members.length;
  }

  async #untilAnswered<Answer>(how: AskOptions, attempt: (ms: number) => Promise<Tried<Answer>>): Promise<Answer> {
    const { isRepeatable, isRead = false, withinMs = WITHIN_MS, onLost } = how;
    const until = performance.now() + withinMs;
    const failures: Failure[] = [];
    for (;;) {
      const place = this.#place;
      const round = 1 + Math.floor(failures.length / this.#address.members.length);
      const tried = await attempt(Math.max(1, Math.min(round * TRY_MS, until - performance.now())));
      if ("answer" in tried) return tried.answer;
      failures.push(tried);
      this.breaks += 1;
      if (tried.isLost) onLost?.();
      const mayRepeat = !tried.isFinal && (isRepeatable || !tried.isLost) && !this.#isClosed;
      const restMs = until - performance.now() - LEAST_MS;
      if (!mayRepeat || restMs < 0) throw errorOf(failures, isRead);
      this.#leave(place);
      const isRound = failures.length % this.#address.members.length === 0;
      if (isRound) await sleep(Math.min(backoffMs(BACKOFF, round), restMs));
      // A stall has used up the time that the next try needs.
      if (isRound && until - performance.now() < LEAST_MS / 2) throw errorOf(failures, isRead);
    }
  }

  async #try<Answer>(path: string, body: object, ms: number, read: Read<Answer>): Promise<Tried<Answer>> {
    const { host } = this.#member;
    const stop = new AbortController();
    const late = setTimeout(() => stop.abort(), ms);
    let sent: Sent | undefined;
    try {
      const asked = this.#login(stop.signal);
      const login = await asked;
      // It was not sent, whatever has become of the question for a token.
      if ("error" in login) return { ...login, isLost: false };
      sent = this.#send(path, body, stop.signal, login.token);
      const tried = await read(await sent.answer);
      if ("answer" in tried || !tried.isStale || !this.#address.user) return tried;
      if (this.#token === asked) this.#token = undefined;
      return { ...tried, error: new AyesError("unavailable", tried.error.message), isFinal: false };
    } catch (error) {
      if (stop.signal.aborted) this.#closeIdle();
      return lostAt(host, error, sent?.hasLeft() ?? false);
    } finally {
      clearTimeout(late);
    }
  }

  /** After a timeout, the idle connections may be silent too, and each of them would cost a request another timeout. */
  #closeIdle(): void {
    for (const socket of Object.values(this.#agent.freeSockets).flat()) socket?.destroy();
  }

  get #member(): URL {
    return this.#address.members[this.#place] as URL;
  }

  #send(path: string, body: object, signal: AbortSignal, authorization?: string): Sent {
    const request = (this.#isEncrypted ? requestTls : requestPlain)(new URL(path, this.#member), {
      method: "POST",
      agent: this.#agent,
      signal,
      headers: { "content-type": "application/json", ...(authorization !== undefined && { authorization }) },
    });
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
    request.end(JSON.stringify(body));
    return { answer, hasLeft: () => hasLeft };
  }

  /** The token of the user, if the address names one and etcd asks for users. Kept until it is too old. */
  #login(signal: AbortSignal): Promise<Login> {
    const { user } = this.#address;
    if (!user) return NOBODY;
    if (this.#token) return this.#token;
    const asked = this.#authenticate(user, signal);
    this.#token = asked;
    const forget = () => {
      if (this.#token === asked) this.#token = undefined;
    };
    asked.then((login) => "error" in login && forget(), forget);
    return asked;
  }

  async #authenticate(user: NonNullable<EtcdAddress["user"]>, signal: AbortSignal): Promise<Login> {
    const response = await this.#send("/v3/auth/authenticate", user, signal).answer;
    const said = await text(response);
    const answer = response.statusCode === 200 ? answerIn<{ token: string }>(said) : undefined;
    if (answer) return answer;
    const failure = failureIn(response.statusCode, said);
    return /authentication is not enabled/.test(failure.error.message) ? {} : failure;
  }
}

/** What all tries together say. The first one had the most time to learn a reason. */
function errorOf(failures: readonly Failure[], isRead: boolean): AyesError {
  const [first, last] = [failures[0] as Failure, failures.at(-1) as Failure];
  if (!isRead && failures.some(({ isLost }) => isLost)) return new AyesError("gateway-lost", first.error.message);
  return last.isFinal ? last.error : first.error;
}

type Tried<Answer> = { answer: Answer } | Failure;
type Read<Answer> = (response: IncomingMessage) => Promise<Tried<Answer>>;
type Login = { token?: string } | Failure;
const NOBODY: Promise<Login> = Promise.resolve({});

/** A request under way, and whether it may have reached the member. */
type Sent = { answer: Promise<IncomingMessage>; hasLeft(): boolean };
