/** Traffic on a small bank by transaction functions, under the constraint that no account goes below zero. */

import type { Operation } from "../../../../runtime/api/operations.js";
import type { Transaction } from "../../../../runtime/api/transactions.js";

import type { StoreContents } from "../stores.js";
import type { Traffic } from "./traffic.js";

/** The prefix of its accounts, which has a constraint. */
export const BANK = "bank/";
const NAMES = Array.from({ length: 8 }, (_, index) => `${BANK}${index}`);
const OPENING = 50;
const TOTAL = NAMES.length * OPENING;
const PACE_MS = 40;
const AUDITS = 0.25;
/** The share of transfers that do not read first. */
const BLIND = 0.4;
/** Above what most accounts hold. */
const AMOUNT_MOST = 80;
const PAGE = 3;

export function bankOpening(): Operation[] {
  return NAMES.map((key) => ({ op: "put", key, value: OPENING }));
}

export class Bank {
  readonly #traffic: Traffic;

  constructor(traffic: Traffic) {
    this.#traffic = traffic;
  }

  client(): Promise<void> {
    const { clerk, dice } = this.#traffic;
    return this.#traffic.client(PACE_MS, async () => {
      if (dice.chance(AUDITS)) return this.#audit();
      const [source = "", target = ""] = dice.sample(NAMES, 2);
      const amount = dice.whole(1, AMOUNT_MOST);
      const move = dice.chance(BLIND) ? blind : transfer;
      await clerk.perform((t) => move(t, source, target, amount));
    });
  }

  /** Page by page; all of it was true together. */
  async #audit(): Promise<void> {
    const { clerk } = this.#traffic;
    let balances: number[] = [];
    const end = await clerk.perform(async (t) => {
      balances = await Array.fromAsync(t.scanAll({ prefix: BANK, limit: PAGE }), ({ value }) => Number(value));
    });
    if (end === "committed")
      clerk.broken.push(...flawsOf(balances).map((flaw) => `an audit of the bank found ${flaw}`));
  }
}

/** Checks the accounts of a replica. */
export function bankViolations({ node, rows }: StoreContents): string[] {
  const balances = [...rows].filter(([key]) => key.startsWith(BANK)).map(([, { value }]) => Number(value));
  return flawsOf(balances).map((flaw) => `the bank at ${node} has ${flaw}`);
}

function flawsOf(balances: readonly number[]): string[] {
  const total = balances.reduce((sum, balance) => sum + balance, 0);
  const below = balances
    .filter((balance) => balance < 0)
    .map((balance) => `${balance} in an account, but the minimum is 0`);
  return total === TOTAL ? below : [...below, `${total} in total, not ${TOTAL}`];
}

async function transfer(t: Transaction, source: string, target: string, amount: number): Promise<void> {
  const { value } = await t.get(source);
  if (Number(value) < amount) return;
  const other = await t.get(target);
  t.put(source, Number(value) - amount);
  t.put(target, Number(other.value) + amount);
}

/** The constraint keeps it from going too far. */
function blind(t: Transaction, source: string, target: string, amount: number): void {
  t.add(source, -amount);
  t.add(target, amount);
}
