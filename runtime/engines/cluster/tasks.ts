/** Lists work that takes long, with how far it is. */

import type { Task } from "../../api/cluster/repair.js";

export class Tasks {
  readonly #running = new Set<Task>();

  get all(): Task[] {
    return [...this.#running].map((task) => ({ ...task }));
  }

  async run<T>(what: string, work: (task: Task) => Promise<T>): Promise<T> {
    const task = this.begin(what);
    try {
      return await work(task);
    } finally {
      this.end(task);
    }
  }

  begin(what: string): Task {
    const task: Task = { what, done: 0, of: 0 };
    this.#running.add(task);
    return task;
  }

  end(task: Task): void {
    this.#running.delete(task);
  }
}
