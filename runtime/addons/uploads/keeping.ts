/**
 * What one call must establish before it keeps files: that they are provisional, exist, and are within their limits. A file that exists
 * before its jobs are withdrawn still exists afterwards, because only a claim of those jobs leads to a deletion.
 */

import type { AyesError } from "../../api/errors.js";
import { decodeValue } from "../../encoding/values.js";
import { tryOr } from "../../support/thrown-values.js";
import type { Withdrawal } from "../jobs/job-store.js";
import type { Deletion, Deletions } from "./deletions.js";
import { checkPortableKey, inTime, storageFailure, tooLarge } from "./storage.js";

export class Keeping {
  readonly withdrawal: Withdrawal;
  readonly #deletions: Deletions;
  readonly #keys: readonly string[];
  readonly #sizes = new Map<string, number>();
  #jobs: Deletion[] = [];
  /** S3 can also deny a request because the file has expired. So this error counts only once the jobs have been found. */
  #denial: AyesError | undefined;

  constructor(deletions: Deletions, keys: readonly string[]) {
    this.#deletions = deletions;
    this.#keys = keys;
    this.withdrawal = {
      ...deletions.withdrawal(keys),
      approve: (data) => {
        this.#jobs = data.map((one) => Object(decodeValue(one)));
        this.#judge();
      },
    };
    const isValid = (key: string): unknown => tryOr(false, () => deletions.storage.checkKey(checkPortableKey(key)));
    if (!keys.every(isValid)) throw this.withdrawal.refusal();
  }

  async confirm(): Promise<void> {
    const { storage } = this.#deletions;
    const confirmOne = async (key: string): Promise<void> => {
      try {
        this.#note(key, await inTime((signal) => storage.confirm(key, signal)));
      } catch (error) {
        const failure = storageFailure(storage, "keep", key, error);
        if (failure.code !== "store-refused") throw failure;
        this.#denial = failure;
      }
    };
    await Promise.all(this.#keys.map(confirmOne));
    this.#judge();
  }

  confirmNow(): void {
    const { storage } = this.#deletions;
    for (const key of this.#keys) {
      try {
        this.#note(key, storage.confirmNow(key));
      } catch (error) {
        throw storageFailure(storage, "keep", key, error);
      }
    }
  }

  #note(key: string, size: number | undefined): void {
    if (size === undefined) throw this.withdrawal.refusal();
    this.#sizes.set(key, size);
  }

  /** The jobs and the sizes arrive in either order. */
  #judge(): void {
    if (this.#denial && this.#jobs.length > 0) throw this.#denial;
    for (const { key, maxBytes } of this.#jobs)
      if (maxBytes !== undefined && (this.#sizes.get(key) ?? 0) > maxBytes) throw tooLarge(key, maxBytes);
  }
}
