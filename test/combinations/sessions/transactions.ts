/** Runs the steps of a case in a plain transaction of its library, or through Ayes on the path of the case. */

import { until } from "../../../cli/terminal/polling.js";
import { jobsOf } from "../../../runtime/addons/jobs/inspection.js";
import type { ReturningStore, Stores } from "../../../runtime/client.js";
import { compact } from "../../../runtime/support/defined-properties.js";
import { messageOf } from "../../../runtime/support/thrown-values.js";
import { defaultDeadlines } from "../../fixture.js";
import type { Client } from "../client.js";
import { type Case, READ_KEY, type Stage, type Step } from "./subject.js";

type App = ReturningStore<Stores>;
type Work = Parameters<App["transaction"]>[0];

/** `name` is unique, and names the keys and the queues of the case. `second` opens a pool of the second database. */
export type Scene = {
  one: Case;
  name: string;
  stage: Stage;
  client: Client;
  steps: readonly Step[];
  clusterUrl: string;
  second(decides: boolean): Client;
};

/** `errors` has the codes of the statements that failed in the last attempt. `failure` says why the transaction did not commit. */
export type Report = { errors: unknown[]; failure: string | undefined };

/** The limits that Ayes derives from this deadline are longer than every timeout in the settings. */
const OPTIONS = { deadlineMs: 240_000, maxAttempts: 2 };
const ROLLED_BACK = "rolled back on purpose";

export async function runPlainly(scene: Scene, rollsBack: boolean, last?: (tx: object) => unknown): Promise<Report> {
  const { isolation } = scene.one.setting;
  const errors: unknown[] = [];
  try {
    await scene.client.begin?.(async (tx) => {
      if (isolation) await scene.client.run(tx, `set transaction isolation level ${isolation}`);
      await takeSteps(scene, tx, errors);
      await last?.(tx);
      if (rollsBack) throw new Error(ROLLED_BACK);
    });
    return { errors, failure: undefined };
  } catch (error) {
    return { errors, failure: scene.stage.describe(error).message };
  }
}

/** `written` has one flag for each key and job of the transaction, which tells whether it exists. */
export async function runThroughAyes(scene: Scene): Promise<Report & { written: boolean[] }> {
  const { one, name, stage } = scene;
  const hasSecond = one.path === "deciding database" || one.path === "prepared";
  const second = hasSecond ? scene.second(one.path === "prepared") : undefined;
  const stores = { first: scene.client.store(), ...(second && { second: second.store() }) };
  // The servers do not flush, and some settings make Ayes warn.
  const log = (): void => undefined;
  const isCluster = one.path.endsWith("for a cluster");
  await using app: App = await (isCluster
    ? defaultDeadlines.connect(scene.clusterUrl, { stores, log })
    : defaultDeadlines.join(stores, { log }));
  await app.put(`${name}/text`, "no number", { deadlineMs: OPTIONS.deadlineMs });
  const hasJob = async (): Promise<boolean> => (await jobsOf(app, `${name}-mails`, 10)).length > 0;
  if (one.path === "send with { transaction }") {
    // The first use of a queue needs a connection of its own, and the pool has only one.
    await app.send(`${name}-first`, null);
    const sendJob = (transaction: object) => app.send(`${name}-mails`, null, { transaction });
    return { ...(await runPlainly(scene, one.setting.aborts ?? false, sendJob)), written: [await hasJob()] };
  }
  const errors: unknown[] = [];
  const work: Work = async (t) => {
    errors.length = 0;
    await takeSteps(scene, await t.join("first", compact({ isolation: one.setting.isolation })), errors, async () => {
      const { value } = await t.get(`${name}/text`);
      if (value !== "no number") errors.push(`t.get returned ${JSON.stringify(value)}`);
    });
    await second?.run(await t.join("second"), stage.second.write);
    t.put(`${name}/key`, true);
    t.send(`${name}-mails`, null);
    if (one.setting.aborts) t.add(`${name}/text`, 1);
  };
  const failure = await (one.path === "job.transaction"
    ? inJob(app, name, work)
    : failureOf(app.transaction(work, OPTIONS)));
  return { errors, failure, written: [(await app.get(`${name}/key`)).value === true, await hasJob()] };
}

async function takeSteps(scene: Scene, tx: unknown, errors: unknown[], readKey?: () => Promise<void>): Promise<void> {
  for (const step of scene.steps) {
    if (step === READ_KEY) await readKey?.();
    else if (typeof step !== "string" && "outside" in step) await scene.stage.outside(step.outside);
    else await send(scene, tx, step, errors);
  }
}

async function send(
  { client, stage }: Scene,
  tx: unknown,
  step: string | { caught: string },
  errors: unknown[],
): Promise<void> {
  try {
    await client.run(tx, typeof step === "string" ? step : step.caught);
  } catch (error) {
    errors.push(stage.describe(error).code);
    if (typeof step === "string") throw error;
  }
}

async function inJob(app: App, name: string, work: Work): Promise<string | undefined> {
  await app.send(`${name}-orders`, null);
  const failures: (string | undefined)[] = [];
  // The transaction holds the only connection, so the lease must last without a heartbeat.
  const worker = app.work(
    `${name}-orders`,
    async (job) => void failures.push(await failureOf(job.transaction(work, OPTIONS))),
    { maxAttempts: 1, leaseMs: 60_000 },
  );
  await until("the handler has ended", () => failures.length > 0).finally(() => worker.close());
  return failures[0];
}

function failureOf(result: Promise<{ outcome: string }>): Promise<string | undefined> {
  return result.then(
    (ended) => (ended.outcome === "committed" ? undefined : JSON.stringify(ended).replaceAll("\\", "")),
    messageOf,
  );
}
