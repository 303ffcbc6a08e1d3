/** Tells of certificates and tokens that will end: days before in the log, and always as a metric. */

import type { Server } from "node:http";
import type { Log } from "../../api/log.js";
import type { Metric } from "../../diagnostics/prometheus.js";
import type { Tokens } from "../access/tokens.js";

/** Something that is good until an instant, in milliseconds since 1970. */
export type Ending = { is: "certificate" | "authority" | "token"; name: string; since: number; until: number };

const DAY_MS = 24 * 60 * 60 * 1000;
/** A warning comes so long before the end, or when a third of its time is left. */
const SOON_MS = 14 * DAY_MS;
const LOOK_EVERY_MS = 60_000;

const REMEDIES: Readonly<Record<Ending["is"], string>> = {
  certificate: "Renew it. The server loads the new file without a restart",
  authority: "Create a new certificate authority, and new certificates for all machines",
  token: "Create a new token with `ayes token add`",
};

/** Watches the expiry of a server's certificates and tokens, until the server closes. */
export function followEndings(
  server: Server,
  certificate: { endings: readonly Ending[] } | undefined,
  tokens: Tokens,
  log: Log | undefined,
): Endings {
  const ofTokens = (): Ending[] => tokens.ending.map((ending) => ({ is: "token", ...ending }));
  const endings = new Endings(() => [...(certificate?.endings ?? []), ...ofTokens()], log);
  endings.follow(server);
  return endings;
}

export class Endings {
  readonly all: () => readonly Ending[];
  readonly #log: Log | undefined;
  /** What was told of each, and of which end. */
  readonly #told = new Map<string, string>();

  constructor(all: () => readonly Ending[], log?: Log) {
    this.all = all;
    this.#log = log;
  }

  /** Looks now, and every minute until the server closes. */
  follow(server: Server): void {
    this.look();
    const timer = setInterval(() => this.look(), LOOK_EVERY_MS).unref();
    server.once("close", () => clearInterval(timer));
  }

  look(now = Date.now()): void {
    for (const { is, name, since, until } of this.all()) {
      const stage =
        now >= until ? "expired" : until - now < Math.min(SOON_MS, (until - since) / 3) ? "expires" : "good";
      const told = `${stage} ${until}`;
      if (this.#told.get(`${is} ${name}`) === told) continue;
      this.#told.set(`${is} ${name}`, told);
      if (stage === "good") continue;
      const when = stage === "expired" ? "has expired" : `expires on ${new Date(until).toISOString().slice(0, 16)}Z`;
      const says = `the ${is} ${JSON.stringify(name)} ${when}. ${REMEDIES[is]}`;
      const level = stage === "expired" ? "error" : "warn";
      this.#log?.({ level, event: `${is}-${stage}`, says, name, expiresAt: until });
    }
  }
}

export const ENDINGS_TABLE: readonly Metric<readonly Ending[]>[] = [
  {
    name: "ayes_expiry_timestamp_seconds",
    help: "Expiry time of a certificate or token, in seconds since the Unix epoch.",
    type: "gauge",
    samples: (endings) => endings.map(({ is, name, until }) => ({ labels: { is, name }, value: until / 1000 })),
  },
];
