/** Runs scenarios in one configuration and lists every difference from the model. */

import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { until } from "../../cli/terminal/polling.js";
import { type Application, type Defer, startApplication } from "./application.js";
import { nameOf } from "./configurations.js";
import type { Plan } from "./covering.js";
import { JobCaller } from "./job-caller.js";
import { type Expected, expectedOf, type State } from "./model.js";
import { Play } from "./play.js";
import { playQueueScenario } from "./queues/scene.js";
import { type Scenario, titleOf } from "./scenarios.js";
import type { Servers } from "./servers.js";
import { readKeys, readState, writeInitialState } from "./state.js";
import { expectWarningsOf } from "./warnings.js";

/** A broken configuration can wait for a deadline in every scenario. After this much time in failed scenarios it is given up. */
const FAILING_MS_MOST = 45_000;
const CLOSE_MS = 20_000;

/** `play` resolves with the differences from the model. */
type Turn = [title: string, play: () => Promise<string[]>];

export async function differencesIn(
  { configuration, scenarios, queueScenarios }: Plan,
  servers: Servers,
): Promise<string[]> {
  const closers: Parameters<Defer>[] = [];
  const differences: string[] = [];
  const missingWarnings = expectWarningsOf(configuration);
  try {
    const application = await startApplication(configuration, servers, (...closer) => closers.unshift(closer));
    const jobs = new JobCaller(application);
    closers.unshift(["the worker", () => jobs.close()]);
    await writeInitialState(application, scenarios);
    const functions = scenarios.map((one): Turn => [titleOf(one), () => playOne(application, jobs, one)]);
    const queues = [false, true]
      .flatMap((isLast) => queueScenarios.filter(({ closesShop = false }) => closesShop === isLast))
      .map((one): Turn => [one.title, () => playQueueScenario(application, one)]);
    // The first use of jobs finds or creates their tables. In half of the configurations, that use is in the application's transaction.
    const early = nameOf(configuration).length % 2 === 0 ? queues.splice(0, 1) : [];
    // The other scenarios of queues must follow the functions, which allow no prepared transaction at all. A worker can leave
    // a lease in a key, and Ayes deletes that key eight seconds later in a transaction that it prepares.
    differences.push(...(await playAll([...early, ...functions, ...queues])));
    await requireNoOpenTransaction(application);
  } catch (error) {
    differences.push(`outside of a scenario: ${error}`);
  }
  for (const [what, close] of closers) {
    // A pool does not close while Ayes holds one of its connections, so this also finds connections that leak.
    const late = sleep(CLOSE_MS, `it took more than ${CLOSE_MS} ms`, { ref: false });
    const closing = Promise.resolve().then(close);
    const failure = await Promise.race([closing.then(() => undefined, String), late]);
    if (failure) differences.push(`${what} did not close: ${failure}`);
  }
  return [...differences, ...missingWarnings()];
}

/** Background work opens short transactions, so only a transaction that stays open is a leak. */
async function requireNoOpenTransaction({ parts }: Application): Promise<void> {
  for (const [side, { database }] of Object.entries(parts)) {
    await until(
      `no transaction is open in the ${side} database`,
      async () => !(await database.openTransactions?.()),
      CLOSE_MS,
    );
  }
}

async function playAll(turns: readonly Turn[]): Promise<string[]> {
  const differences: string[] = [];
  let failingMs = 0;
  for (const [title, play] of turns) {
    const began = performance.now();
    const found = await play().catch((error: unknown) => [String(error)]);
    differences.push(...found.map((difference) => `${title}: ${difference}`));
    if (found.length > 0) failingMs += performance.now() - began;
    if (failingMs > FAILING_MS_MOST) return [...differences, "the remaining scenarios were not run"];
  }
  return differences;
}

async function playOne(application: Application, jobs: JobCaller, scenario: Scenario): Promise<string[]> {
  const { configuration, shop } = application;
  const play = new Play(application, scenario);
  const job = scenario.caller === "job.transaction" ? await jobs.call(play, scenario) : undefined;
  if (!job) await play.call((work, options) => shop.transaction(work, options));
  const state = { ...(await readState(application, scenario)), ...(job && { job }) };
  const expected = expectedOf(configuration, scenario);
  return [
    ...answerDifferences(play, expected),
    ...(Object.keys(expected.state) as (keyof State)[]).flatMap((part) =>
      difference(part, state[part], expected.state[part]),
    ),
    // The application reads through its own library, pool and character set.
    ...difference("keys as the application reads them", await readKeys(shop, scenario), state.keys),
  ];
}

function answerDifferences({ answers, runs }: Play, expected: Expected): string[] {
  const fits = (wanted: string | RegExp, place: number) =>
    typeof wanted === "string" ? wanted === answers[place] : wanted.test(answers[place] ?? "");
  const { least, most } = expected.runs;
  const differences: string[] = [];
  if (!expected.answers.some((list) => list.every(fits))) {
    differences.push(`answers: ${JSON.stringify(answers)}, expected ${expected.answers.join(" or ")}`);
  }
  if (runs < least || runs > most)
    differences.push(`runs: ${runs}, expected ${least === most ? least : `${least} to ${most}`}`);
  return differences;
}

function difference(what: string, actual: unknown, expected: unknown): string[] {
  return isDeepStrictEqual(actual, expected)
    ? []
    : [`${what}: ${JSON.stringify(actual)}, expected ${JSON.stringify(expected)}`];
}
