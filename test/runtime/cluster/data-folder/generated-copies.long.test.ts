/** Seeded clusters with crashes are killed and copied. The judge is the list of writes that the cluster has acknowledged. */

import { cpSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { Random } from "../../../../cli/prove/simulation/random.js";
import { until } from "../../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../../runtime/client.js";
import { tryOr } from "../../../../runtime/support/thrown-values.js";
import { startAyes } from "../../../cli/ayes.js";
import { connect, open } from "../../../fixture.js";
import { gateSample, rounds, seeds } from "../../../sample.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";

const KINDS = [
  ["--protocol", "2pc"],
  ["--protocol", "3pc"],
  ["--membership", "up-set"],
  ["--protocol", "3pc", "--coordinators", "2"],
  ["--protocol", "2pc", "--coordinators", "2"],
];
const skip = process.platform !== "linux" && "a copy of a stopped process needs /proc";

class Writer {
  readonly acknowledged: number[] = [];
  readonly #app: ReturningCluster;
  readonly #random: Random;
  readonly #options: { protocol?: "2pc" | "3pc" }[];
  #count = 0;

  constructor(app: ReturningCluster, random: Random, isUpSet: boolean) {
    [this.#app, this.#random] = [app, random];
    this.#options = [{}, {}, { protocol: "3pc" }, isUpSet ? {} : { protocol: "2pc" }];
  }

  /** Each write has two keys, so that half of a write would show. It may fail while nodes are down. */
  async write(deadlineMs = 1000): Promise<boolean> {
    const number = ++this.#count;
    const operations = ["a", "b"].map((half) => ({ op: "put", key: [half, number], value: number }) as const);
    const options = { deadlineMs, retry: false, ...this.#random.pick(this.#options) };
    const result = await this.#app.transact(operations, options).catch(() => undefined);
    if (result?.outcome === "committed") this.acknowledged.push(number);
    return result?.outcome === "committed";
  }

  commit(): Promise<void> {
    return until("a write commits", () => this.write(5000));
  }
}

async function whileStopped(pid: number, work: () => void): Promise<void> {
  process.kill(pid, "SIGSTOP");
  const isStopped = (task: string) =>
    tryOr(true, () => /\) T /.test(readFileSync(`/proc/${pid}/task/${task}/stat`, "utf8")));
  await until("the server has stopped", () => readdirSync(`/proc/${pid}/task`).every(isStopped));
  work();
  process.kill(pid, "SIGCONT");
}

/** Every replica that serves has all these writes, and no half of any write. */
async function checkWhole(t: Test, cluster: ReturningCluster, writes: readonly number[], what: string): Promise<void> {
  const numbersOf = async (half: string, options: { replica?: string }) =>
    (await cluster.scan({ prefix: [half] }, options)).entries.map(({ value }) => value);
  const first = await numbersOf("a", {});
  t.same(
    writes.filter((number) => !first.includes(number)),
    [],
    `${what} has all acknowledged writes`,
  );
  for (const { id: replica, role, state } of (await cluster.status()).nodes)
    if (role !== "coordinator" && state === "up")
      for (const half of ["a", "b"]) {
        await until(`${replica} serves`, () =>
          numbersOf(half, { replica }).then(
            () => true,
            () => false,
          ),
        );
        t.same(await numbersOf(half, { replica }), first, `${what}: ${replica} agrees`);
      }
}

for (const seed of gateSample(seeds(rounds(5, 60)))) {
  const random = new Random(seed, "copies");
  const flags = [...(KINDS[seed % KINDS.length] ?? []), "--replicas", String(random.pick([1, 2, 2, 3, 3]))];
  t.test(`seed ${seed}: ${flags.join(" ")}`, { skip }, async (t) => {
    const folder = temporaryFolder(t);
    const [data, torn, copy] = ["data", "torn", "copy"].map((name) => join(folder, name)) as [string, string, string];
    const server = await startAyes(folder, ["up", "--data", data, "--port", "0", "--chaos", ...flags]);
    t.teardown(server.kill);
    const app = await connect(server.ready.replace("ready", "").trim(), { log: () => undefined });
    t.teardown(() => app.close());
    const writer = new Writer(app, random, flags.includes("up-set"));
    const nodes = (await app.status()).nodes.map(({ id }) => id);
    await writer.commit();

    // The first node is the one that leads, and the others behave differently without it.
    for (const down of [nodes.slice(0, 1), random.some(nodes, 0.4)]) {
      for (const node of down) await app.crash(node, { restart: false });
      for (let left = 3; left > 0; left -= 1) await writer.write();
      for (const node of down) await app.restart(node);
      if (random.chance(0.5)) await writer.commit();
    }

    const beforeTorn = [...writer.acknowledged];
    await whileStopped(server.pid, () =>
      cpSync(data, torn, { recursive: true, filter: (path) => !path.includes("/nodes/") }),
    );
    for (const node of random.shuffled(nodes)) {
      await whileStopped(server.pid, () =>
        cpSync(join(data, "nodes", node), join(torn, "nodes", node), { recursive: true }),
      );
      if (random.chance(0.5)) await writer.commit();
    }

    for (const node of random.some(nodes, 0.3)) await app.crash(node, { restart: false });
    await Promise.race([writer.write(), writer.write(), writer.write()]);
    await server.kill();
    cpSync(data, copy, { recursive: true });
    const opened = await open({ data: copy });
    await checkWhole(t, opened, writer.acknowledged, "the copy");
    t.same(
      (await opened.status()).nodes.filter(({ state }) => state !== "up"),
      [],
    );
    t.match(await opened.put("after", 1), { outcome: "committed" });
    await opened.close();

    const mixed = await open({ data: torn, log: () => undefined }).catch((error) => {
      t.match(error, { code: "live-copy" }, "the copy across writes is refused");
    });
    if (mixed) await checkWhole(t, mixed, beforeTorn, "the copy across writes").finally(() => mixed.close());
  });
}
