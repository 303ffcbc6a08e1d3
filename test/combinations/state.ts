/** Writes the initial state of the scenarios and reads their final state, both without the pools of the application. */

import { until } from "../../cli/terminal/polling.js";
import { jobOf, jobsOf } from "../../runtime/addons/jobs/inspection.js";
import type { Store } from "../../runtime/client.js";
import type { Application } from "./application.js";
import { sidesOf } from "./configurations.js";
import { initialState, type Keys, type State } from "./model.js";
import { LIMITS, requireCommitted } from "./play.js";
import type { OwnedDatabase } from "./provisioning.js";
import { namesOf, type Scenario } from "./scenarios.js";

/** A transaction in etcd has at most 127 operations. */
const OPERATIONS_MOST = 100;

export async function writeInitialState(application: Application, scenarios: readonly Scenario[]): Promise<void> {
  const { configuration, observer, parts } = application;
  const states = scenarios.map((scenario) => initialState(configuration, scenario));
  if (states.length === 0) return;
  for (const side of sidesOf(configuration)) {
    const rows = states.flatMap(({ rows }) => Object.entries(rows[side] ?? {}));
    await parts[side].database.query(`insert into orders values ${rows.map(([id, item]) => `('${id}', '${item}')`)}`);
  }
  const puts = states.flatMap(({ keys }) =>
    Object.entries(keys).map(([key, value]) => ({ op: "put" as const, key, value })),
  );
  while (puts.length > 0) {
    const result = await observer.transact(puts.splice(0, OPERATIONS_MOST), { deadlineMs: LIMITS.deadlineMs });
    requireCommitted(result, "the writer of the initial keys");
  }
}

export async function readState({ configuration, observer, parts }: Application, scenario: Scenario): Promise<State> {
  const { order, shelf, queue } = namesOf(scenario);
  const state: State = { rows: {}, keys: await readKeys(observer, scenario), mails: [], prepared: [] };
  for (const side of sidesOf(configuration)) {
    const { database } = parts[side];
    const rows = await database.query(`select id, item from orders where id in ('${order}', '${shelf}')`);
    state.rows[side] = Object.fromEntries(rows.map(({ id, item }) => [id, item]));
    state.prepared.push(...(await preparedIn(database, scenario)));
  }
  for (const { id } of await jobsOf(observer, queue, 10)) state.mails.push((await jobOf(observer, queue, id)).data);
  return state;
}

/** A worker renews its lease in transactions of its own, so while a worker runs only those count that stay prepared. */
export async function preparedIn(database: OwnedDatabase, { caller }: Pick<Scenario, "caller">): Promise<string[]> {
  let left = await database.prepared();
  if (caller === "transaction" || left.length === 0) return left;
  const haveEnded = async () => {
    left = (await database.prepared()).filter((id) => left.includes(id));
    return left.length === 0;
  };
  await until(`the prepared transactions ${left} have ended`, haveEnded, LIMITS.deadlineMs);
  return left;
}

export async function readKeys(store: Pick<Store, "scan">, scenario: Scenario): Promise<Keys> {
  const { entries } = await store.scan({ prefix: namesOf(scenario).prefix }, { deadlineMs: LIMITS.deadlineMs });
  return Object.fromEntries(entries.map(({ key, value }) => [key, value]));
}
