/** Runs the suite that Keyv publishes for its stores. */

import keyvTestSuite from "@keyv/test-suite";
import { open } from "ayes";
import Keyv from "keyv";
import * as vitest from "vitest";
import { KeyvStore } from "./keyv.js";

const cluster = await open({ temporary: true, replicas: 1 });
vitest.afterAll(() => cluster.close());
vitest.vi.setConfig({ testTimeout: 60_000, hookTimeout: 60_000 });

keyvTestSuite(vitest, Keyv, () => new KeyvStore(cluster));
