/** What clients do while a backup is taken, and what must hold of whatever is restored from it. */

import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import type { Operation } from "../../../runtime/api/operations.js";

const ACCOUNTS = 8;
const EACH = 100;
const LINKS = 7;
const MOVERS = 6;
/** Too large for a row, so replicas keep it beside their stores, and remove it when the next one has taken its place. */
const FILE_BYTES = 70_000;

export class BackupLoad {
  readonly #cluster: ReturningCluster;
  readonly #acknowledged: string[] = [];
  #goesOn = true;
  #count = 0;
  #clients: Promise<unknown>[] = [];

  constructor(cluster: ReturningCluster) {
    this.#cluster = cluster;
  }

  /** What was acknowledged up to now. */
  get acknowledged(): string[] {
    return [...this.#acknowledged];
  }

  async begin(): Promise<void> {
    const names = Array.from({ length: ACCOUNTS }, (_, index) => accountOf(index));
    await this.#cluster.transact(names.map((key) => ({ op: "put", key, value: EACH })));
    const movers = Array.from({ length: MOVERS }, () => this.#moveOn());
    this.#clients = [...movers, this.#chainOn(), this.#writeOn()];
  }

  async end(): Promise<void> {
    this.#goesOn = false;
    await Promise.all(this.#clients);
  }

  /** Moves money, and leaves its name. */
  async #moveOn(): Promise<void> {
    while (this.#goesOn) {
      this.#count += 1;
      const [id, from, to] = [`move-${this.#count}`, this.#count % ACCOUNTS, (this.#count * 3 + 1) % ACCOUNTS];
      const moved: Operation[] =
        from === to
          ? []
          : [
              { op: "add", key: accountOf(from), delta: -1 },
              { op: "add", key: accountOf(to), delta: 1 },
            ];
      const named: Operation[] = [`left/${id}`, `right/${id}`].map((key) => ({ op: "put", key, value: id }));
      const { outcome } = await this.#cluster.transact([...moved, ...named], { id });
      if (outcome === "committed") this.#acknowledged.push(id);
    }
  }

  /** Each link is written when the one before is acknowledged, under a key that was written some links ago. */
  async #chainOn(): Promise<void> {
    for (let link = 1; this.#goesOn;) {
      const { outcome } = await this.#cluster.put(`chain/${link % LINKS}`, link);
      if (outcome !== "aborted") link += 1;
      if (outcome === "unknown") return;
    }
  }

  /** A file and a key that say the same, again and again. */
  async #writeOn(): Promise<void> {
    for (let edition = 1; this.#goesOn; edition += 1) {
      const content = await this.#cluster.files.stage(editionOf(edition)).catch(() => undefined);
      if (!content) continue;
      const written: Operation[] = [
        { op: "writeFile", path: "edition", content },
        { op: "put", key: "edition", value: edition },
      ];
      // While nodes are down for long, what was staged is let go of.
      await this.#cluster.transact(written).catch(() => undefined);
      await this.#cluster.files.release(content).catch(() => undefined);
    }
  }
}

/** What is wrong with a restored cluster, given what had been acknowledged before its backup began. */
export async function flawsIn(restored: ReturningCluster, acknowledged: readonly string[]): Promise<string[]> {
  const flaws: string[] = [];
  const [left, right, accounts] = await Promise.all(
    ["left/", "right/", "account/"].map(async (prefix) => {
      const found = new Map<string, unknown>();
      for await (const { key, value } of restored.scanAll({ prefix }))
        found.set(String(key).slice(prefix.length), value);
      return found;
    }),
  );
  for (const id of acknowledged) if (!left?.has(id)) flaws.push(`${id} was acknowledged and is missing`);
  for (const id of left?.keys() ?? []) if (!right?.has(id)) flaws.push(`${id} is there in part`);
  if (left?.size !== right?.size) flaws.push("transactions are there in part");
  const sum = [...(accounts?.values() ?? [])].reduce<number>((total, value) => total + Number(value), 0);
  if (sum !== ACCOUNTS * EACH) flaws.push(`the accounts hold ${sum} instead of ${ACCOUNTS * EACH}`);
  return [...flaws, ...(await flawsInChain(restored)), ...(await flawsInFile(restored))];
}

/** A link is never there without those before it. */
async function flawsInChain(restored: ReturningCluster): Promise<string[]> {
  const keys = Array.from({ length: LINKS }, (_, place) => `chain/${place}`);
  const links = (await restored.read(keys)).map(({ value }) => Number(value ?? 0));
  const last = Math.max(...links);
  const expected = keys.map((_, place) => Math.max(0, last - ((last - place) % LINKS)));
  const isWhole = last < LINKS || links.every((link, place) => link === expected[place]);
  return isWhole ? [] : [`the chain has a gap: ${links.join(" ")}`];
}

async function flawsInFile(restored: ReturningCluster): Promise<string[]> {
  const { value } = await restored.get("edition");
  if (value === undefined) return [];
  const bytes = await (await restored.files.read("edition")).bytes();
  return Buffer.from(bytes).equals(editionOf(Number(value))) ? [] : [`the file is not of edition ${value}`];
}

function accountOf(index: number): string {
  return `account/${index}`;
}

function editionOf(edition: number): Buffer {
  return Buffer.alloc(FILE_BYTES, `edition ${edition} `);
}
