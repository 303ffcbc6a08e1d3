/** The scenarios of sagas: steps that write rows, events in the application's own transaction, and compensation. */

import type { Job } from "../../../runtime/client.js";
import { LIMITS } from "../play.js";
import { isRefusedOnce, refusalOfFunction, refusalOfTransaction } from "./model.js";
import { OWN_ERROR, type QueueScenario, type Scene, TEA } from "./scene.js";

const ID = "order 🧾";

async function playSaga(s: Scene): Promise<void> {
  const undo = { queue: `${s.name}.undo`, data: TEA };
  const refusal = refusalOfFunction(s.configuration);
  const answers: string[] = [];
  const handler = async (job: Job) => {
    await s.exhaustPool();
    const inserting = (name: string, throws: boolean) => async () =>
      void (await job.step(
        name,
        async (t) => {
          await s.insertRows(t as never, "step");
          if (throws) throw s.error;
        },
        { ...LIMITS, undo },
      ));
    if (answers.length === 0) answers.push(await s.answerOf(inserting("throws", true)));
    answers.push(await s.answerOf(inserting("rows 🧱", false)));
    await job.call("charge", () => TEA, { undo });
    job.fail(await job.waitFor("review"));
  };
  await s.send(null, { id: ID });
  await s.call((queue) => queue.drain(handler));
  await s.expectJob(ID, { state: "waiting", waitingFor: [{ kind: "wait", name: "review" }] });
  await notify(s);
  await s.call((queue) => queue.drain(handler));
  // A handler gets the stored copy of a step's error.
  const copy = `threw ${s.error}`;
  if (answers[0] !== copy) s.expect("the step that throws", answers[0], refusal ?? copy);
  for (const answer of answers.slice(1)) s.expect("the step", answer, refusal ? /^threw/ : "returned");
  await s.expectRows(refusal ? undefined : "step");
  const undone: unknown[] = [];
  await s.application.shop.queue(undo.queue).drain(({ data, undoing }) => void undone.push([undoing?.step, data]));
  s.expect("the compensations", undone, [["charge", TEA], ...(refusal ? [] : [["rows 🧱", TEA]])]);
  await s.expectJob(ID, { state: "failed", error: `no ${TEA}`, compensation: "done" });
}

/** Where the application's own transaction can send jobs, it first rolls an event back. */
async function notify(s: Scene): Promise<void> {
  if (refusalOfTransaction(s.configuration, "first")) {
    return s.expect("notify", await s.call((queue) => queue.notify(ID, "review", `no ${TEA}`)), true);
  }
  const inOwn = (value: string, ...more: (() => never)[]) =>
    s.answerOf(() =>
      s.application.parts.first.client.transact({ id: `${s.name}-event`, item: "own" }, [
        (transaction) => s.queue.notify(ID, "review", value, { transaction }),
        ...more,
      ]),
    );
  const answer = await inOwn("rolled back", () => {
    throw s.error;
  });
  if (!isRefusedOnce(s.configuration, "first", answer)) s.expect("the rollback", answer, OWN_ERROR);
  await s.expectCounts({ waiting: 1, delayed: 1 });
  s.expect("the commit", await inOwn(`no ${TEA}`), "returned");
}

export const SAGAS: readonly QueueScenario[] = [{ title: "a saga that is undone", writesRows: true, play: playSaga }];
