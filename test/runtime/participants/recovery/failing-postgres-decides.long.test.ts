/** PostgreSQL fails while it decides: it is cut off or killed at each step, says nothing, its disk is full, or its flush fails. */

import { failEverywhere } from "./failing-cases.js";

failEverywhere("postgres", "decides");
