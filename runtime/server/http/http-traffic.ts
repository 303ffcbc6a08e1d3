/** Counts requests by route, connections and open streams, for Prometheus. */

import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Log } from "../../api/log.js";
import { SharedRuns } from "../../async/shared-runs.js";
import { ENDINGS_TABLE, type Endings } from "../../diagnostics/endings.js";
import type { Metric } from "../../diagnostics/prometheus.js";
import { Refusals } from "./refusals.js";

type Counted = { route: string; status: number; count: number };

/** The pattern of the route that answered a request. */
const routes = new WeakMap<IncomingMessage, string>();
/** How to end the answers that go on until their clients leave. */
const streams = new WeakMap<IncomingMessage, () => void>();

export function noteRoute(incoming: IncomingMessage, pattern: string): void {
  routes.set(incoming, pattern);
}

/** `end` ends the answer in order. */
export function noteStream(incoming: IncomingMessage, end: () => void): void {
  streams.set(incoming, end);
}

export class HttpTraffic {
  readonly #texts = new SharedRuns(() => this.#text());
  readonly #counted = new Map<string, Counted>();
  readonly #open = new Set<ServerResponse>();
  readonly #links: () => number;
  readonly #refusals: Refusals | undefined;
  #server: Server | undefined;
  #endings: Endings | undefined;
  /** The most specific patterns first. */
  #served: { pattern: string; isFor: RegExp }[] = [];

  /** `links` says how many programs are connected. */
  constructor(links: () => number, log?: Log) {
    this.#links = links;
    this.#refusals = log && new Refusals(log);
  }

  /** Tells of what ends among the metrics, too. */
  show(endings: Endings): void {
    this.#endings = endings;
  }

  /** Adds routes, so that requests that are refused earlier are counted under theirs too. */
  serves(patterns: readonly string[]): void {
    const served = [...patterns].map((pattern) => ({ pattern, isFor: matcherOf(pattern) }));
    this.#served = [...this.#served, ...served].sort((one, other) => other.pattern.length - one.pattern.length);
  }

  /** Counts an answer that did not come from the application. */
  answered(incoming: IncomingMessage, status: number): void {
    this.#refusals?.note(incoming, status);
    this.#count(routes.get(incoming) ?? this.#routeOf(incoming) ?? "other", status);
  }

  /** Counts all requests of a server from now on. */
  attend(server: Server): void {
    this.#server = server;
    const count = (incoming: IncomingMessage, outgoing: ServerResponse) => {
      this.#open.add(outgoing);
      outgoing.once("close", () => {
        this.#open.delete(outgoing);
        this.answered(incoming, outgoing.statusCode);
      });
    };
    server.on("request", count);
    server.on("checkContinue", count);
  }

  /** Whether a request is under way. */
  get isBusy(): boolean {
    return this.#open.size > 0;
  }

  /** Ends streams in order, which would otherwise be cut off when the server closes. */
  endStreams(): void {
    for (const { req } of this.#open) streams.get(req)?.();
  }

  /** In the text format of Prometheus, with the figures of this process. */
  text(): Promise<string> {
    return this.#texts.run();
  }

  async #text(): Promise<string> {
    const connections = await new Promise<number>((resolve) => {
      if (this.#server) this.#server.getConnections((_, count = 0) => resolve(count));
      else resolve(0);
    });
    const open = [...this.#open].filter(({ req }) => streams.has(req)).length;
    const seen = { requests: [...this.#counted.values()], connections, links: this.#links(), streams: open };
    // Routes import this file, and `app.dashboard()` must work in an ES module bundle, in which prom-client cannot be loaded.
    const { processText, textOf } = await import("../../diagnostics/prometheus.js");
    const endings = await textOf(ENDINGS_TABLE, this.#endings?.all() ?? []);
    return `${await textOf(HTTP_TABLE, seen)}\n${endings}\n${await processText()}`;
  }

  #routeOf({ url = "" }: IncomingMessage): string | undefined {
    const [path = ""] = url.split("?");
    return this.#served.find(({ isFor }) => isFor.test(path))?.pattern;
  }

  #count(route: string, status: number): void {
    const name = `${status} ${route}`;
    this.#counted.getOrInsert(name, { route, status, count: 0 }).count += 1;
  }
}

/** A last parameter takes all that follows (`/v1/keys/{key}`), another one a single part (`/v1/nodes/{id}/log`). */
export function matcherOf(pattern: string): RegExp {
  const text = pattern.replaceAll(".", "\\.").replace(/\{\w+\}$/, ".*");
  return new RegExp(`^${text.replaceAll(/\{\w+\}/g, "[^/]+")}$`);
}

type HttpSeen = { requests: readonly Counted[]; connections: number; links: number; streams: number };

const HTTP_TABLE: readonly Metric<HttpSeen>[] = [
  {
    name: "ayes_http_requests_total",
    help: "HTTP requests, by route pattern and response status.",
    type: "counter",
    samples: ({ requests }) =>
      requests.map(({ route, status, count }) => ({ labels: { route, status: String(status) }, value: count })),
  },
  {
    name: "ayes_connections",
    help: "Open connections to the server, including those of `connect()` clients.",
    type: "gauge",
    samples: ({ connections }) => [{ value: connections }],
  },
  {
    name: "ayes_links",
    help: "Clients that are connected with `connect()`, including the REPL and other CLI commands.",
    type: "gauge",
    samples: ({ links }) => [{ value: links }],
  },
  {
    name: "ayes_live_streams",
    help: "Open HTTP streams, such as watches and the dashboard's live updates.",
    type: "gauge",
    samples: ({ streams }) => [{ value: streams }],
  },
];
