/** The observation of rejections next to other code that replaces `process.emit`. */

import type { EventEmitter } from "node:events";
import { observeRejections } from "../../../runtime/async/rejections.js";
import { t } from "../../tap.js";

const emitter: EventEmitter = process;
const realEmit = emitter.emit;
/** Keeps the events of these tests from the listeners of tap. */
const original: typeof realEmit = () => false;

t.test("a library that assigns its own emit hides no rejection, and keeps its function", async (t) => {
  emitter.emit = original;
  // Like signal-exit, this function calls the emit that it has found at its import.
  const replacement: typeof original = (...event) => original.apply(process, event);
  const seen: unknown[] = [];
  const stop = observeRejections((error) => seen.push(error));
  emitter.emit = replacement;
  emitter.emit("uncaughtExceptionMonitor", "sold out");
  stop();
  const left = emitter.emit;
  emitter.emit = realEmit;
  t.same(seen, ["sold out"]);
  t.equal(left, replacement);
});

t.test("two copies of Ayes leave no wrapper behind", async (t) => {
  const url = new URL("../../../runtime/async/rejections.js?copy", import.meta.url);
  const copy: { observeRejections: typeof observeRejections } = await import(url.href);
  emitter.emit = original;
  const seen: unknown[] = [];
  const stopFirst = observeRejections(() => seen.push("first"));
  const stopSecond = copy.observeRejections(() => seen.push("second"));
  stopFirst();
  emitter.emit("uncaughtExceptionMonitor", "sold out");
  stopSecond();
  const left = emitter.emit;
  emitter.emit = realEmit;
  t.same(seen, ["second"]);
  t.equal(left, original);
});
