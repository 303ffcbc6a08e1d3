/** Runs the commands that the manual gives for an outage, and checks what they do to the jobs. */

import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { inCluster } from "../runtime/addons/jobs/shops.js";
import "../runtime/addons/jobs/warnings.js";
import { t } from "../tap.js";
import { ROOT, textOf } from "./pages.js";

t.test("the commands for an outage repeat the failed jobs, and leave the delayed ones alone", async (t) => {
  const { programs, url, close } = await inCluster();
  t.teardown(close);
  const mails = programs[0].queue<string>("mails");
  await mails.sendMany([
    { data: "in its backoff" },
    { data: "dead-lettered", maxAttempts: 1 },
    { data: "next month", delayMs: 30 * 86_400_000 },
  ]);
  await mails.drain(() => Promise.reject(new Error("status 503")), { backoffMs: 3_600_000 });

  const commands = [...textOf("docs/operations/jobs.md").matchAll(/^ayes (jobs .*)$/gm)];
  t.equal(commands.length, 5);
  for (const [, line = ""] of commands) {
    const words = [...line.matchAll(/'(.*?)'|\S+/g)].map(([word, quoted]) => quoted ?? word);
    await promisify(execFile)(process.execPath, [join(ROOT, "dist/bundled/cli-main.cjs"), ...words, "--url", url]);
  }
  const sent: string[] = [];
  await mails.drain((job) => void sent.push(job.data));
  t.same(sent.sort(), ["dead-lettered", "in its backoff"]);
});
