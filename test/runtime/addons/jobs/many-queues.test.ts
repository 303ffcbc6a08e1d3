/** An application that makes up queue names does not grow without a bound, and the queues that it still uses go on. */

import { AttemptMeter } from "../../../../runtime/addons/jobs/observability/attempt-meter.js";
import { QueueMap } from "../../../../runtime/addons/jobs/queue-map.js";
import { t } from "../../../tap.js";

const MINUTE_MS = 60_000;

t.test("unused queues are dropped, but no busy or recent one, and none of the first thousand", async (t) => {
  let now = 0;
  t.intercept(performance, "now", { value: () => now });
  const queues = new QueueMap<{ isBusy: boolean }>(({ isBusy }) => isBusy);
  const use = (queue: string, isBusy = false) => queues.of(queue, () => ({ isBusy }));
  const [busy, polled, rare] = [use("busy", true), use("polled"), use("rare")];
  for (let index = 0; index < 990; index += 1, now += MINUTE_MS) use(`few-${index}`);
  t.equal(use("rare"), rare);
  for (let index = 0; index < 100_000; index += 1, now += MINUTE_MS / 100) {
    use(`job-${index}`);
    if (index % 400 === 0) use("polled");
  }
  t.ok(queues.entries().length < 2000, `${queues.entries().length} queues`);
  t.equal(use("busy"), busy);
  t.equal(use("polled"), polled);
});

t.test("the metrics keep a queue for as long as it has a worker", async (t) => {
  let now = 0;
  t.intercept(performance, "now", { value: () => now });
  const meter = new AttemptMeter();
  meter.of("mails").workers.add({});
  for (let index = 0; index < 1100; index += 1, now += MINUTE_MS) meter.of(`job-${index}`);
  const text = await meter.addTo("");
  t.same([text.includes('queue="mails"'), text.includes('queue="job-0"')], [true, false]);
});
