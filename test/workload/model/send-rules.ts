/** Which jobs exist: each committed send has its job, unless an id deduplicates or replaces it, and no other job exists. */

import { type Job, keyOf, type Model, NEVER, precedes, sendsOf } from "./model.js";
import type { Finding, Rules } from "./rule.js";

export const SEND_RULES: Rules = {
  *atomicity(model) {
    for (const [place, events] of Map.groupBy(model.all("witnesses"), ({ place }) => place)) {
      const found = Map.groupBy(
        events.flatMap(({ names }) => names),
        String,
      );
      for (const call of model.calls.values()) {
        // The application's own transaction cannot write keys.
        if (!call.hasWitness || (place === "keys" && call.operation.startsWith("own-"))) continue;
        const count = found.get(call.name)?.length ?? 0;
        if (count !== Number(call.outcome === "committed"))
          yield [`call ${call.name} has ${call.outcome}, but has ${count} witnesses in ${place}`, ...sendsOf(call)];
      }
    }
  },

  *lost(model) {
    const current = new Map(model.all("stored").flatMap(({ current }) => current.map((job) => [keyOf(job), job])));
    for (const [key, family] of model.families) {
      const stored = family[0]?.id === undefined ? family[0]?.stored : current.get(key);
      yield* missing(model, family, stored?.token, NEVER, "at the end");
    }
    for (const { requests, outcome, answer, from, name } of model.calls.values()) {
      const [request] = requests;
      if (request?.kind !== "get" || outcome !== "committed") continue;
      yield* missing(model, model.families.get(keyOf(request)) ?? [], answer, from, `in call ${name}`);
    }
  },

  *invented(model) {
    const possible = new Map(model.jobs.filter(({ outcome }) => outcome !== "aborted").map((job) => [job.token, job]));
    for (const [token, traces] of Map.groupBy([...model.runs, ...model.stored], ({ token }) => token)) {
      const job = possible.get(token);
      if (!job) yield [`job ${token} exists, but its send was rolled back or never made`, { token }];
      else if (traces.some(({ queue, id }) => queue !== job.queue || id !== (job.id ?? traces[0]?.id)))
        yield [`job ${token} exists under another queue or id`, job];
    }
  },

  *"one-state"(model) {
    for (const { listed, current } of model.all("stored")) {
      const rows = Map.groupBy(listed, ({ token }) => token);
      for (const [token, { length }] of rows)
        if (length > 1) yield [`job ${token} is listed ${length} times`, { token }];
      for (const job of current) {
        if (rows.get(job.token)?.[0]?.state !== job.state)
          yield [`job ${job.token} is ${job.state}, but is not listed so`, job];
      }
    }
  },

  *"partial-batch"({ jobs }) {
    const unnamed = jobs.filter(({ id, call }) => id === undefined && call.operation === "send-many");
    for (const [name, batch] of Map.groupBy(unnamed, ({ call }) => call.name)) {
      if (new Set(batch.map(({ stored }) => !stored)).size > 1)
        yield [`call ${name} has sent only some of its jobs`, ...batch];
    }
  },

  *"try-send"(model) {
    for (const job of model.jobs) {
      const { operation, reported, answer, to } = job.call;
      if (!operation.endsWith("try-send") || reported !== "committed") continue;
      const exists = job.stored !== undefined || job.runs.length > 0;
      const family = model.families.get(keyOf(job)) ?? [];
      const hasRival = family.some((other) => other !== job && other.outcome !== "aborted" && other.call.from <= to);
      if (answer === true ? !exists && model.isAlone(job) : exists || !hasRival)
        yield [`trySend has answered ${answer} for job ${job.token}, which is wrong`, ...family];
    }
  },

  *deduplication(model) {
    for (const [key, family] of model.families) {
      const added = family.filter(
        (job) => !job.replace && (job.stored || job.runs.length > 0) && !model.mayFindIdFreed(job),
      );
      const isRepeated = (job: Job): boolean =>
        family.some((other) => other.outcome === "committed" && precedes(other, job));
      if (added.length > 1 || added.some(isRepeated)) yield [`a repeated send of ${key} has added a job`, ...added];
    }
  },
};

/** A read that begins at `from` must find a job if a send was acknowledged before, and must not find a job that was replaced before. */
function* missing(model: Model, family: readonly Job[], token: unknown, from: number, when: string): Iterable<Finding> {
  const seen = family.find((job) => job.token === token);
  const earlier = family.filter(({ outcome, call }) => outcome === "committed" && (from === NEVER || call.to < from));
  // A send without `replace` adds a job only if its id is free, so it outlives a replacement only after a cancellation.
  const lost = earlier.findLast(
    (job) => !seen || (job.replace && ((!seen.replace && !model.mayFindIdFreed(seen)) || precedes(seen, job))),
  );
  if (lost) yield [`job ${lost.token} was committed, but ${keyOf(lost)} has ${seen?.token ?? "no job"} ${when}`, lost];
}
