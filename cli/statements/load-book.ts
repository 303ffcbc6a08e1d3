/** Keeps the counts of a cluster in its data folder for a day, a sample each minute, and serves them for plots. */

import { join } from "node:path";
import type { Status } from "../../runtime/api/cluster/status.js";
import { RollingFile } from "../../runtime/cluster/data-folder/rolling-file.js";
import type { Extra } from "../../runtime/server/http/routes/extra.js";
import type { Counted } from "./rates.js";

const EVERY_MS = 60_000;
const DAY_MS = 24 * 60 * EVERY_MS;
const NAME = "load";
/** More than the samples of a day. */
const BYTES_MOST = 1024 * 1024;

export class LoadBook {
  readonly #file: RollingFile;
  readonly #status: () => Promise<Status>;
  readonly #timer: NodeJS.Timeout;

  constructor(folder: string, status: () => Promise<Status>) {
    this.#file = new RollingFile(join(folder, NAME), BYTES_MOST);
    this.#status = status;
    this.#timer = setInterval(() => void this.#keep().catch(() => undefined), EVERY_MS).unref();
  }

  readonly extra: Extra = {
    name: "readLoad",
    method: "get",
    path: "/v1/load",
    summary: "Get the load of the last day, minute by minute",
    word: "load",
    answer: async () => ({ samples: [...this.#kept(), await this.#sample()] }),
  };

  /** The last minute would be missing after a restart. */
  async close(): Promise<void> {
    clearInterval(this.#timer);
    await this.#keep().catch(() => undefined);
    this.#file.close();
  }

  async #sample(): Promise<Counted> {
    const { traffic, nodes, inDoubt } = await this.#status();
    const worked = nodes.map(({ id, epoch, details }) => ({
      id,
      epoch,
      ...(details && { details: { flushes: details.flushes, messages: details.messages } }),
    }));
    return { at: Date.now(), status: { traffic, nodes: worked, inDoubt: { length: inDoubt.length } } };
  }

  async #keep(): Promise<void> {
    this.#file.append([JSON.stringify(await this.#sample())]);
  }

  #kept(): Counted[] {
    const since = Date.now() - DAY_MS;
    return this.#file.entries((line) => JSON.parse(line) as Counted).filter(({ at }) => at > since);
  }
}
