/**
 * Keeps outcomes of transactions in etcd for stores that have promised. The first writer of an entry wins: the program that
 * commits, or one that finds its promise and rules it out.
 *
 * A commit stays until its branches have ended. `aborted` goes with the lease of the program that could still commit: after
 * that nobody can. A request whose answer was lost may arrive late, so its entry stays for as long as its program lives, too.
 */

import { asAyesError } from "../../api/errors.js";
import type { Decision, Ending, Judge } from "../../api/participants.js";
import { programIn } from "../../encoding/ids.js";
import type { Answer, EtcdClient } from "../../network/etcd/client.js";
import type { Action, EtcdEntry } from "../../network/etcd/messages.js";
import { committedText, decisionIn, newScope } from "../../participants/decision-rows.js";
import type { Life } from "./heartbeat.js";
import { after, beginnerOf, DECISIONS, decisionOf, PROGRAMS, SCOPE } from "./key-layout.js";

const PAGE = 1000;
/** Entries that one request forgets: a program may be asked for with each. */
const FORGET_MOST = 60;
/** What an entry says whose branches have ended. */
const OVER = committedText([]);

export class EtcdJudge implements Judge {
  readonly #etcd: EtcdClient;

  readonly #life: Life | undefined;

  /** `life` is that of this program, if it commits transactions. */
  constructor(etcd: EtcdClient, life?: Life) {
    this.#etcd = etcd;
    this.#life = life;
  }

  /** The id of the group, made by the first program that asks. */
  async scope(): Promise<string> {
    return (await this.#etcd.get(SCOPE)) ?? this.#etcd.claim(SCOPE, newScope());
  }

  async verdict(txn: string): Promise<Ending> {
    const key = decisionOf(txn);
    for (;;) {
      const { found } = await this.#etcd.transact({ do: [{ get: key }, { get: beginnerOf(txn) }] });
      const [said, beginner] = found.map(({ entries }) => entries[0]);
      if (said) return decisionIn(txn, said.value).outcome;
      if (beginner?.lease === undefined) return "aborted";
      try {
        return decisionIn(txn, await this.#etcd.claim(key, "aborted", { lease: beginner.lease })).outcome;
      } catch (error) {
        // Its lease has ended meanwhile.
        if (asAyesError(error).code !== "not-found") throw error;
      }
    }
  }

  async decisions(): Promise<Decision[]> {
    const entries = await this.#all(DECISIONS);
    const kept = entries.filter(({ lease }) => lease === undefined);
    return kept.map(({ key, value }) => decisionIn(key.slice(DECISIONS.length), value));
  }

  async forget(txns: readonly string[]): Promise<void> {
    for (let start = 0; start < txns.length; start += FORGET_MOST) {
      const some = txns.slice(start, start + FORGET_MOST);
      const isOver = (txn: string) => this.#life?.hasMade(txn) === true && !this.#life.isLate(txn);
      const { found } = await this.#etcd.transact({ do: some.map((txn) => ({ get: beginnerOf(txn) })) });
      const leases = some.map((txn, index) => (isOver(txn) ? undefined : found[index]?.entries[0]?.lease));
      await this.#etcd.transact({ do: some.map((txn, index) => ending(txn, leases[index])) });
    }
  }

  /** Those among these transactions whose programs are gone: they will not commit any more, if they have not. */
  async orphans(txns: readonly string[]): Promise<ReadonlySet<string>> {
    const living = new Set((await this.#all(PROGRAMS)).map(({ key }) => key.slice(PROGRAMS.length)));
    return new Set(txns.filter((txn) => !living.has(programIn(txn))));
  }

  async #all(place: string): Promise<EtcdEntry[]> {
    const all: EtcdEntry[] = [];
    for (let get: string | undefined = place; get !== undefined;) {
      const { found }: Answer = await this.#etcd.transact({ do: [{ get, end: after(place), limit: PAGE }] });
      const [{ entries, more } = { entries: [], more: false }] = found;
      all.push(...entries);
      get = more ? `${entries.at(-1)?.key}\0` : undefined;
    }
    return all;
  }
}

/** Forgets a commit whose branches have ended: at once, or with the lease of its program if that is alive. */
export function ending(txn: string, lease: string | undefined): Action {
  const key = decisionOf(txn);
  return lease === undefined ? { remove: key } : { put: key, value: OVER, lease };
}
