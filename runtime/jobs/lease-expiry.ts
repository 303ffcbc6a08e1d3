/**
 * Finds jobs whose program has died or hangs. No clocks are compared: a job is lost when this program has seen for some seconds that
 * neither its row nor the sign of its program changes.
 */

import type { Store } from "../api/store.js";
import { type Program, SIGN_MS } from "./heartbeat.js";
import { allOf, idIn, type RunningRow, signKey } from "./keys/layout.js";
import type { Taken } from "./transitions.js";

/** How long a program may be silent. */
const SILENT_MS = 4 * SIGN_MS;

/** What was seen of a job, and for how long it has been so. */
type Sight = { seen: string; forMs: number };

export class Rescue {
  readonly #store: Pick<Store, "scanAll" | "read">;
  readonly #program: Program;
  readonly #queue: string;
  #sights = new Map<string, Sight>();
  #lookedAt = performance.now();

  constructor(store: Pick<Store, "scanAll" | "read">, program: Program, queue: string) {
    this.#store = store;
    this.#program = program;
    this.#queue = queue;
  }

  /** The jobs that are lost, and whether there are others to look for again. */
  async look(): Promise<{ lost: Taken[]; isOver: boolean }> {
    const running = await this.#running();
    const signs = await this.#signs(running);
    const now = performance.now();
    // While this program slept, others may have given signs that it has not seen.
    const passedMs = Math.min(now - this.#lookedAt, 2 * SIGN_MS);
    this.#lookedAt = now;
    const sights = new Map<string, Sight>();
    const lost = running.filter(({ id, version, row: { program = "", limitMs = SILENT_MS } }) => {
      const seen = `${version} ${signs.get(program)}`;
      const before = this.#sights.get(id);
      const sight = { seen, forMs: before?.seen === seen ? before.forMs + passedMs : 0 };
      sights.set(id, sight);
      return sight.forMs >= limitMs;
    });
    this.#sights = sights;
    return { lost, isOver: running.length === 0 };
  }

  /** Those that others have; and those that this program has taken without hearing of it, since an answer was lost. */
  async #running(): Promise<(Taken & { row: RunningRow })[]> {
    const found: (Taken & { row: RunningRow })[] = [];
    for await (const { key, value, version } of this.#store.scanAll<RunningRow>({
      prefix: allOf("running", this.#queue),
    })) {
      const id = idIn(key);
      if (!this.#program.has(version + id)) found.push({ queue: this.#queue, id, version, row: value });
    }
    return found;
  }

  async #signs(running: readonly { row: RunningRow }[]): Promise<Map<string, string | undefined>> {
    const others = new Set(running.flatMap(({ row: { program } }) => program ?? []));
    others.delete(this.#program.name);
    const names = [...others].slice(0, 1000);
    if (names.length === 0) return new Map();
    const signs = await this.#store.read(names.map(signKey));
    return new Map(names.map((name, index) => [name, signs[index]?.version]));
  }
}
