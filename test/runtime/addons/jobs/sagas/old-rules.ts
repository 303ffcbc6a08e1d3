/** Begins sagas as the releases did that had no `strict` by default. Such a saga stores its mode, and any worker continues it in that mode. */

import { AsyncLocalStorage } from "node:async_hooks";
import { Journal } from "../../../../../runtime/addons/jobs/sagas/attempt/journal.js";

const isOld = new AsyncLocalStorage<true>();
const begun = new WeakSet<Journal>();
const { reach } = Journal.prototype;

// The first call loads the stored mode, which then wins.
Journal.prototype.reach = function (this: Journal, ...given): ReturnType<Journal["reach"]> {
  if (isOld.getStore() && !begun.has(this)) this.strict = false;
  begun.add(this);
  return reach.apply(this, given);
};

export function byOldRules<Job, Result>(handler: (job: Job) => Result): (job: Job) => Result {
  return (job) => isOld.run(true, handler, job);
}
