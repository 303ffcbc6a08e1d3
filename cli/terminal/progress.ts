/** Progress bars on stderr, if it is a terminal. */

import { createRequire } from "node:module";
import type { Task } from "../../runtime/api/cluster/repair.js";
import { bytesText } from "./amounts.js";

const EVERY_MS = 200;
/** Clears the line of the cursor and all below it: a bar that was as wide as the screen may have gone on there. */
const WIPE = "\r\u001b[J";

/** Progress, and other fields that the format of the bar names. */
export type Progress = { done: number; of: number; [name: string]: unknown };

/** Shows a bar until the returned function is called, which wipes it. The format is that of `cli-progress`. */
export function showBar(format: string, look: () => Progress): () => void {
  if (!process.stderr.isTTY) return () => undefined;
  // Loaded by the first bar: most commands show none.
  const { Presets, SingleBar } = createRequire(import.meta.url)("cli-progress") as typeof import("cli-progress");
  const options = { format, barsize: 20, stream: process.stderr, hideCursor: true, clearOnComplete: true };
  const bar = new SingleBar(options, Presets.shades_classic);
  const { done, of, ...values } = look();
  bar.start(of, done, values);
  const timer = setInterval(() => {
    const { done, of, ...values } = look();
    bar.setTotal(of);
    bar.update(done, values);
  }, EVERY_MS);
  let isShown = true;
  return () => {
    clearInterval(timer);
    bar.stop();
    if (isShown) process.stderr.write(WIPE);
    isShown = false;
  };
}

/** Shows the progress of a task until the returned function is called. `unit` counts unless the task names one. */
export function showTask(look: () => Promise<Task | undefined>, unit: string): () => void {
  let task: Task = { what: "", done: 0, of: 0 };
  return showBar("{bar} {percentage} %  {amount}  {what}", () => {
    // A bar that cannot be brought up to date is no reason to stop the task.
    void look().then(
      (found) => {
        task = found ?? task;
      },
      () => undefined,
    );
    const of = Math.max(task.of, task.done);
    const isBytes = (task.unit ?? unit) === "bytes";
    const [done, all] = [task.done, of].map((count) => (isBytes ? bytesText(count) : count.toLocaleString("en-US")));
    const amount = `${done} of ${all}${isBytes ? "" : ` ${unit}`}`;
    // Before its size is known, nothing of it is done.
    return { done: task.done, of: Math.max(1, of), amount: of === 0 ? "" : amount, what: task.what };
  });
}

/** How long the rest takes if it goes on like this; nothing while that is not known. */
export function leftText(seconds: number): string {
  if (!Number.isFinite(seconds)) return "";
  const whole = Math.ceil(seconds);
  return `${whole < 100 ? `${whole} s` : `${Math.floor(whole / 60)} min ${whole % 60} s`} left`;
}
