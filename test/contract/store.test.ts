/** Runs the contract of `Store` in every engine and database. */

import { DATABASES } from "../runtime/addons/jobs/joined.js";
import { everywhere } from "../runtime/addons/jobs/shops.js";
import { t } from "../tap.js";
import { storeContract } from "./store.js";

everywhere(t, "the calls of a store", (t, programs, _, gateShare) => storeContract(t, programs, gateShare), DATABASES);
