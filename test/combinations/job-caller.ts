/** Calls the function of a scenario from the handler of a real job, and reports what has become of that job. */

import { until } from "../../cli/terminal/polling.js";
import { jobsOf } from "../../runtime/addons/jobs/inspection.js";
import type { Application } from "./application.js";
import { type Play, requireCommitted } from "./play.js";
import { namesOf, type Scenario, touchesOf } from "./scenarios.js";

const QUEUE = "orders";
const GREETING = "hello 👋";
const FAILURE = "no sale 🚫";

export class JobCaller {
  readonly #application: Application;
  readonly #plays = new Map<number, { play: Play; received: string[]; ended: () => void }>();
  #worker: { close(): Promise<void> } | undefined;

  constructor(application: Application) {
    this.#application = application;
  }

  /** Resolves with the state in which the job has ended. Rejects if the handler did not get the job once and unchanged. */
  async call(play: Play, scenario: Scenario): Promise<"done" | "failed"> {
    const { shop, observer } = this.#application;
    const { number } = scenario;
    const received: string[] = [];
    let hasEnded = false;
    const ended = () => {
      hasEnded = true;
    };
    this.#plays.set(number, { play, received, ended });
    // `job.transaction` takes no idempotency key. The job has the key instead.
    const options = touchesOf(scenario).hasId ? { id: namesOf(scenario).id } : {};
    const send = () => shop.send(QUEUE, { number, greeting: GREETING }, options);
    const sent = await send();
    requireCommitted(sent, "the sender of the job");
    this.#worker ??= this.#work();
    await until("the handler has ended", () => hasEnded);
    if (scenario.ending === "repeated id") requireCommitted(await send(), "the second sender of the job");
    let job: { state: string; error?: string } | undefined;
    await until("the job is done or has failed", async () => {
      job = (await jobsOf(observer, QUEUE, 1000)).find(({ id }) => "value" in sent && id === sent.value);
      return job === undefined || job.state === "failed";
    });
    if (received.join() !== GREETING) throw new Error(`the handler received ${JSON.stringify(received)}`);
    if (job && !job.error?.includes(FAILURE)) throw new Error(`the job has failed with ${job.error}`);
    return job ? "failed" : "done";
  }

  async close(): Promise<void> {
    await this.#worker?.close();
  }

  #work(): { close(): Promise<void> } {
    return this.#application.shop.work<{ number: number; greeting: string }>(
      QUEUE,
      async (job) => {
        const waiting = this.#plays.get(job.data.number);
        if (!waiting) throw new Error(`no scenario has sent the job ${job.id}`);
        waiting.received.push(job.data.greeting);
        await waiting.play.call(job.transaction).finally(waiting.ended);
        // A text has no stack trace, which keeps the list of failed jobs small.
        if (!waiting.play.answers[0]?.startsWith("committed")) throw FAILURE;
      },
      { maxAttempts: 1 },
    );
  }
}
