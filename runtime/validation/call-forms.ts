/** The parameters of the public calls. JavaScript ignores a surplus argument, so a call that gets one is refused and shows its form. */

import { isMap } from "node:util/types";
import { AyesError, reasonOf } from "../api/errors.js";
import type { Method } from "../async/handled-promises.js";
import { asCall } from "../async/nesting.js";
import { tryOr } from "../support/thrown-values.js";

/** A call whose form is `name(…)` checks its arguments itself. */
const FORMS: Readonly<Record<string, string>> = {
  app: `get(key, options) read(keys, options) scan(query, options) scanAll(query, options) keys(query, options) count(prefix, options)
    snapshot(query, options) put(key, value, options) del(key, options) clear(query, options) transact(operations, options)
    transaction(work, options) update(key, change, options) outcome(txn) watch(options) changes(query) collection(name, schema)
    queue(name, schema) send(queue, data, options) work(queue, handler, options) schedule(queue, pattern, options) metrics()
    unschedule(queue, options) uploads(name, storage, options) dashboard(options) constraints() constrain(prefix, rules, options)
    unconstrain(prefix, kinds, options) backup() compact(node) status(options) locks() log(node, limit) share() verify() advance(ms)
    crash(node, plan) restart(node) pause(node) resume(node) cut(one, other, on) delay(one, other, delayMs) repair(node, options)
    validate(node, validator) validator(node) ballots(node) castVote(txn, node, yes, reason) step(plan) held() release(id) drop(id)
    outside(work) close(…)`,
  collection: `key(id) get(id, options) put(id, value, options) update(id, change, options) del(id, options) clear(query, options)
    scan(query, options) scanAll(query, options) watch(options)`,
  queue: `send(data, options) trySend(data, options) sendMany(jobs, options) work(handler, options) drain(handler, options) pause()
    resume() isPaused() get(id) list(query) counts() result(id, options) retry(id, options) notify(id, name, value, options)
    schedule(pattern, options) schedules() unschedule(options) retryAll(…) runAll(…) cancelAll(…) removeAll(…)`,
  files: `write(path, source, options) read(path, options) stat(path, options) list(query, options) listAll(query, options)
    delete(path, options) copy(source, target, options) rename(source, target, options) stage(source, options) release(content)`,
  uploads: `write(keyOf, source, options) reserve(keyOf, options) keep(key, options) delete(key, options) discard(key) sweep()
    replace(before, after, options)`,
  worker: "close(…)",
  folders: "attach(name, dir) detach(name) list() undo(name)",
  doubt: "list() resolve(txn, order, options) forget(txn, options)",
  nodes: "add(node, options) remove(node) replace(node, options)",
  tracing: "trace(txn) traces(query) observe(listener) record(listener)",
  job: `transaction(work, options) progress(value) retryAfter(delayMs) fail(reason) cancel(reason) step(name, work, options)
    call(name, work, options) sleep(name, ms) waitFor(name, options) child(name, queue, data, options)`,
  t: `get(key) read(keys) scan(query) scanAll(query) keys(query) put(key, value, options) del(key, options) clear(…) add(key, delta, options)
    collection(name, schema) folder(name) join(name, options) send(queue, data, options) cancel(queue, id) check(check)
    notify(queue, id, name, value) abort(reason) afterCommit(work)`,
  "t.collection()":
    "key(id) get(id) put(id, value, options) update(id, change, options) del(id) clear(…) scan(query) scanAll(query)",
  "t.files": `write(path, source, options) read(path, options) stat(path) exists(path) list(query) delete(path) copy(source, target)
    rename(source, target)`,
  "t.folder()": "read(path) stat(path) exists(path) list(prefix) write(path, source) delete(path)",
};

/** The calls that return no promise, and so throw their refusals. */
const SYNCHRONOUS =
  /\.(scanAll|listAll|watch|collection|queue|work|uploads|dashboard|key|observe|record|outside)$|^job\.(retryAfter|fail|cancel)$|^t\.(collection\(\)\.)?(put|add|del|folder|send|cancel|check|notify|abort|afterCommit)$/;

/** Node's own code is at `node:`, Deno's at `ext:`, Bun's at `internal:`, `native:` or `unknown`, and V8's at `<anonymous>`. */
const FOREIGN_FRAME = /^\s*at async |[ (](node|ext|internal|native):|\((unknown|<anonymous>)\)|node_modules/;

type Form = { name: string; text: string; count: number; isSynchronous: boolean };

const PARSED = new Map(Object.keys(FORMS).map((handle) => [handle, formsOf(handle)]));

function formsOf(handle: string): Form[] {
  return [...(FORMS[handle] ?? "").matchAll(/(\w+)\((.*?)\)/g)].map(([text, name = "", list = ""]) => {
    const count = list === "…" ? Number.POSITIVE_INFINITY : (list.match(/\w+/g)?.length ?? 0);
    return { name, text: `${handle}.${text}`, count, isSynchronous: SYNCHRONOUS.test(`${handle}.${name}`) };
  });
}

/**
 * Replaces the calls of a handle by functions that refuse surplus arguments. They are bound, so the handle can be destructured. While
 * `closing.refusesCall` holds, the calls that return a promise reject with `closed`.
 */
export function withCheckedCalls<Owner extends object>(
  handle: string,
  owner: Owner,
  closing?: { refusesCall: boolean },
): Owner {
  for (const form of PARSED.get(handle) ?? []) {
    const call = (owner as Record<string, unknown>)[form.name];
    if (typeof call !== "function") continue;
    const name = `${handle}.${form.name}`;
    const apply = (given: unknown[]): unknown => Reflect.apply(call, owner, given);
    const isOfTransaction = /^t\b/.test(handle);
    const checked = (...passed: unknown[]): unknown => {
      if (closing?.refusesCall && isRefusedAtClose(form, passed)) return Promise.reject(new AyesError("closed"));
      const given = meantArguments(form, passed, checked);
      // Ayes itself passes a reason to `t.abort`.
      const surplus = given.findIndex((one, at) => at >= form.count && (one ?? null) !== null && !reasonOf(one));
      if (surplus < 0 || isCallback(checked)) return isOfTransaction ? apply(given) : asCall(name, () => apply(given));
      const refusal = new AyesError("invalid", `argument ${surplus + 1} is one too many for ${form.text}`);
      if (form.isSynchronous) throw refusal;
      return Promise.reject(refusal);
    };
    (owner as Record<string, unknown>)[form.name] = checked;
  }
  return owner;
}

/** A call in the application's own transaction is part of that transaction, whose callback may be unable to await a rejection. */
function isRefusedAtClose({ name, count, isSynchronous }: Form, given: readonly unknown[]): boolean {
  return !isSynchronous && name !== "close" && Object(given[count - 1]).transaction === undefined;
}

/** Leaves out what the caller of a callback adds: the index of an iteration, or the event for which `close` is a listener. */
function meantArguments({ name, count }: Form, given: unknown[], call: Method): unknown[] {
  if ((given.length > count || count === Number.POSITIVE_INFINITY) && tryOr(false, () => isIteration(given)))
    return given.slice(0, isMap(given.at(-1)) ? -1 : -2);
  if (name === "del" && typeof given[1] === "number" && isCallback(call)) return given.slice(0, 1);
  return name === "close" && given[0] && isCallback(call) ? [{ deadlineMs: Object(given[0]).deadlineMs }] : given;
}

/** Whether Node, a library or a `Promise` has called this running function. The application has then not written its arguments. */
function isCallback(call: Method): boolean {
  const trace = { stack: "" };
  Error.captureStackTrace(trace, call);
  const [, caller] = tryOr([], () => trace.stack.split("\n"));
  return caller === undefined || FOREIGN_FRAME.test(caller);
}

/** `map` and `forEach` pass an element, its key and the collection. */
function isIteration(given: readonly unknown[]): boolean {
  const [key, object] = [given.at(-2) as string, Object(given.at(-1))];
  return given.length >= 3 && (object.has?.(key) ?? (key in object && Object.is(object[key], given.at(-3))));
}
