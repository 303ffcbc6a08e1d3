/** Keeps uploads through the application's own driver. */

import { Readable } from "node:stream";
import { AyesError } from "../../api/errors.js";
import type { CustomStorageOptions, UploadStorage } from "../../api/uploads.js";
import { mustBe } from "../../validation/expectations.js";
import { type Content, checkObjectKey, checkStorageId, Storage } from "./storage.js";

/** Stores uploads wherever the functions of `driver` do. */
export function customStorage(driver: CustomStorageOptions): UploadStorage {
  for (const name of ["size", "delete", "write"]) {
    const given: unknown = Object(driver)[name];
    if (typeof given !== "function" && (name !== "write" || given !== undefined))
      throw mustBe(`${name} of customStorage()`, "a function", given);
  }
  return new CustomStorage(driver);
}

class CustomStorage extends Storage {
  readonly id: string;
  readonly label: string;
  readonly checkKey = checkObjectKey;
  readonly #driver: CustomStorageOptions;

  constructor(driver: CustomStorageOptions) {
    super();
    this.id = checkStorageId(driver.id);
    this.label = `storage ${JSON.stringify(this.id)}`;
    this.#driver = driver;
  }

  override checkWrite(): void {
    if (this.#driver.write) return;
    const next = "call reserve() and store the file yourself, or pass write to customStorage()";
    throw new AyesError("invalid", `${this.label} has no function write. Nothing was written`, { next });
  }

  async write(key: string, { chunks, type, ownType }: Content, signal: AbortSignal): Promise<void> {
    // The caller reports a source that fails. A driver that uses `pipe` has no listener for that error.
    const source = Readable.from(chunks, { objectMode: false }).on("error", () => undefined);
    await this.#driver.write?.(key, source, { type: type ?? ownType, signal });
    if (source.readableEnded) return;
    const detail = `write of ${this.label} returned before it had read its whole source. The file will be deleted`;
    throw new AyesError("invalid", detail, { next: "return a promise that resolves when the file is stored" });
  }

  async confirm(key: string): Promise<number | undefined> {
    const size = await this.#driver.size(key);
    if (size === undefined || (Number.isSafeInteger(size) && size >= 0)) return size;
    throw mustBe(`the result of size() of ${this.label}`, "a number of bytes, or undefined for a missing file", size);
  }

  async delete(key: string): Promise<void> {
    await this.#driver.delete(key);
  }
}
