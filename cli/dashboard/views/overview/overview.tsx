/** The first page for a database or etcd: what needs attention, and the totals of all queues. */

import type { Doubt } from "../../../../runtime/api/in-doubt.js";
import { spanText } from "../../../diagram/spans.js";
import { ask, type Refusal } from "../../live/ask.js";
import { heardAt, now, reachable } from "../../live/cluster.js";
import { usePolled } from "../../live/polled.js";
import { countText, many } from "../../parts/amounts.js";
import { hrefOf } from "../../parts/route.js";
import { type Headline, problemsOr, silentFor } from "../headline.js";
import { Headlines } from "./headlines.js";
import { type JobHealth, JobProblems, jobHeadlines, useJobHealth } from "./job-health.js";

/** Each request makes the application scan its databases for prepared transactions. */
const DOUBT_EVERY_MS = 10_000;
/** Recovery leaves the prepared transactions of a running process alone for 15 s. Younger ones need no attention. */
const STUCK_MS = 20_000;

export function OverviewView() {
  const health = useJobHealth();
  const { answer: doubts, problem } = usePolled(readPrepared, "doubt", DOUBT_EVERY_MS);
  const known = problemsOr([stuck(doubts), ...jobHeadlines(health), unknownDoubts(doubts, problem)], well(health));
  return (
    <section>
      <Headlines headlines={reachable.value ? known : [silentFor(now.value - heardAt.value)]} />
      <JobProblems health={health} />
      <Totals health={health} inDoubt={problem ? undefined : doubts?.length} />
    </section>
  );
}

/** Leaves out decisions that merely name another database, which `ayes dashboard` cannot check. */
async function readPrepared(): Promise<Doubt[]> {
  const { doubts } = await ask<{ doubts: Doubt[] }>("v1/doubt");
  return doubts.filter(({ stores }) => stores !== undefined);
}

function stuck(doubts: readonly Doubt[] = []): Headline | undefined {
  const old = doubts.filter(({ ageMs }) => ageMs >= STUCK_MS);
  const [oldest] = old;
  if (!oldest) return undefined;
  const says = `${many(old.length, "transaction")} ${old.length === 1 ? "is" : "are"} in doubt.`;
  return {
    tone: "bad",
    says,
    so: `${oldest.txn} has been prepared for ${spanText(oldest.ageMs)}, and holds its locks.`,
  };
}

function unknownDoubts(doubts: readonly Doubt[] | undefined, problem: Refusal | undefined): Headline | undefined {
  if (problem) return { tone: "bad", says: "The in-doubt transactions cannot be read.", so: problem.text };
  return doubts ? undefined : { tone: "unknown", says: "Checking the transactions…", so: "No queue has a problem." };
}

function well({ found }: JobHealth): Headline {
  const so = found?.queues.length ? "No job is dead-lettered" : "There are no unfinished jobs";
  return { tone: "good", says: "All is well.", so: `${so}, and no transaction is stuck.` };
}

function Totals({ health: { found }, inDoubt }: { health: JobHealth; inDoubt: number | undefined }) {
  const sum = (state: "ready" | "delayed" | "retrying" | "running" | "failed"): number | undefined =>
    found?.queues.reduce((total, queue) => total + queue[state], 0);
  return (
    <div class="totals">
      <Total view="jobs" name="Ready jobs" count={sum("ready")} />
      <Total view="jobs" name="Delayed jobs" count={sum("delayed")} />
      <Total view="jobs" name="Retrying jobs" count={sum("retrying")} tone="warn" />
      <Total view="jobs" name="Running jobs" count={sum("running")} />
      <Total view="jobs" name="Dead-lettered jobs" count={sum("failed")} tone="bad" />
      <Total view="doubt" name="In-doubt transactions" count={inDoubt} />
    </div>
  );
}

/** `tone` colours a count that is not zero. */
type TotalProps = { view: string; name: string; count: number | undefined; tone?: "warn" | "bad" };

function Total({ view, name, count, tone }: TotalProps) {
  return (
    <a class="card" href={hrefOf(view)}>
      <b class={count ? tone : undefined}>{count === undefined ? "–" : countText(count)}</b>
      <span class="faint">{name}</span>
    </a>
  );
}
