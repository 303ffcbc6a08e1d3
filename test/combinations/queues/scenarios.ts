/** Lists the scenarios of queues, in the order in which they run. */

import type { Configuration } from "../configurations.js";
import { SAGAS } from "./sagas.js";
import type { QueueScenario } from "./scene.js";
import { SENDING } from "./sending.js";
import { WORKING } from "./working.js";

export const QUEUE_SCENARIOS: readonly QueueScenario[] = [...SENDING, ...WORKING, ...SAGAS].map((scenario) => ({
  ...scenario,
  title: `queue: ${scenario.title}`,
}));

export function queueScenariosOf(configuration: Configuration): QueueScenario[] {
  return QUEUE_SCENARIOS.filter(({ canBeStaged }) => canBeStaged?.(configuration) ?? true);
}
