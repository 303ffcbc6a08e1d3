/** Converts the descriptions of all routes to the JSON of OpenAPI 3.1, so that an installation needs no zod. */

import { OpenAPIHono } from "@hono/zod-openapi";
import { backupOperations } from "./backup.js";
import { ballotOperations } from "./ballots.js";
import { constraintOperations } from "./constraints.js";
import { doubtOperations } from "./doubt.js";
import { extraOperations } from "./extra.js";
import { faultOperations } from "./faults.js";
import { fileOperations } from "./files.js";
import { incidentOperations } from "./jobs/incidents.js";
import { jobOperations } from "./jobs/jobs.js";
import { scheduleOperations } from "./jobs/schedules.js";
import { ticketOperations } from "./jobs/tickets.js";
import { keyOperations } from "./keys.js";
import { metricOperations } from "./metrics.js";
import { nodeOperations } from "./nodes.js";
import { readOperations } from "./reads.js";
import { recordingOperations } from "./recording.js";
import { repairOperations } from "./repair.js";
import type { Operations } from "./schemas.js";
import { sessionOperations } from "./session.js";
import { statusOperations } from "./status.js";
import { steppingOperations } from "./stepping.js";
import { traceOperations } from "./traces.js";
import { transactionOperations } from "./transactions.js";
import { validatorOperations } from "./validators.js";
import { watchOperations } from "./watch.js";

const OPERATIONS: Operations = {
  ...backupOperations,
  ...ballotOperations,
  ...constraintOperations,
  ...doubtOperations,
  ...extraOperations,
  ...faultOperations,
  ...fileOperations,
  ...incidentOperations,
  ...jobOperations,
  ...keyOperations,
  ...metricOperations,
  ...nodeOperations,
  ...readOperations,
  ...recordingOperations,
  ...repairOperations,
  ...scheduleOperations,
  ...sessionOperations,
  ...statusOperations,
  ...steppingOperations,
  ...ticketOperations,
  ...traceOperations,
  ...transactionOperations,
  ...validatorOperations,
  ...watchOperations,
};

/** Returns the text of the module `#openapi`. It is CommonJS, because the bundled commands require it. */
export function openApiModule(): string {
  const app = new OpenAPIHono();
  // Only a route knows its method and its path, so each description is registered under its name.
  for (const [name, operation] of Object.entries(OPERATIONS))
    app.openAPIRegistry.registerPath({ method: "post", path: `/${name}`, ...operation });
  const { paths = {}, components } = app.getOpenAPI31Document({ openapi: "3.1.0", info: { title: "", version: "" } });
  const operations = Object.fromEntries(Object.entries(paths).map(([path, { post }]) => [path.slice(1), post]));
  // Most routes have the same error responses, and a copy for each route would make the package larger.
  const all = Object.values(operations).flatMap((operation) => Object.values(operation?.responses ?? {}));
  const responses = [...new Set(all.map((response) => JSON.stringify(response)))];
  const withReference = (text: string, response: string, index: number): string =>
    text.replaceAll(`":${response}`, `":RESPONSES[${index}]`);
  return `const RESPONSES = [${responses.join()}];
exports.OPERATIONS = ${responses.reduce(withReference, JSON.stringify(operations))};
exports.SCHEMAS = ${JSON.stringify(components?.schemas)};\n`;
}
