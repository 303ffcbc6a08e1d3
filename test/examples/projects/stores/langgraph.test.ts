/** Runs the suite that LangGraph publishes for its checkpointers. */

import { validate } from "@langchain/langgraph-checkpoint-validation";
import { open } from "ayes";
import * as vitest from "vitest";
import { Checkpoints } from "./langgraph.js";

const cluster = await open({ temporary: true, replicas: 1 });
vitest.afterAll(() => cluster.close());
vitest.vi.setConfig({ testTimeout: 60_000, hookTimeout: 60_000 });
// The suite takes them for globals.
Object.assign(globalThis, vitest);

validate({
  checkpointerName: "ayes",
  createCheckpointer: () => new Checkpoints(cluster),
  destroyCheckpointer: async () => void (await cluster.clear({ all: true })),
});
