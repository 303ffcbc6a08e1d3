/** Tells of certificates and tokens that will end: days before in the log, and always as a metric. */

import type { Log } from "../api/log.js";
import type { Metric } from "./prometheus.js";

/** Something that is good until an instant, in milliseconds since 1970. */
export type Ending = { is: "certificate" | "authority" | "token"; name: string; since: number; until: number };

const DAY_MS = 24 * 60 * 60 * 1000;
/** A warning comes so long before the end, or when a third of its time is left. */
const SOON_MS = 14 * DAY_MS;
const LOOK_EVERY_MS = 60_000;

const REMEDIES: Readonly<Record<Ending["is"], string>> = {
  certificate: "Renew it at its issuer, or with `ayes cert --renew`. Ayes loads the new files without a restart",
  authority:
    "Create a new one with `ayes cert --out FOLDER`. Append its ca.pem to that of every machine, and then replace their certificates",
  token: "Create a new token with `ayes token add`",
};

export class Endings {
  readonly all: () => readonly Ending[];
  readonly #log: Log | undefined;
  /** What was told of each, and of which end. */
  readonly #told = new Map<string, string>();

  constructor(all: () => readonly Ending[], log?: Log) {
    this.all = all;
    this.#log = log;
  }

  /** Checks now, and every minute until the returned function is called. */
  follow(): () => void {
    this.look();
    const timer = setInterval(() => this.look(), LOOK_EVERY_MS).unref();
    return () => clearInterval(timer);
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

const METRIC = "ayes_expiry_timestamp_seconds";

/** Joins the metrics of a coordinator and of its server. Both report expiries, and Prometheus allows one block for each metric. */
export function joinMetrics(...texts: string[]): string {
  const lines = texts.join("\n").split("\n");
  const expiries = new Set(lines.filter((line) => line.replace(/^# \w+ /, "").startsWith(METRIC)));
  return `${[...lines.filter((line) => !expiries.has(line)), ...expiries].join("\n")}\n`;
}

export const ENDINGS_TABLE: readonly Metric<readonly Ending[]>[] = [
  {
    name: METRIC,
    help: "Expiry time of a certificate or token, in seconds since the Unix epoch.",
    type: "gauge",
    samples: (endings) => endings.map(({ is, name, until }) => ({ labels: { is, name }, value: until / 1000 })),
  },
];
