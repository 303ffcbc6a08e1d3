/**
 * The plain driver is the judge of the session cases. A case runs the same statements in a plain transaction and through Ayes, each time
 * on a new pool of one connection. The rows, the errors, the notifications and the session afterwards must be the same.
 */

import { defaultDeadlines, serve } from "../../fixture.js";
import { skipWithout } from "../../requirements.js";
import { gateSample, sample } from "../../sample.js";
import { contains, type Test } from "../../tap.js";
import { type Client, HAS_LIBRARIES, type Library } from "../client.js";
import { casesOf, nameOf } from "./cases.js";
import { type Case, PREPARED_PATHS, type Stage, type Subject } from "./subject.js";
import { type Report, runPlainly, runThroughAyes, type Scene } from "./transactions.js";

type Ground = Pick<Scene, "one" | "name" | "stage" | "clusterUrl"> & { library: Library };

/** Adds a test for each case of a shard. Shards count from 1. */
export function testSessions(t: Test, subject: Subject, shard: number, shards: number): void {
  const skip = subject.skip || skipWithout("A client library of npm run examples:install", HAS_LIBRARIES);
  t.test("sessions", { skip }, async (t) => {
    const stage = await subject.start();
    t.teardown(() => stage.stop());
    const cluster = await defaultDeadlines.open({ temporary: true, replicas: 1, log: () => undefined });
    t.teardown(() => cluster.close());
    const server = await serve(cluster as Parameters<typeof serve>[0], { port: 0, chaos: false });
    t.teardown(() => server.close());
    const cases = [...casesOf(subject).entries()].filter(([place]) => place % shards === shard - 1);
    for (const [place, one] of gateSample(sample(cases, { stride: 3 }), { outerStride: 3 })) {
      const library = subject.libraries[one.library] as Library;
      await t.test(nameOf(one), (t) =>
        compare(t, { one, name: `case${place}`, stage, clusterUrl: server.url, library }),
      );
    }
  });
}

async function compare(t: Test, ground: Ground): Promise<void> {
  const { aborts = false, refusal } = ground.one.setting;
  const isRefused = refusal?.paths.includes(ground.one.path) ?? false;
  const plain = await observe(ground, (scene) => runPlainly(scene, aborts || isRefused));
  const ayes = await observe(ground, runThroughAyes);
  const commits = plain.failure === undefined;
  t.strictSame(
    { commits: ayes.failure === undefined, effects: ayes.effects, written: ayes.written, prepared: ayes.prepared },
    { commits, effects: plain.effects, written: ayes.written.map(() => commits), prepared: [] },
    `Ayes ${ayes.failure ?? "committed"}, and the plain transaction ${plain.failure ?? "committed"}`,
  );
  if (isRefused && refusal) return void t.match(ayes.failure, refusal.message, "the refusal names its cause");
  t.strictSame(ayes.errors, plain.errors, "the same statements fail");
  if (plain.failure === undefined || aborts || plain.errors.length > 0) return;
  // Knex puts its own statement before the server's message.
  const message = plain.failure.replace(/^COMMIT; - /, "");
  t.match(ayes.failure, contains(message), "the commit fails with the server's message");
}

async function observe<Ran extends Report>(
  { library, ...ground }: Ground,
  run: (scene: Scene) => Promise<Ran>,
): Promise<Ran & { effects: unknown; prepared: string[] }> {
  const { one, stage } = ground;
  const { options, first } = await stage.arrange(one);
  const client = (await library({ ...options, connections: 1, decides: decides(one) })) as Client;
  const clients = [client];
  const second = (decides: boolean): Client => secondOf(stage, decides, clients);
  try {
    if (!client.begin) throw new Error(`${one.library} has no begin()`);
    const ran = await run({ ...ground, client, steps: [...first, ...one.setting.steps], second });
    if (!one.setting.replacedBy?.includes(one.library))
      await client.begin(async (tx) => void (await client.run(tx, stage.recordSession)));
    return { ...ran, effects: await stage.effects(), prepared: await stage.prepared() };
  } finally {
    await Promise.all(clients.map((opened) => opened.close()));
  }
}

function decides({ path }: Case): boolean {
  return !PREPARED_PATHS.includes(path);
}

function secondOf({ second }: Stage, decides: boolean, opened: Client[]): Client {
  const client = second.driver({ address: second.address, connections: 2, decides }) as Client;
  opened.push(client);
  return client;
}
