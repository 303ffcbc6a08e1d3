/** After a seeded workload, a restored cluster answers each question about an id as its original does. */

import { rmSync } from "node:fs";
import { join } from "node:path";
import { randomFrom } from "../../../../cli/prove/simulation/random.js";
import type { Operation, ReturningCluster, TransactOptions } from "../../../../runtime/client.js";
import { writeBackup } from "../../../../runtime/cluster/maintenance/backup/backup-file.js";
import { restore } from "../../../../runtime/cluster/maintenance/backup/restore.js";
import { givenUpWhen, isHeld, open, settled } from "../../../fixture.js";
import { sample, seed } from "../../../sample.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

type Request = { operations: Operation[]; options: TransactOptions & { id: string } };

const TASK = { what: "restore", done: 0, of: 0 };
const OTHER: Operation[] = [{ op: "put", key: "other", value: 1 }];

function workload(protocols: readonly ("2pc" | "3pc")[]): Request[] {
  const random = randomFrom(seed);
  const anyOf = <Item>(items: readonly Item[]) => items[Math.floor(random() * items.length)] as Item;
  return Array.from({ length: 48 }, (_, index): Request => {
    const key = anyOf(["a", "b", "c"]);
    const kinds: [Operation, TransactOptions?][] = [
      [{ op: "put", key, value: index }],
      [{ op: "del", key }],
      [{ op: "add", key: "counter", delta: 1 }],
      [{ op: "add", key: "counter", delta: 2 }],
      [{ op: "add", key: "stock/tea", delta: -1 }],
      [{ op: "put", key, value: index }, { checks: [{ key: anyOf(["a", "counter"]), is: "absent" }] }],
    ];
    const [operation, options] = anyOf(kinds);
    return { operations: [operation], options: { ...options, id: `request-${index}`, protocol: anyOf(protocols) } };
  });
}

/** A position names its cluster, so only its number is compared. */
async function answerOf(call: Promise<object>): Promise<unknown> {
  const { outcome, position, why, code } = Object(await call.catch((error: unknown) => error));
  return [outcome ?? code, position?.split(".").at(-1), why?.code].join(" ");
}

async function answersOf(cluster: ReturningCluster, requests: readonly Request[]): Promise<unknown[]> {
  const ask = async ({ operations, options: { protocol: _, ...options } }: Request) => ({
    id: options.id,
    other: await answerOf(cluster.transact(OTHER, { id: options.id })),
    outcome: await answerOf(cluster.outcome(options.id)),
    same: await answerOf(cluster.transact(operations, options)),
  });
  const answers: unknown[] = [];
  for (const request of requests) answers.push(await ask(request));
  return [...answers, (await cluster.scan()).entries.map(({ key, value, version }) => [key, value, version])];
}

const SHAPES = [
  { replicas: 1, membership: "all" },
  { replicas: 2, membership: "all" },
  { replicas: 2, membership: "up-set" },
] as const;

for (const [first, shape] of SHAPES.entries()) {
  t.test(`replicas: ${shape.replicas}, membership: ${shape.membership}`, async (t) => {
    const folder = temporaryFolder(t);
    await using original = await open({ data: join(folder, "original"), ...shape });
    await original.constrain("stock/", { min: 0 });
    const requests = workload(shape.membership === "all" ? ["2pc", "2pc", "3pc"] : ["3pc"]);
    for (let start = 0; start < requests.length; start += 8) {
      const burst = requests.slice(start, start + 8);
      await Promise.all(burst.map(({ operations, options }) => answerOf(original.transact(operations, options))));
    }
    await settled(original);
    await writeBackup(original.backup(), join(folder, "backup"));
    const expected = await answersOf(original, requests);
    for (const membership of sample(["all", "up-set"] as const, { first })) {
      const data = join(folder, membership);
      await restore(join(folder, "backup"), data, { membership }, TASK);
      await using restored = await open({ data });
      t.same(await answersOf(restored, requests), expected, `restored with the membership ${membership}`);
      t.match(await restored.verify(), { whole: true });
    }
  });
}

t.test("a heuristic commit keeps its request, also in a backup without a coordinator", async (t) => {
  const folder = temporaryFolder(t);
  await using original = await open({ data: join(folder, "original"), replicas: 2, chaos: true });
  await original.crash("c1", { at: "after-decision", restart: false });
  const put = (options: object) => original.put("a", 1, { ...options, id: "forced" });
  await answerOf(givenUpWhen(() => isHeld(original, "c1"), put));
  await original.doubt.resolve("forced", "commit", { reason: "the coordinator is lost" });
  rmSync(join(folder, "original", "nodes", "c1"), { recursive: true });
  await writeBackup(original.backup(), join(folder, "backup"));
  await restore(join(folder, "backup"), join(folder, "restored"), {}, TASK);
  await using restored = await open({ data: join(folder, "restored") });
  t.match(await answerOf(restored.transact(OTHER, { id: "forced" })), /id-reused/);
  t.match(await restored.put("a", 1, { id: "forced" }), { outcome: "committed" });
});
