/**
 * Notices that etcd was restored from a snapshot: then its revisions exist a second time, with other changes. Each commit writes
 * a mark of its own, so a revision that this program knows is the one that etcd has if both have the same mark.
 */

import { randomBytes } from "node:crypto";
import { asAyesError } from "../../api/errors.js";
import { positionIn, positionText } from "../../encoding/positions.js";
import type { EtcdClient } from "../../network/etcd/client.js";
import type { Action } from "../../network/etcd/messages.js";
import { LATEST } from "./key-layout.js";

/** A revision, and the mark that stood there. Without a mark it is from a program that wrote none. */
export type Moment = { revision: number; mark: string };

const MARKED = /\.([\w-]+)\.\d+$/;

export class History {
  readonly #etcd: EtcdClient;
  readonly #onRestored: () => void;
  /** The newest moment that this program knows. */
  #newest: Moment = { revision: 0, mark: "" };
  /** Interruptions before the last look. */
  #breaks = 0;

  constructor(etcd: EtcdClient, onRestored: () => void) {
    this.#etcd = etcd;
    this.#onRestored = onRestored;
  }

  note(moment: Moment): void {
    if (moment.revision > this.#newest.revision) this.#newest = moment;
  }

  /** To be called before what is known is compared with revisions. Looks only if etcd may have been away since. */
  async confirm(): Promise<void> {
    if (this.#etcd.gateway.breaks !== this.#breaks) await this.look();
  }

  async look(): Promise<void> {
    const { breaks } = this.#etcd.gateway;
    const newest = this.#newest;
    if (!(await this.has(newest))) {
      if (this.#newest === newest) this.#newest = { revision: 0, mark: "" };
      this.#onRestored();
    }
    this.#breaks = breaks;
  }

  async latest(): Promise<Moment> {
    const { revision, found } = await this.#etcd.transact({ do: [{ get: LATEST }] });
    return { revision, mark: found[0]?.entries[0]?.value ?? "" };
  }

  /** Whether etcd has had this moment, as far as it remembers. */
  async has({ revision, mark }: Moment): Promise<boolean> {
    if (revision === 0) return true;
    try {
      const latest: Action = mark === "" ? { get: LATEST } : { get: LATEST, revision };
      const { revision: now, found } = await this.#etcd.transact({ do: [latest] });
      return now >= revision && (mark === "" || found[0]?.entries[0]?.value === mark);
    } catch (error) {
      // Compacted, or not reached again.
      if (asAyesError(error).code === "watch-too-old") return false;
      throw error;
    }
  }
}

export function newMark(): string {
  return randomBytes(6).toString("base64url");
}

/** The name of a store in positions at which this mark stood. */
export function placeOf(scope: string, mark: string): string {
  return mark === "" ? scope : `${scope}.${mark}`;
}

export function textOf(scope: string, { revision, mark }: Moment): string {
  return positionText(placeOf(scope, mark), revision);
}

/** Throws `invalid` for what is no position of this store. */
export function momentIn(scope: string, text: string): Moment {
  const [, mark = ""] = MARKED.exec(text) ?? [];
  return { revision: positionIn(placeOf(scope, mark), text), mark };
}
