/** The storages that one process has passed for one name. They share a label, but two servers can have a bucket of the same name. */

import { AyesError } from "../../api/errors.js";
import type { Storage } from "./storage.js";

export class Storages {
  readonly first: Storage;
  /** The newest client of each storage, because an older one may be closed, or have credentials that have expired. */
  readonly #byId = new Map<string | undefined, Storage>();

  constructor(first: Storage) {
    this.first = first;
  }

  /** Returns the storage that the caller must use. */
  add(name: string, given: Storage): Storage {
    if (given.label !== this.first.label) {
      const detail = `the uploads "${name}" are stored in ${this.first.label}, so they cannot also use ${given.label}`;
      throw new AyesError("invalid", detail, { next: "give each storage a name of its own" });
    }
    const storage = this.first.followedBy(given);
    const register = (): unknown => this.#byId.set(storage.id, storage);
    // Each call that needs the id reports a failure to find it.
    if (!storage.identify()?.then(register, () => undefined)) register();
    return storage;
  }

  /** The storage in which a deletion with this id must run, if this process has it. */
  meantBy(id: string | undefined): Storage | undefined {
    const meansFirst = id === undefined || (id === this.first.label && new Set(this.#byId.values()).size === 1);
    if (meansFirst) return this.#byId.get(this.first.id) ?? this.first;
    // A folder that was created again has a new id.
    return [this.#byId.get(id), ...this.#byId.values(), this.first].find((storage) => storage?.answersTo(id));
  }
}
