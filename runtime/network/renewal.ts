/** Loads certificate files again when they change, so that a renewal needs no restart. */

import { X509Certificate } from "node:crypto";
import { statSync } from "node:fs";
import type { Log } from "../api/log.js";
import { messageOf, tryOr } from "../support/thrown-values.js";

const CHECK_EVERY_MS = 1000;

/** Throws for files that cannot be used. `isRenewal` is false for the first read. */
type Read<Loaded> = (isRenewal: boolean) => Loaded;

export class Renewal<Loaded extends { cert: string }> {
  /** A renewal updates this object in place, so read its fields anew for each connection. */
  readonly current: Loaded;
  readonly #paths: readonly string[];
  readonly #read: Read<Loaded>;
  #stamp: string;
  /** Why the last attempt has failed. */
  #failure: string | undefined;

  constructor(paths: readonly string[], read: Read<Loaded>) {
    this.#paths = paths;
    this.#read = read;
    this.#stamp = stampOf(paths);
    this.current = read(false);
  }

  /** Checks the files each second, until the returned function is called. `renewed` runs after `current` has changed. */
  follow(log: Log | undefined, renewed?: () => void): () => void {
    const timer = setInterval(() => this.#check(log, renewed), CHECK_EVERY_MS).unref();
    return () => clearInterval(timer);
  }

  #check(log: Log | undefined, renewed?: () => void): void {
    const stamp = stampOf(this.#paths);
    // A certificate that is not valid yet becomes usable without a change of its file.
    if (stamp === this.#stamp && this.#failure === undefined) return;
    this.#stamp = stamp;
    try {
      Object.assign(this.current, this.#read(true));
      renewed?.();
      this.#failure = undefined;
      const { validTo } = new X509Certificate(this.current.cert);
      const says = `the new TLS files are in use. The certificate is valid until ${validTo}`;
      log?.({ level: "info", event: "certificate-replaced", says });
    } catch (error) {
      const says = `the old TLS certificate stays in use: ${messageOf(error)}`;
      if (says !== this.#failure) log?.({ level: "warn", event: "certificate-unusable", says });
      this.#failure = says;
    }
  }
}

function stampOf(paths: readonly string[]): string {
  return paths
    .map((path) => tryOr(undefined, () => statSync(path)))
    .map((found) => found && [found.ino, found.size, found.mtimeMs, found.ctimeMs].join(" "))
    .join(", ");
}
