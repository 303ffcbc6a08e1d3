/** All routes for jobs. Every engine has them, so they may use only the calls of a `Store`. */

import type { Route } from "../../route.js";
import { incidentRoutes } from "./incidents.js";
import { jobRoutes } from "./jobs.js";
import { scheduleRoutes } from "./schedules.js";
import { ticketRoutes } from "./tickets.js";

export const allJobRoutes: readonly Route[] = [...jobRoutes, ...incidentRoutes, ...scheduleRoutes, ...ticketRoutes];
