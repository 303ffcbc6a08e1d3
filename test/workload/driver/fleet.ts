/** The processes of the application. Each has a slot, and a new process takes over the slot of one that was stopped. */

import type { Address } from "../application/application.js";
import type { HistoryFile } from "../history-file.js";
import type { Backend } from "./backend.js";
import type { Build } from "./build.js";
import { Instance } from "./instance.js";
import { eventually, Overdue, within } from "./patience.js";

type Parts = Pick<Fleet, "backend" | "build" | "history" | "poolSize" | "recoveryMs"> & { processes: number };

export class Fleet {
  readonly backend: Backend;
  readonly build: Build;
  readonly history: HistoryFile;
  readonly poolSize: number;
  readonly recoveryMs: number;
  readonly slots: number[];
  readonly #working = new Map<number, Instance>();
  readonly #started: Instance[] = [];

  constructor({ backend, build, history, poolSize, recoveryMs, processes }: Parts) {
    this.backend = backend;
    this.build = build;
    this.history = history;
    this.poolSize = poolSize;
    this.recoveryMs = recoveryMs;
    this.slots = Array.from({ length: processes }, (_, slot) => slot);
  }

  at(slot: number): Instance | undefined {
    return this.#working.get(slot);
  }

  /** Starts a process without workers. As under a supervisor, a process that cannot connect is replaced. */
  open(adjust: (address: Address) => Address = (address) => address): Promise<Instance> {
    return eventually("a process did not start", 2 * this.recoveryMs, async () => {
      const instance = new Instance(this.history);
      try {
        const address = adjust(await this.backend.addressFor(`process${this.#started.push(instance)}`));
        await instance.ask("open", { ...address, entry: this.build.entry, poolSize: this.poolSize });
        return instance;
      } catch (error) {
        await instance.kill();
        throw error;
      }
    });
  }

  /** The first process knows only the database `main`, so that the jobs are there whichever database decides later. */
  async install(): Promise<void> {
    const instance = await this.open(({ databases: { main }, ...rest }) => ({
      ...rest,
      databases: main ? { main } : {},
    }));
    await eventually("the tables were not created", this.recoveryMs, () => instance.ask("install"));
    await this.#close(instance);
  }

  async fill(): Promise<void> {
    const start = async (slot: number): Promise<void> => {
      const instance = await this.open();
      await instance.ask("work", slot);
      this.#working.set(slot, instance);
    };
    await Promise.all(this.slots.filter((slot) => !this.#working.has(slot)).map(start));
  }

  async kill(slot: number): Promise<undefined> {
    await this.#vacate(slot)?.kill();
  }

  async close(slot: number): Promise<undefined> {
    const instance = this.#vacate(slot);
    if (instance) await this.#close(instance);
  }

  async closeAll(): Promise<void> {
    await Promise.all(this.slots.map((slot) => this.close(slot)));
  }

  async killAll(): Promise<void> {
    this.#working.clear();
    await Promise.all(this.#started.map((instance) => instance.kill()));
  }

  /** Call this when no process is left. A session can still commit after its process has died. */
  async awaitSessionsEnded(): Promise<void> {
    await eventually("the sessions of stopped processes did not end", this.recoveryMs, async () => {
      const names = Object.keys((await this.backend.sessions?.()) ?? {});
      if (names.length > 0) throw new Error(names.join(", "));
    });
  }

  async recordWitnesses(): Promise<void> {
    for (const [place, names] of Object.entries((await this.backend.witnesses?.()) ?? {}))
      this.history.record({ type: "witnesses", place, names });
  }

  #vacate(slot: number): Instance | undefined {
    const instance = this.#working.get(slot);
    this.#working.delete(slot);
    return instance;
  }

  #close(instance: Instance): Promise<void> {
    return within(
      this.recoveryMs,
      instance.close(),
      () => new Overdue(`close() did not resolve within ${this.recoveryMs / 1000} s`),
    );
  }
}
