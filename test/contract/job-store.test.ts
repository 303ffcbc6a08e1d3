/** The contract of `JobStore`, on the tables of each database. */

import { testJobStores } from "./jobs/stores.js";

testJobStores("tables");
