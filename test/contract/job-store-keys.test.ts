/** The contract of `JobStore`, on hidden keys. */

import { testJobStores } from "./jobs/stores.js";

testJobStores("keys");
