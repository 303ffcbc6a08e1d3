/** A worker process whose jobs can kill it or block its event loop. */

import { setTimeout as sleep } from "node:timers/promises";
import { Pool } from "pg";
import { postgres, type ReturningStore } from "../../../../runtime/client.js";
import { report } from "../../../crash/kill-loop.js";
import { defaultDeadlines } from "../../../fixture.js";

const [url = "", queue = "", leaseMs = ""] = process.argv.slice(2);
const log = ({ event }: { event: string }) => report(event);
const app: ReturningStore = url.startsWith("{")
  ? await defaultDeadlines.join({ db: postgres(new Pool(JSON.parse(url))) }, { log })
  : await defaultDeadlines.connect(url, { log });
process.removeAllListeners("warning");

app.queue(queue).work(
  async (job) => {
    report("started");
    if (job.data === "poison") await sleep(100).then(() => process.kill(process.pid, "SIGKILL"));
    else if (job.data !== "frozen") await sleep(300);
    else if (job.attempt === 1) {
      await new Promise((resolve) => job.signal.addEventListener("abort", resolve));
      report(`aborted ${job.signal.reason.code}`);
    }
  },
  { maxAttempts: 2, backoffMs: 0, leaseMs: Number(leaseMs) },
);
