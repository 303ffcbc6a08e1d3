/** Routes that list, set and remove the schedules of queues. */

import { removeSchedule, schedulesOf, setSchedule } from "../../../../addons/jobs/inspection.js";
import { ok } from "../../protocol/answers.js";
import { BODY_BYTES } from "../../protocol/body.js";
import { readObject } from "../../protocol/request.js";
import { fromQuery, type Route } from "../../route.js";
import { valueIn } from "./requests.js";

const FIELDS = ["pattern", "name", "timeZone", "data", "bytes"];

export const scheduleRoutes: readonly Route[] = [
  {
    operationId: "readSchedules",
    method: "get",
    path: "/v1/schedules",
    answer: fromQuery(["queue"], async ({ queue }, { cluster }) => ({ schedules: await schedulesOf(cluster, queue) })),
  },
  {
    operationId: "setSchedule",
    method: "put",
    path: "/v1/schedules/{queue}",
    target: "created-or-replaced",
    async answer(request, { cluster }, queue) {
      const body = await readObject(request, FIELDS, BODY_BYTES.value);
      const { pattern, name, timeZone } = body;
      return ok(await setSchedule(cluster, queue, pattern, { name, timeZone, data: valueIn(body, "data", "bytes") }));
    },
  },
  {
    operationId: "removeSchedule",
    method: "delete",
    path: "/v1/schedules/{queue}",
    answer: fromQuery(["name"], async ({ name }, { cluster }, queue) => ({
      removed: await removeSchedule(cluster, queue, name),
    })),
  },
];
