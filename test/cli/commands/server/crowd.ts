/** Programs that write through links and over HTTP, each key once, and remember what they were told of it. */

import { Agent, request } from "node:http";
import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import { ERRORS } from "../../../../runtime/api/error-codes.js";
import { AyesError } from "../../../../runtime/api/errors.js";
import { defaultDeadlines } from "../../../fixture.js";

/** What a program may conclude about one of its writes. */
export type Told = "committed" | "refused" | "unknown";

const WRITERS = 12;

export class Crowd {
  readonly told = new Map<string, Told>();
  /** Answers that are none: whatever stands here is a mistake of the server. */
  readonly strange: string[] = [];
  readonly #url: URL;
  readonly #agent = new Agent({ keepAlive: true });
  readonly #links: ReturningCluster[] = [];
  #over = false;
  #writers: Promise<void>[] = [];

  constructor(url: string) {
    this.#url = new URL(url);
  }

  async begin(): Promise<void> {
    for (let index = 0; index < 2; index += 1) this.#links.push(await defaultDeadlines.connect(this.#url.origin));
    this.#writers = Array.from({ length: WRITERS }, (_, writer) => {
      const link = this.#links[writer % 4];
      return this.#write(writer, (key) => (link ? byLink(link, key) : this.#byHttp(key)));
    });
  }

  get committed(): number {
    return [...this.told.values()].filter((told) => told === "committed").length;
  }

  /** Resolves when all that was asked is answered, or will never be. */
  async end(): Promise<void> {
    this.#over = true;
    await Promise.all(this.#writers);
    this.#agent.destroy();
    for (const link of this.#links) await link.close();
  }

  async #write(writer: number, put: (key: string) => Promise<Told>): Promise<void> {
    for (let number = 0; !this.#over; number += 1) {
      const key = `${writer}/${number}`;
      const told = await put(key).catch((error: unknown) => {
        this.strange.push(String(error));
        return "unknown" as const;
      });
      this.told.set(key, told);
      // Who is not served does not hurry.
      if (told !== "committed") await new Promise((resolve) => setTimeout(resolve, 20));
    }
  }

  #byHttp(key: string): Promise<Told> {
    return new Promise((resolve, reject) => {
      const path = `/v1/keys/${key}`;
      const headers = { "content-type": "application/json" };
      const sent = request(new URL(path, this.#url), { method: "PUT", agent: this.#agent, headers }, (response) => {
        let text = "";
        response.on("data", (chunk) => {
          text += chunk;
        });
        response.on("error", () => resolve("unknown"));
        response.on("end", () => {
          if (response.statusCode === 200) return resolve("committed");
          if (response.statusCode === 504) return resolve("unknown");
          const isRefusal = response.statusCode === 503 && /"code":"(closed|unavailable|overloaded)"/.test(text);
          isRefusal ? resolve("refused") : reject(new Error(`${response.statusCode} ${text}`));
        });
      });
      sent.on("error", ({ code }: NodeJS.ErrnoException) => resolve(code === "ECONNREFUSED" ? "refused" : "unknown"));
      sent.end("1");
    });
  }
}

async function byLink(link: ReturningCluster, key: string): Promise<Told> {
  try {
    const result = await link.put(key, 1, { deadlineMs: 2000 });
    if (result.outcome !== "aborted") return result.outcome;
    if (result.why.code === "unavailable") return "refused";
  } catch (error) {
    if (error instanceof AyesError && ERRORS[error.code].class !== "broken") {
      return ERRORS[error.code].class === "refused" ? "refused" : "unknown";
    }
    throw error;
  }
  throw new Error(`a write of ${key} was aborted, though nobody else writes there`);
}
