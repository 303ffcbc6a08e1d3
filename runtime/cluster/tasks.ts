/** Lists work that takes long, with how far it is. */

import { obstacleTo, type Work, workText } from "../../actors/changes/work.js";
import type { Task } from "../api/cluster/repair.js";
import { AyesError } from "../api/errors.js";

export class Tasks {
  readonly #running = new Map<Task, Work>();

  get all(): Task[] {
    return [...this.#running.keys()].map((task) => ({ ...task }));
  }

  get works(): Work[] {
    return [...this.#running.values()];
  }

  /** Throws `changing` if this work must not run next to the work in progress. */
  requireAlone(work: Work): void {
    const other = obstacleTo(work, this.works);
    if (other) throw new AyesError("changing", `another operation is in progress: ${workText(other)}`);
  }

  async run<T>(work: Work, run: (task: Task) => Promise<T>): Promise<T> {
    const task = this.begin(work);
    try {
      return await run(task);
    } finally {
      this.end(task);
    }
  }

  begin(work: Work): Task {
    const task: Task = { what: workText(work), done: 0, of: 0 };
    this.#running.set(task, work);
    return task;
  }

  end(task: Task): void {
    this.#running.delete(task);
  }
}
