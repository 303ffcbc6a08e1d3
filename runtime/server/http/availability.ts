/** Answers 503 until there is a cluster, and again when the server stops; in between, requests go to the cluster's application. */

import { type Application, guarded, plainApp } from "./app.js";
import type { Authenticator } from "./authenticator.js";
import { mountHealth, notYet } from "./health.js";
import type { Answer } from "./protocol/answers.js";
import type { Names } from "./protocol/guard.js";
import { send } from "./protocol/send.js";
import type { Views } from "./views.js";

/** `name` is the cluster's, and `delayMs` how long it waits between the phases of a transaction. */
export type ServedCluster = {
  name: string;
  delayMs?: number | undefined;
  app: Application;
  authenticator: Authenticator;
  views: Views;
};

export class Availability {
  readonly names: Names;
  readonly #unavailable: Application;
  #reason: () => string;
  #cluster: ServedCluster | undefined;

  /** `reason`: why there is no cluster yet. */
  constructor(names: Names, reason: () => string) {
    this.names = names;
    this.#reason = reason;
    this.#unavailable = unavailableApp(names, () => this.#reason());
  }

  /** For a server, in place of an application. */
  readonly fetch: Application["fetch"] = (...asked) => (this.#cluster?.app ?? this.#unavailable).fetch(...asked);

  /** The cluster, or the answer while there is none. */
  get cluster(): ServedCluster | Answer {
    return this.#cluster ?? notYet(this.#reason());
  }

  serve(cluster: ServedCluster): void {
    this.#cluster = cluster;
  }

  stop(reason: string): void {
    this.#reason = () => reason;
    this.#cluster = undefined;
  }
}

/** Healthy, and not ready. */
function unavailableApp(names: Names, reason: () => string): Application {
  const app = plainApp();
  mountHealth(app, async () => reason());
  // A browser ignores `retry-after`, and would show this answer until a person reloads the dashboard.
  app.get("/", (request) => {
    const answer = notYet(reason());
    return send(request, { ...answer, headers: { ...answer.headers, refresh: "1" } });
  });
  app.all("*", (request) => send(request, notYet(reason())));
  return guarded(app, names);
}
