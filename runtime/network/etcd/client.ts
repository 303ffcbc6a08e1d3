/** Reads and writes keys of an etcd cluster, all under one prefix. */

import { type EtcdAddress, etcdAddress } from "./address.js";
import { type AskOptions, EtcdGateway, type GatewayOptions } from "./gateway.js";
import { type Action, type Condition, type Found, Wording } from "./messages.js";

/** Whether the conditions held, and what the actions have found, in their order. */
export type Answer = { held: boolean; revision: number; found: Found[] };

export type TransactionOfEtcd = { if?: readonly Condition[]; do: readonly Action[]; else?: readonly Action[] };

/** Repeated unless a caller says otherwise, since most requests say the same twice. */
const REPEATABLE: AskOptions = { isRepeatable: true };

export class EtcdClient {
  readonly gateway: EtcdGateway;
  readonly wording: Wording;

  constructor(address: string | EtcdAddress, options?: GatewayOptions) {
    const known = typeof address === "string" ? etcdAddress(address) : address;
    this.gateway = new EtcdGateway(known, options);
    this.wording = new Wording(known.prefix);
  }

  /**
   * Writes an entry if there is none, and resolves with the value that stands: that of the first writer, for all. Rejects with
   * `gateway-lost` when it is not known whether this one was written; asking again is safe.
   */
  async claim(
    key: string,
    value: string,
    { lease, ...how }: { lease?: string; withinMs?: number } = {},
  ): Promise<string> {
    const put = { put: key, value, ...(lease !== undefined && { lease }) };
    const { held, found } = await this.transact(
      { if: [{ key, created: 0 }], do: [put], else: [{ get: key }] },
      { ...REPEATABLE, ...how },
    );
    return held ? value : (found[0]?.entries[0]?.value ?? value);
  }

  /** The value of an entry, if there is one. All members answer with what was written last. */
  async get(key: string): Promise<string | undefined> {
    const { found } = await this.transact({ do: [{ get: key }] });
    return found[0]?.entries[0]?.value;
  }

  async remove(...keys: readonly string[]): Promise<void> {
    await this.transact({ do: keys.map((key) => ({ remove: key })) });
  }

  /** Tests all conditions and does all actions at one moment. */
  async transact(transaction: TransactionOfEtcd, how: AskOptions = REPEATABLE): Promise<Answer> {
    const { wording } = this;
    const body = {
      compare: (transaction.if ?? []).map((condition) => wording.condition(condition)),
      success: transaction.do.map((action) => wording.action(action)),
      failure: (transaction.else ?? []).map((action) => wording.action(action)),
    };
    const isRead = [...transaction.do, ...(transaction.else ?? [])].every((action) => "get" in action);
    return wording.answer(await this.gateway.ask("/v3/kv/txn", body, { ...how, isRead }));
  }

  close(): void {
    this.gateway.close();
  }
}
